import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { withEntity, withOffer } from '#core/layout/doors.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import { EventLog } from '#daemon/events/event-log.ts'
import { mergeEvents, type HostEvents } from '#daemon/status/violin-events.ts'
import { collect, meshOf, oneLan, type TestHost, until } from '../hosts.ts'

const at = (ms: number): string => new Date(1_700_000_000_000 + ms).toISOString()

test('merged events are ordered by time, and equal for any order of hosts', async () => {
  const history = fc
    .array(fc.nat(50), { maxLength: 12 })
    .map((times): HostEvents => times.map((ms, i) => ({ at: at(ms), kind: 'k', text: `${i}` })))
  await fc.assert(
    fc.property(fc.array(history, { maxLength: 5 }), (histories) => {
      const hostEvents = histories.map((one, i) => ({ host: `host-${i}`, history: one }))
      const rows = mergeEvents(hostEvents, 'v')
      assert.deepEqual(mergeEvents(hostEvents.toReversed(), 'v'), rows)
      for (const { host, history: own } of hostEvents)
        assert.deepEqual(
          rows.filter((row) => row.host === host).map(({ text }) => text),
          own.map(({ text }) => text)
        )
      for (const [i, row] of rows.entries()) assert.ok(i === 0 || (rows[i - 1]?.at ?? '') <= row.at)
    })
  )
})

test('an event is dated after all events known to its host, even if another clock is ahead', () => {
  const eventLog = new EventLog()
  const ahead = Date.now() + 300_000
  eventLog.observe(ahead as WallTime)
  eventLog.add('entity-running', { id: 'e'.repeat(64) as ViolinId, name: 'told' }, 'it does what was signed')
  const [row] = eventLog.ofViolin('e'.repeat(64) as ViolinId)
  assert.ok(row !== undefined && row.at > new Date(ahead).toISOString().replace('Z', '000Z'))
})

test('the events of a VIOLIN come from all its hosts, and unreachable ones are named', async () => {
  await using stack = new AsyncDisposableStack()
  const hosts = await meshOf(['purdue', 'princeton', 'rice'], stack)
  const [purdue, princeton, rice] = hosts
  assert.ok(purdue !== undefined && princeton !== undefined && rice !== undefined)
  await collect(purdue.topologies.apply(oneLan('told', ['purdue', 'princeton']), true, 20_000))
  const violin = purdue.violins.find('told')
  purdue.eventLog.add('door-open', violin, 'first here')
  princeton.eventLog.add('door-shut', violin, 'then there')
  princeton.eventLog.add(
    'door-broke',
    { id: 'e'.repeat(64) as ViolinId, name: 'told' },
    'of another by that name'
  )
  const read = async (): Promise<string[]> => {
    const rows: string[] = []
    for await (const row of purdue.api.events({ follow: false, violin: violin.id }))
      rows.push(`${row.host} ${row.kind}`)
    return rows
  }
  const rows = await read()
  assert.ok(rows.includes('purdue door-open') && rows.includes('princeton door-shut'))
  assert.ok(!rows.some((row) => row.includes('door-broke') || row.includes('not-reached')))
  assert.deepEqual(
    await purdue.mesh
      .request(
        princeton.host.identity.id,
        'events',
        new TextEncoder().encode(JSON.stringify({ violin: 'f'.repeat(64) })),
        AbortSignal.timeout(5_000)
      )
      .then((body) => new TextDecoder().decode(body)),
    '[]'
  )
  await princeton.mesh.close()
  assert.equal((await read()).at(-1), 'princeton not-reached')
})

test('a guest sees only its own machines and events of a VIOLIN', async () => {
  await using stack = new AsyncDisposableStack()
  const hosts = await meshOf(['purdue', 'rice'], stack)
  const [owner, guest] = hosts as [TestHost, TestHost]
  const wanted = oneLan('net', ['purdue', 'purdue'])
  const lans = wanted.lans.map((lan) => ({ ...lan, services: { dns: 'vhost1' } }))
  await collect(owner.topologies.apply({ ...wanted, lans }, true, 20_000))
  const { id } = guest.host.identity
  const changed = await owner.changes.change('net', (spec) => {
    const offered = withOffer(spec, { lan: 'lan1', to: id })
    return withEntity(
      offered,
      attachedEntity(offered, { name: 'web', driver: 'netns', host: id, by: id, lan: 'lan1' })
    )
  })
  await collect(owner.changes.distribute(changed))
  await until(hosts, () => guest.slices.specs.size === 1)
  const shown = await guest.violins.show('net')
  assert.deepEqual(
    shown.lans.map(({ ports }) => ports.map(({ entity }) => entity)),
    [['web']]
  )
  assert.deepEqual(
    [owner, guest].map(({ violins }) => violins.config('net').map(({ entity }) => entity)),
    [['vhost1', 'vhost2', 'web'], ['web']]
  )
  assert.deepEqual(
    (await guest.violins.list()).map(({ entities, running }) => [entities, running]),
    [[1, 1]]
  )
  owner.eventLog.add('door-open', changed, 'vhost1 runs')
  guest.eventLog.add('door-shut', changed, 'web runs')
  const ownTexts = async ({ api }: typeof owner): Promise<string[]> => {
    const rows = []
    for await (const { text } of api.events({ follow: false, violin: changed.id })) rows.push(text)
    return rows.filter((text) => text.endsWith(' runs'))
  }
  // Neither event is known to the other host, so the clocks determine their order.
  assert.deepEqual((await ownTexts(owner)).toSorted(), ['vhost1 runs', 'web runs'])
  assert.deepEqual(await ownTexts(guest), ['web runs'])
  const question = new TextEncoder().encode(JSON.stringify({ violin: changed.id }))
  const readEvents = async (): Promise<string> => {
    const signal = AbortSignal.timeout(5_000)
    return new TextDecoder().decode(
      await guest.mesh.request(owner.host.identity.id, 'events', question, signal)
    )
  }
  assert.equal(await readEvents(), '[]')
  // After the deletion no host knows who was a guest, so the events stay private.
  await collect(owner.topologies.delete('net', 20_000))
  assert.equal(await readEvents(), '[]')
})
