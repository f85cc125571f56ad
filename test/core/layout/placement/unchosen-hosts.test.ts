import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { PublicKey } from '#core/base/ids.ts'
import { placeEntities, type PlacementHost } from '#core/layout/placement/placement.ts'
import { lastResortWarnings, unchosenKind, withChosenHosts } from '#core/layout/placement/unchosen-hosts.ts'
import { placeWhole } from '#core/layout/placement/whole.ts'
import { entity, host, id, lan, rank, settle, topologies, topology } from '../../topologies.ts'

const lans = [lan('a', '10.0.0.0/24')]
const one = topology(lans, [entity('db', ['a'])])
const full = host('A', { freeMemoryMiB: 0 })

for (const unchosen of ['refused', 'ephemeral', 'network'] as const) {
  const other = host('B', { unchosen, freeMemoryMiB: 1e6 })

  test(`${unchosen}: an idle host gets no machine, failover or vSwitch`, async () => {
    await fc.assert(
      fc.property(topologies, (wanted) => {
        const spec = settle(wanted, [host('A', { load: 100, freeMemoryMiB: 1e5 }), other])
        assert.ok(![...spec.entities, ...spec.lans].some(({ hosts }) => hosts.includes(id('B'))))
      }),
      { seed: 1 }
    )
  })

  test(`${unchosen}: a host gets a machine with \`on:\`, and keeps one that it runs`, () => {
    const pinned = topology(lans, [entity('db', ['a'], { on: other.name })])
    assert.deepEqual(settle(pinned, [host('A'), other]).entities[0]?.hosts, [id('B')])
    const running = settle(one, [host('A', { load: 1 }), host('B')])
    assert.deepEqual(settle(one, [host('A'), other], running), running)
  })

  test(`${unchosen}: the next version ends the failover to a host`, () => {
    const running = settle(one, [host('A'), host('B', { load: 1 })])
    assert.deepEqual(settle(one, [host('A'), other], running).entities[0]?.hosts, [id('A')])
  })
}

test('a machine that fits nowhere else goes to an ephemeral host with a warning, but never to a refused one', () => {
  const hosts = [full, host('B', { unchosen: 'ephemeral' })]
  assert.match(lastResortWarnings(placeEntities(one, hosts, null, rank), hosts).join(), /db.*is ephemeral/)
  assert.throws(() => settle(one, [full, host('B', { unchosen: 'refused' })]), /is refused on this host/)
})

test('a stopped machine does not start again on a refused host', () => {
  const former = settle(one, [host('B')])
  const stopped = {
    ...former,
    entities: former.entities.map((each) => ({ ...each, stopped: true as const }))
  }
  assert.deepEqual(settle(one, [host('A'), host('B', { unchosen: 'refused' })], stopped).entities[0]?.hosts, [
    id('A')
  ])
})

test('the copy of a class prefers an idle ephemeral host only if the teacher has named it', () => {
  const hosts = [host('A', { load: 9 }), host('B', { unchosen: 'ephemeral' })]
  const among = hosts.map(({ name }) => name)
  const placeOf = (all: readonly PlacementHost[]) =>
    placeWhole(among, all, null, (some) => placeEntities(one, some, null, rank)).entities.get('db')?.hosts
  assert.deepEqual([placeOf(hosts), placeOf(withChosenHosts(hosts, among))], [[id('A')], [id('B')]])
})

test('the own host always counts, and another one when `allow` has its id and `refuse` does not name it', () => {
  const key = 'key' as PublicKey
  const runner = { id: id('B'), ownerKeys: [key], isEphemeral: true, hasNetworkInvite: true }
  assert.equal(unchosenKind(runner, id('B'), { allow: [], refuse: [] }), undefined)
  assert.equal(unchosenKind(runner, id('A'), { allow: [id('B')], refuse: [] }), undefined)
  assert.equal(unchosenKind(runner, id('A'), { allow: [key], refuse: [] }), 'ephemeral')
  assert.equal(unchosenKind(runner, id('A'), { allow: [id('B')], refuse: [key] }), 'refused')
})
