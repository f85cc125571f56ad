import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { slowdownOf } from '#core/run/slowdown.ts'
import { Network } from './virtual-network.ts'

const seeds = fc.integer({ min: 0, max: 0xffffffff })

function settled(seed: number, slowdowns: readonly number[]): Network {
  const network = new Network({ hosts: slowdowns.length, seed, slowdowns, jitterMs: 0.2 })
  network.until('one active', 1_500 * Math.max(...slowdowns), () => network.settled)
  network.run(2_000 * Math.max(...slowdowns))
  return network
}

const termsOf = (network: Network) => network.hosts.flatMap(({ terms }) => terms).length

function messagesIn(network: Network, ms: number): number {
  network.sent.clear()
  network.run(ms)
  return [...network.sent.values()].reduce((sum, count) => sum + count, 0)
}

test('the host with the most vLANs decides the slowdown', () => {
  const lans = (count: number, ...hosts: string[]) => Array.from({ length: count }, () => hosts)
  assert.equal(slowdownOf([]), 1)
  assert.equal(slowdownOf([...lans(64, 'a', 'b'), ...lans(64, 'c', 'd')]), 1)
  assert.equal(slowdownOf([...lans(64, 'a', 'b'), ...lans(1, 'b', 'c')]), 2)
  assert.equal(slowdownOf(lans(1_024, 'a', 'b')), 8)
  assert.equal(slowdownOf(lans(1_025, 'a', 'b')), 32)
  assert.equal(slowdownOf(lans(10_000, 'a', 'b')), 64)
})

test('a slow election sends that many times fewer messages, and still replaces its active', () => {
  const fast = settled(1, [1, 1, 1, 1])
  const slow = settled(1, [8, 8, 8, 8])
  assert.ok(8 * messagesIn(slow, 8_000) <= messagesIn(fast, 8_000))
  slow.kill(0)
  slow.until('a new active', 8 * 200, () => slow.settled)
  const [active] = slow.actives
  slow.partition([[1, 2, 3].filter((index) => index !== active?.index)])
  slow.until('another active', 8 * 1_000, () => slow.actives.some((host) => host !== active))
})

test('hosts at full speed and slow hosts keep one active', async () => {
  await fc.assert(
    fc.property(seeds, fc.array(fc.constantFrom(1, 8), { minLength: 2, maxLength: 5 }), (seed, slowdowns) => {
      const network = settled(seed, slowdowns)
      const terms = termsOf(network)
      network.run(20_000)
      assert.equal(termsOf(network), terms)
      assert.ok(network.settled, network.describe())
    }),
    { numRuns: 20, seed: 1 }
  )
})

test('hosts change their speed one after the other without a takeover', () => {
  const network = settled(2, [1, 1, 1])
  for (const slowdown of [8, 2, 1])
    for (const host of network.hosts) {
      host.slowdown = slowdown
      network.setOwners(host.index, null)
      network.run(3_000)
    }
  assert.equal(termsOf(network), 1)
  assert.ok(network.settled, network.describe())
})
