import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { HostId } from '#core/base/ids.ts'
import { fullyConnectedHolders, holderNeighbours, chooseSyncPartner } from '#core/records/holders.ts'

const hostsOf = (count: number): ReadonlySet<HostId> =>
  new Set(Array.from({ length: count }, (_, i) => `host-${String((i * 7919) % 10_007)}` as HostId))

/** Returns the number of hops after which a flooded message has reached all holders. */
function hopsToAll(holders: ReadonlySet<HostId>): number {
  const [first] = holders
  let reached = new Set<HostId>(first === undefined ? [] : [first])
  for (let hops = 0; ; hops++) {
    if (reached.size === holders.size) return hops
    const next = new Set(reached)
    for (const host of reached) for (const one of holderNeighbours(holders, host)) next.add(one)
    assert.ok(next.size > reached.size, 'the holders are not connected')
    reached = next
  }
}

test('neighbours among holders are mutual, and each holder has at most six', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 80 }), (count) => {
      const holders = hostsOf(count)
      for (const host of holders) {
        const neighbours = holderNeighbours(holders, host)
        assert.ok(neighbours.length <= fullyConnectedHolders - 1)
        assert.ok(!neighbours.includes(host))
        for (const one of neighbours) assert.ok(holderNeighbours(holders, one).includes(host))
      }
    })
  )
})

test('whichever holders are dead, the living ones are connected, also when they are quiet', async () => {
  await fc.assert(
    fc.property(fc.subarray([...hostsOf(60)], { minLength: 2 }), (living) => {
      const holders = hostsOf(60)
      const isDead = (host: HostId): boolean => !living.includes(host)
      const reached = new Set(living.slice(0, 1))
      for (const host of reached) for (const one of holderNeighbours(holders, host, isDead)) reached.add(one)
      assert.deepEqual(reached, new Set(living))
      for (const host of living)
        assert.ok(living.includes(chooseSyncPartner(holders, new Set(), host, 0.7, true, isDead) as HostId))
    }),
    { seed: 1 }
  )
})

test('up to seven holders are fully connected, and a thousand within fifteen hops', () => {
  assert.equal(hopsToAll(hostsOf(1)), 0)
  assert.equal(hopsToAll(hostsOf(7)), 1)
  assert.ok(hopsToAll(hostsOf(50)) <= 6)
  assert.ok(hopsToAll(hostsOf(1_000)) <= 15)
})

test('a host that is no holder has no neighbours in the topic', () => {
  assert.deepEqual(holderNeighbours(hostsOf(5), 'stranger' as HostId), [])
})

test('a holder syncs with the owner every second time, and with random holders otherwise', () => {
  const holders = hostsOf(20)
  const [self, owner] = [...holders] as [HostId, HostId]
  const chosen = Array.from({ length: 1_000 }, (_, i) =>
    chooseSyncPartner(holders, new Set([owner]), self, i / 1_000)
  )
  assert.ok(chosen.filter((host) => host === owner).length >= 500)
  assert.equal(new Set(chosen).size, 19)
  assert.ok(!chosen.includes(self))
  assert.equal(chooseSyncPartner(new Set([self]), new Set([self]), self, 0.3), null)
})

test('a quiet holder syncs only with the owner and its neighbours', () => {
  const holders = hostsOf(200)
  const [self, owner] = [...holders] as [HostId, HostId]
  const chosen = Array.from({ length: 1_000 }, (_, i) =>
    chooseSyncPartner(holders, new Set([owner]), self, i / 1_000, true)
  )
  assert.deepEqual(new Set(chosen), new Set([owner, ...holderNeighbours(holders, self)]))
})
