import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { type MacOwners, PortTable, type Port } from '#core/election/ports.ts'
import { beatMs } from '#core/election/settings.ts'
import type { HostKey, Mac } from '#core/base/ids.ts'
import { maxHostNics } from '#core/spec/limits.ts'
import { formatMac } from '#frame/ethernet.ts'
import { macOf, Network } from './virtual-network.ts'

const shared = '02:00:00:00:00:aa' as Mac
const keyOf = (index: number): HostKey => new Network({ hosts: 5, seed: 1 }).host(index).key
/** Permits the hosts at `indices` to announce the shared MAC, under claims up to `maxClaim`. */
const sharedBy = (indices: readonly number[], maxClaim = 9): MacOwners =>
  new Map([[shared, { hosts: indices.map(keyOf), maxClaim }]])
/** Returns a network in which hosts 0 and 1 may both announce the shared MAC. */
function network(seed: number, active: number, owners: readonly number[] = [0, 1]): Network {
  const made = new Network({
    hosts: 4,
    seed,
    candidates: [active, 3 - active],
    owners: sharedBy(owners)
  })
  made.until('one active', 3_000, () => made.settled)
  return made
}

test('after a partition the port with the lower claim is closed within a beat of contact', async () => {
  for (const active of [0, 1, 2, 3]) {
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 9_999 }), fc.boolean(), (seed, swap) => {
        const [low, high] = swap ? [1, 0] : [0, 1]
        const net = network(seed, active)
        net.setPorts(low, [{ mac: shared, claim: 1 }])
        net.partition([
          [low, 2],
          [high, 3]
        ])
        net.run(2_000)
        net.setPorts(high, [{ mac: shared, claim: 2 }])
        net.run(1_000)
        assert.deepEqual(net.host(low).superseded, [], 'the partition hides the conflict')
        net.heal()
        // Contact: both hosts follow the same vSwitch, or one of them is the vSwitch.
        net.until('one vSwitch', 3_000, () => net.settled)
        net.run(beatMs)
        assert.deepEqual(net.host(low).superseded[0], {
          kind: 'superseded',
          mac: shared,
          claim: 2,
          by: net.host(high).key
        })
        assert.deepEqual(net.host(high).superseded, [])
      }),
      { numRuns: 10 }
    )
  }
})

test('repeats the request to close a port until it arrives despite packet loss', () => {
  const net = new Network({
    hosts: 4,
    seed: 5,
    loss: 0.4,
    candidates: [2],
    owners: sharedBy([0, 1])
  })
  net.until('one active', 9_000, () => net.actives.length === 1)
  net.setPorts(0, [{ mac: shared, claim: 7 }])
  net.setPorts(1, [{ mac: shared, claim: 8 }])
  net.run(10_000)
  assert.ok(net.host(0).superseded.length > 0)
  assert.equal(net.host(1).superseded.length, 0)
})

test('ignores announcements of hosts that the record does not list', () => {
  const net = network(3, 2, [0])
  net.setPorts(0, [{ mac: shared, claim: 1 }])
  net.setPorts(1, [
    { mac: shared, claim: 2 },
    { mac: macOf(1), claim: 1 }
  ])
  net.run(2_000)
  assert.deepEqual(net.host(0).superseded, [])
  const [active] = net.actives
  assert.deepEqual(active?.fdb.get(keyOf(0)), [shared])
  assert.deepEqual(active?.fdb.get(keyOf(1)), [])
})

test("ignores claims above the record's maximum, even of a listed host", () => {
  for (const active of [0, 1, 2]) {
    const net = network(4, active)
    net.setPorts(0, [{ mac: shared, claim: 1 }])
    net.setPorts(1, [{ mac: shared, claim: 10 }])
    net.run(2_000)
    assert.deepEqual(net.host(0).superseded, [], `host ${active} switches`)
    assert.deepEqual(net.host(active).fdb.get(keyOf(0)) ?? [shared], [shared])
    assert.deepEqual(net.host(active).fdb.get(keyOf(1)) ?? [], [])
  }
})

test('earlier announcements take effect as soon as the record permits them', () => {
  for (const active of [0, 2]) {
    for (const before of [sharedBy([0]), sharedBy([0, 1], 5)]) {
      const net = network(6, active)
      for (const { index } of net.hosts) net.setOwners(index, before)
      net.setPorts(0, [{ mac: shared, claim: 1 }])
      net.setPorts(1, [{ mac: shared, claim: 6 }])
      net.run(1_000)
      assert.deepEqual(net.host(0).superseded, [])
      for (const { index } of net.hosts) net.setOwners(index, sharedBy([0, 1]))
      net.run(2 * beatMs)
      const [closed] = net.host(0).superseded
      assert.deepEqual(closed, { kind: 'superseded', mac: shared, claim: 6, by: keyOf(1) })
    }
  }
})

test('a MAC belongs to at most one host: the highest valid claim, then the first in the record', async () => {
  const hosts = [0, 1, 2, 3].map(keyOf)
  const macs = [1, 2, 3].map(macOf)
  const ports: fc.Arbitrary<Port[]> = fc.uniqueArray(
    fc.record({ mac: fc.constantFrom(...macs), claim: fc.nat({ max: 3 }) }),
    { selector: ({ mac }) => mac }
  )
  const owner = fc.record({ hosts: fc.subarray(hosts), maxClaim: fc.nat({ max: 3 }) })
  const owners = fc.tuple(...macs.map(() => owner))
  const steps = fc.array(fc.tuple(fc.constantFrom(...hosts), ports), { maxLength: 12 })
  await fc.assert(
    fc.property(owners, steps, (lists, all) => {
      const table = new PortTable(hosts[0] as HostKey)
      table.setOwners(new Map(macs.map((mac, index) => [mac, lists[index] as (typeof lists)[number]])))
      const now = new Map<HostKey, Port[]>()
      for (const [host, announced] of all) {
        table.set(host, announced)
        now.set(host, announced)
      }
      for (const [index, mac] of macs.entries()) {
        const { hosts: list, maxClaim } = lists[index] as (typeof lists)[number]
        const claimOf = (host: HostKey): number =>
          now.get(host)?.find((port) => port.mac === mac)?.claim ?? -1
        const best = list
          .filter((host) => claimOf(host) >= 0 && claimOf(host) <= maxClaim)
          .toSorted((a, b) => claimOf(b) - claimOf(a) || list.indexOf(a) - list.indexOf(b))[0]
        assert.deepEqual(
          hosts.filter((host) => table.macsOf(host).includes(mac)),
          best === undefined ? [] : [best]
        )
        for (const host of hosts) {
          const closed = table.supersededOf(host).find((port) => port.mac === mac)
          const lower = claimOf(host) >= 0 && best !== undefined && best !== host
          assert.deepEqual(closed, lower ? { mac, by: best, claim: claimOf(best) } : undefined)
        }
      }
    })
  )
})

test('the active learns all ports of a host that has as many as it may have', () => {
  const made = new Network({ hosts: 2, seed: 1 })
  made.until('one active', 3_000, () => made.settled)
  const macs = Array.from({ length: maxHostNics }, (_, at) => formatMac(0x0201, at) as Mac)
  made.setPorts(
    1,
    macs.map((mac) => ({ mac, claim: 1 }))
  )
  made.run(10)
  assert.equal(made.host(0).fdb.get(made.host(1).key)?.length, maxHostNics)
})
