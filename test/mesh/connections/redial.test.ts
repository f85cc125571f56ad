import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import type { PeerId, PeerStore } from '@libp2p/interface'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { defaultBounds } from '#mesh/bounds.ts'
import { withoutKeepAlive } from '#mesh/dht.ts'
import { Redial, type RedialOptions } from '#mesh/connections/redial.ts'

const refusal = new ViolinError('not-a-member', 'is none', 'join')

function redialOver(
  dial: RedialOptions['dial'],
  closing: AbortController,
  other: Partial<RedialOptions> = {}
): Redial {
  return new Redial(
    {
      knownPeers: () => [],
      connections: () => 0,
      connected: () => false,
      relayed: () => false,
      addressesOf: () => Promise.resolve([]),
      dial,
      connect: () => Promise.reject(refusal),
      slowdown: () => 1,
      log: () => {},
      bounds: defaultBounds,
      ...other
    },
    closing.signal
  )
}

/** Advances the mocked timers, and lets promises settle each second. */
async function pass(t: TestContext, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 1_000) {
    t.mock.timers.tick(1_000)
    await new Promise(setImmediate)
  }
}

test('dials all of fifty members in every 15 s while it has no connection, and then only one', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  const peers = Array.from({ length: 49 }, (_, i) => ({ id: `p${i}` as HostId, addresses: [`/p${i}`] }))
  const dialled: unknown[] = []
  let connections = 0
  const timeOut: RedialOptions['dial'] = ([address]) => {
    dialled.push(address)
    return new Promise((_resolve, reject) => setTimeout(() => reject(new Error('no answer')), 10_000))
  }
  const redial = redialOver(timeOut, new AbortController(), {
    knownPeers: () => peers,
    connections: () => connections
  })
  t.after(() => redial.stop())
  const dialsIn = (ms: number): Promise<unknown[]> => pass(t, ms).then(() => dialled.splice(0))
  assert.equal(new Set(await dialsIn(3_000)).size, 49)
  await dialsIn(120_000)
  const round = await dialsIn(15_000)
  assert.deepEqual([round.length, new Set(round).size], [49, 49])
  connections = 1
  assert.equal((await dialsIn(15_000)).length, 1)
})

test('dials a peer that refuses only once, however often it announces itself', async () => {
  const dialled: string[] = []
  const closing = new AbortController()
  const redial = redialOver(([address]) => {
    dialled.push(address as string)
    return address?.includes('stranger') === true ? Promise.reject(refusal) : Promise.resolve()
  }, closing)
  try {
    for (let round = 0; round < 3; round++) {
      redial.discovered({ id: 'stranger' as HostId, addresses: ['/stranger'] })
      redial.discovered({ id: 'member' as HostId, addresses: ['/member'] })
      // Lets all pending microtasks run.
      await new Promise(setImmediate)
    }
    const count = (name: string): number => dialled.filter((address) => address.includes(name)).length
    assert.deepEqual([count('stranger'), count('member')], [1, 3])
  } finally {
    redial.stop()
    closing.abort()
  }
})

test('dials each relayed peer once before it dials any again', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const peers = Array.from({ length: 10 }, (_, i) => ({ id: `p${i}` as HostId, addresses: [`/p${i}`] }))
  const dialled: string[] = []
  const redial = redialOver(
    ([address]) => Promise.resolve(dialled.push(address as string)),
    new AbortController(),
    {
      knownPeers: () => peers,
      connections: () => Infinity,
      connected: () => true,
      relayed: () => true
    }
  )
  await pass(t, 20 * defaultBounds.redialIntervalMs)
  redial.stop()
  assert.deepEqual([new Set(dialled.slice(0, 10)).size, new Set(dialled.slice(10, 20)).size], [10, 10])
})

test('aborts a dial that is under way when it stops', async () => {
  const signals: AbortSignal[] = []
  const redial = redialOver((_addresses, signal) => {
    signals.push(signal)
    return new Promise(() => {})
  }, new AbortController())
  redial.discovered({ id: 'member' as HostId, addresses: ['/member'] })
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [false]
  )
  redial.stop()
  assert.ok(signals[0]?.aborted)
})

test('removes keep-alive tags of the DHT, so that libp2p redials no peer by itself', async () => {
  const merged: unknown[] = []
  class Store {
    readonly #peers = ['a peer']
    all(): string[] {
      return this.#peers
    }
    merge(_peer: PeerId, data: unknown): Promise<void> {
      merged.push(data)
      return Promise.resolve()
    }
  }
  const store = withoutKeepAlive(new Store() as unknown as PeerStore)
  const peer = {} as PeerId
  await store.merge(peer, { tags: { 'kad-close': { value: 50 }, 'keep-alive-kad-dht': { value: 1 } } })
  await store.merge(peer, { tags: { 'kad-close': undefined, 'keep-alive-kad-dht': undefined } })
  assert.deepEqual(merged, [{ tags: { 'kad-close': { value: 50 } } }, { tags: { 'kad-close': undefined } }])
  assert.deepEqual(await store.all(), ['a peer'])
})
