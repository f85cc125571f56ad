import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type Duplex, duplexPair, Readable } from 'node:stream'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import type { FaultRequest } from '#core/faults/machine-faults.ts'
import { healMachines, machineFault } from '#daemon/violins/machine-faults.ts'
import type { Sessions } from '#daemon/violins/sessions.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import type { EntityStatus } from '#slice/status.ts'
import { collect, meshOf, oneLan, type TestHost } from '../hosts.ts'

test('healing ends the faults that hosts report, and names the host that does not answer', async () => {
  await using stack = new AsyncDisposableStack()
  const names = ['one', 'two', 'three']
  const [owner, faulty, lost] = (await meshOf(names, stack)) as [TestHost, TestHost, TestHost]
  await collect(owner.topologies.apply(oneLan('net', names), true, 20_000))
  const violin = owner.violins.find('net')
  const status = faulty.reconciler.violins.entities(violin.id)[0] as EntityStatus
  faulty.reconciler.violins.updateEntity(violin.id, {
    ...status,
    faults: { program: 'killed', clockOffsetS: 5 }
  })
  const sent: string[] = []
  const open: Sessions['open'] = (_, host, request) => {
    const { entity, fault } = request as FaultRequest
    sent.push(`${owner.peers.nameOf(host)} ${entity} ${fault.action} ${fault.offsetS ?? 0}`)
    const [own, served] = duplexPair()
    void sendOutput(served, Readable.from([Buffer.from('{}')]))
    return Promise.resolve(own)
  }
  const heal = () => healMachines({ ...owner, sessions: { open } as Sessions }, violin)
  assert.deepEqual(await heal(), [])
  await lost.close()
  assert.deepEqual(await heal(), ['three'])
  const requests = ['two vhost2 resume 0', 'two vhost2 clock 0']
  assert.deepEqual(sent, [...requests, ...requests])
})

/** How the slice of a machine answers the request for a crash. */
type Behaviour = 'crashes' | 'is late' | 'is lost before the cue' | 'is lost after the cue'

/** Crashes one machine on each of three hosts, of which the first has crashed before. Returns the error, and what has happened. */
async function crashWith(behaviours: readonly Behaviour[]): Promise<string[]> {
  await using stack = new AsyncDisposableStack()
  const names = ['one', 'two', 'three']
  const [owner] = (await meshOf(names, stack)) as [TestHost]
  await collect(owner.topologies.apply(oneLan('net', names), true, 20_000))
  const { id, spec } = owner.violins.find('net')
  // The slices of these hosts cannot keep files, which a crash requires.
  const entities = (spec?.entities ?? []).map((entity) => ({ ...entity, keep: true }))
  const violins = {
    find: () => ({ ...owner.violins.find(id), spec: { ...spec, entities } }),
    assertRole: (one: unknown) => one
  }
  const status = owner.reconciler.violins.entities(id)[0] as EntityStatus
  owner.reconciler.violins.updateEntity(id, { ...status, faults: { isCrashed: true } })
  const group = entities.map(({ name }) => name)
  const happened: string[] = []
  const serve = async ({ entity, fault }: FaultRequest, stream: Duplex): Promise<unknown> => {
    const behaviour = behaviours[group.indexOf(entity)]
    if (fault.action === 'crash') {
      if (behaviour === 'is late') await sleep(200)
      stream.write(encodeSessionFrame(sessionFrameType.stdout, Buffer.from('\n')))
      if (behaviour === 'is lost before the cue') return stream.end()
      await once(stream, 'data')
      if (behaviour === 'is lost after the cue') return stream.end()
    }
    happened.push(`${fault.action} ${entity}`)
    return sendOutput(stream, Readable.from([Buffer.from('{}')]))
  }
  const open: Sessions['open'] = (_violin, _host, request) => {
    const [own, served] = duplexPair()
    serve(request as FaultRequest, served).catch(() => undefined)
    return Promise.resolve(own)
  }
  const parts = { ...owner, violins: violins as never, sessions: { open } as Sessions }
  const outcome = await machineFault(parts, { violin: 'net', entity: group, action: 'crash' }).then(
    () => 'confirmed',
    (error: Error) => error.message
  )
  return [outcome, ...happened.toSorted()]
}

test('no machine gets its cue if a host is lost after it was ready, and the error names that host', async () => {
  assert.deepEqual(await crashWith(['crashes', 'is late', 'is lost before the cue']), [
    'three, the host of vhost3, has not confirmed `crash`'
  ])
})

test('the machines that a failed crash has cut off boot again', async () => {
  assert.deepEqual(await crashWith(['crashes', 'crashes', 'is lost after the cue']), [
    'three, the host of vhost3, has not confirmed `crash`',
    'crash vhost1',
    'crash vhost2',
    'resume vhost2'
  ])
})
