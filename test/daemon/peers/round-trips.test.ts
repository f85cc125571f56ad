import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { HostId } from '#core/base/ids.ts'
import { roundTripsBetween } from '#core/layout/placement/distances.ts'
import { freshSeed, signerOf } from '#daemon/local/crypto.ts'
import { RoundTrips } from '#daemon/peers/round-trips.ts'
import type { Mesh } from '#mesh/contract.ts'
import { FakeNetwork } from '../fake-mesh.ts'

const ids = [0, 1, 2].map(() => hostIdOf(signerOf(freshSeed()).publicKey))
const [owner, other, old] = ids as [HostId, HostId, HostId]
const hosts = ids.map((id) => ({ id, available: true }))

/** Returns the owner's part of a mesh in which the host `old` has a release without measurements. */
function ownerWith(pings: Pick<Mesh, 'ping' | 'rttMs'>): RoundTrips {
  const network = new FakeNetwork()
  network.join(old)
  const all = [owner, other].map((self) => new RoundTrips(Object.assign(network.join(self), pings).asMesh))
  return all[0] as RoundTrips
}

test('the other hosts measure their distance to a host that does not answer', async () => {
  const ping = (peer: HostId): Promise<number> => Promise.resolve(peer === old ? 40 : 1)
  const between = roundTripsBetween(await ownerWith({ ping, rttMs: () => 300 }).addTo(hosts))
  assert.deepEqual([between?.(owner, other), between?.(old, owner), between?.(old, other)], [0, 40, 40])
})

test('near hosts need no further ping', async (t) => {
  const ping = t.mock.fn(() => Promise.resolve(50))
  assert.equal(roundTripsBetween(await ownerWith({ ping, rttMs: () => 1 }).addTo(hosts)), null)
  assert.equal(ping.mock.callCount(), 0)
})

test('the last ping of a connection counts if further ones fail', async () => {
  const ping = (): Promise<number> => Promise.reject(new Error('no answer'))
  const between = roundTripsBetween(await ownerWith({ ping, rttMs: () => 30 }).addTo(hosts))
  assert.equal(between?.(owner, other), 30)
})
