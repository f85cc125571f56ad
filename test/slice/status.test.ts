import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { createLog } from '#core/base/log.ts'
import { SliceConnection } from '#daemon/slices/connection.ts'
import { contractVersion, sliceFiles, type SliceSpec } from '#slice/contract.ts'
import { Slice } from '#slice/slice.ts'
import { openUdp } from '#syscalls/sockets/udp.ts'

const violin = 'ab'.repeat(32) as ViolinId
const self = 'cd'.repeat(32) as HostId
const ignore = (): void => undefined

test('the status of a slice has a change of the vSwitch that happens during the request', async () => {
  await using cleanUp = new AsyncDisposableStack()
  const folder = cleanUp.use(mkdtempDisposableSync(join(tmpdir(), 'violin-status-'))).path
  const slice = new Slice({
    start: {
      violin,
      self,
      folder,
      images: folder,
      socket: openUdp(0, 0).fd,
      daemon: '',
      moved: '',
      contents: '',
      acceleration: 'tcg',
      hasFlowCache: false
    },
    machines: {},
    program: new URL('./scripted-worker.ts', import.meta.url),
    log: createLog(ignore, false),
    ended: ignore,
    daemonConnected: ignore
  })
  cleanUp.defer(() => slice.stop())
  await slice.listening()
  const daemon = await SliceConnection.open(join(folder, sliceFiles.control), process.pid, {
    event: ignore,
    closed: ignore
  })
  await daemon.call('hello', { contract: contractVersion, generation: 1, violin })
  // A status lacks the worker's part until the worker has started.
  while ((await daemon.call('status', {})).drops === undefined) continue
  const spec = {
    name: 'net',
    version: 1,
    lans: [{ name: 'lan1', hosts: [self] }],
    entities: [],
    names: [],
    peers: []
  }
  await daemon.call('configure', spec as unknown as SliceSpec)
  const { switches } = await daemon.call('status', {})
  assert.deepEqual(switches, [{ lan: 'lan1', active: null, standby: null, term: 1 }])
})
