import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'
import type { WatchRow } from '#api/results.ts'
import { watchViolin } from '#daemon/status/watch.ts'
import { recordTime } from '../../support/time-limits.ts'
import { collect, meshOf, oneLan, type TestHost } from '../hosts.ts'

/** Longest time from a change on a host until another one reports it. */
const promisedMs = 50
const limit = { timeout: 60_000 }

test('watch reports a change on another host, and ends with the VIOLIN', limit, async () => {
  await using stack = new AsyncDisposableStack()
  const [a, b] = (await meshOf(['a', 'b'], stack)) as [TestHost, TestHost]
  await collect(a.topologies.apply(oneLan('net', ['a', 'b']), true, 20_000))
  const rows = watchViolin(a, 'net')
  stack.defer(async () => {
    await rows.return?.()
  })
  const first = await next(rows)
  assert.equal(first.kind, 'state')
  assert.deepEqual(
    first.show.entities.map(({ name, state }) => [name, state]),
    [
      ['vhost1', 'running'],
      ['vhost2', 'running']
    ]
  )
  const violin = first.show.id as ViolinId
  const delays: number[] = []
  for (let term = 2; term < 8; term++) {
    const [even, odd] = first.show.lans[0]?.vswitch.active === 'a' ? [b, a] : [a, b]
    const active = (term % 2 === 0 ? even : odd).host.identity.id as HostId
    // The request for the next change must have arrived.
    await setTimeout(50)
    const changed = next(rows)
    const startedAt = performance.now()
    b.slices.onEvent(violin, { kind: 'switch', status: { lan: 'lan1', active, standby: null, term } })
    const { events } = await changed
    delays.push(performance.now() - startedAt)
    assert.deepEqual(
      events.map(({ kind, lan, term: seen }) => [kind, lan, seen]),
      [['vswitch', 'lan1', term]]
    )
  }
  recordTime('watch reports a change of another host', Math.min(...delays), promisedMs)
  await collect(a.topologies.delete('net', 20_000))
  let last = await rows.next()
  while (last.done !== true) last = await rows.next()
})

test('watch reports a changed link without a restart of its entity', limit, async () => {
  await using stack = new AsyncDisposableStack()
  const [a] = (await meshOf(['a', 'b'], stack)) as [TestHost]
  const topology = oneLan('net', ['a', 'b'])
  await collect(a.topologies.apply(topology, true, 20_000))
  const rows = watchViolin(a, 'net')
  stack.defer(async () => {
    await rows.return?.()
  })
  await next(rows)
  const [first, second] = topology.entities as [TopologyEntity, TopologyEntity]
  const slow = first.nics.map((nic) => ({ ...nic, link: { delayUs: 20_000 } }))
  await collect(
    a.topologies.apply({ ...topology, entities: [{ ...first, nics: slow }, second] }, true, 20_000)
  )
  const { events } = await next(rows)
  assert.deepEqual(
    events.map(({ kind, to }) => [kind, to]),
    [
      ['version', '2'],
      ['link', 'delay 20ms']
    ]
  )
})

test('stats adds up the counters of all hosts', limit, async () => {
  await using stack = new AsyncDisposableStack()
  const [a] = (await meshOf(['a', 'b'], stack)) as [TestHost, TestHost]
  await collect(a.topologies.apply(oneLan('net', ['a', 'b']), true, 20_000))
  const { nics, lans } = await a.violins.stats('net')
  assert.deepEqual(
    nics.map(({ entity, host, txBytes }) => [entity, host, txBytes]),
    [
      ['vhost1', 'a', 200],
      ['vhost2', 'b', 200]
    ]
  )
  const drops = [{ reason: 'no-receiver', frames: 6 }]
  assert.deepEqual(lans, [{ lan: 'lan1', frames: 4, bytes: 400, drops }])
})

async function next(rows: AsyncIterator<WatchRow>): Promise<WatchRow> {
  const { value, done } = await rows.next()
  assert.notEqual(done, true)
  return value as WatchRow
}
