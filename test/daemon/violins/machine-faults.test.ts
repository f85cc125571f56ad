import assert from 'node:assert/strict'
import { duplexPair, Readable } from 'node:stream'
import { test } from 'node:test'
import type { FaultRequest } from '#core/faults/machine-faults.ts'
import { healMachines } from '#daemon/violins/machine-faults.ts'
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
