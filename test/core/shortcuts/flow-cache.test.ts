import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  cachingLans,
  FlowCache,
  flowLeaseMs,
  flowSweepMs,
  maxCachedFlows
} from '#core/shortcuts/flow-cache.ts'
import { VirtualKernelFlows } from '../../../sim/kernel-flows.ts'

const plain = { isOpen: true, isImpaired: false, isWatched: false, hasAccessRules: false, isOnHub: false }
const conditions = Object.keys(plain) as (keyof typeof plain)[]

/** A host whose forwarder logs each condition that it applies to a frame. */
function createHost(size: number, hasCache = true) {
  const ports = Array.from({ length: size }, (_, index) => ({
    index,
    mac: `mac${index}`,
    state: { ...plain },
    hasBacklog: false,
    sent: 0,
    received: 0
  }))
  type Port = (typeof ports)[number]
  const clock = { now: 0 }
  const log: string[] = []
  const count = ({ from, to }: { from: Port; to: Port }, frames: number, bytes: number) => {
    from.sent += frames
    to.received += bytes
  }
  const kernel = new VirtualKernelFlows<Port>(() => clock.now)
  const cache = new FlowCache<Port>(kernel, {
    stateOf: (one) => one.state,
    hasBacklog: (one) => one.hasBacklog,
    count
  })
  const port = (index: number) => ports[index] as Port
  function send(source: number, target: number) {
    const from = port(source)
    const to = port(target)
    const cached = kernel.forward(from, from.mac, to.mac, 100)
    log.push(`to ${(cached ?? to).mac}`)
    if (cached !== undefined) return 'kernel'
    log.push(...conditions.filter((name) => [from, to].some(({ state }) => state[name] !== plain[name])))
    count({ from, to }, 1, 100)
    if (hasCache) cache.note(from, to)
    return 'forwarder'
  }
  function run(ms: number) {
    const end = clock.now + ms
    do {
      cache.tick(clock.now)
      clock.now = Math.min(end, cache.deadlineMs)
    } while (clock.now < end)
  }
  return { ports, port, clock, log, kernel, cache, send, run }
}

test('delivers and counts the same frames with and without the cache', async () => {
  const index = fc.nat(2)
  const step = fc.oneof(
    { weight: 8, arbitrary: fc.record({ from: index, to: index }) },
    { weight: 3, arbitrary: fc.record({ runMs: fc.constantFrom(0, 1, flowLeaseMs, flowSweepMs) }) },
    fc.record({ frozenMs: fc.nat(2 * flowLeaseMs) }),
    fc.record({ changed: index, condition: fc.option(fc.constantFrom(...conditions), { freq: 2 }) })
  )
  let cachedFrames = 0
  await fc.assert(
    fc.property(fc.array(step, { minLength: 100 }), (steps) => {
      const [withCache, without] = [true, false].map((hasCache) => {
        const host = createHost(3, hasCache)
        for (const one of steps)
          if ('from' in one) cachedFrames += Number(host.send(one.from, one.to) === 'kernel')
          else if ('runMs' in one) host.run(one.runMs)
          else if ('frozenMs' in one) host.clock.now += one.frozenMs
          else {
            const { changed, condition } = one
            host.port(changed).state = { ...plain, ...(condition && { [condition]: !plain[condition] }) }
            host.cache.revalidate()
          }
        host.cache.updateCounters()
        return [host.log, host.ports]
      })
      assert.deepEqual(withCache, without)
    }),
    { seed: 1 }
  )
  assert.ok(cachedFrames > 1_000, `${cachedFrames} frames passed the cache`)
})

test('keeps a flow while it is used, and then needs no timer', () => {
  const { send, run, cache } = createHost(2)
  assert.equal(send(0, 1), 'forwarder')
  for (let i = 0; i < 10; i++) {
    run(flowSweepMs / 2)
    assert.equal(send(0, 1), 'kernel')
  }
  run(2 * flowSweepMs + 1)
  assert.equal(cache.deadlineMs, Infinity)
  assert.equal(send(0, 1), 'forwarder')
})

test('adds no flow that would overtake waiting frames', () => {
  const { send, run, port } = createHost(2)
  port(0).hasBacklog = true
  send(0, 1)
  run(0)
  assert.equal(send(0, 1), 'forwarder')
})

test('leaves the flows above its limit to the forwarder', () => {
  const { send, run, ports, kernel } = createHost(70)
  for (const from of ports.keys()) for (const to of ports.keys()) send(from, to)
  run(0)
  assert.equal(kernel.counts().length, maxCachedFlows)
})

test('gives veths only to plain vLANs with two namespaces on this host', () => {
  const lans = [
    { name: 'plain' },
    { name: 'hub', switching: 'hub' },
    { name: 'central', switching: 'central' },
    { name: 'rules', access: {} },
    { name: 'mixed' }
  ] as const
  const nics = lans.map(({ name }) => ({ lan: name }))
  const entities = [
    { driver: 'netns', nics },
    { driver: 'netns', nics: nics.slice(0, -1) },
    { driver: 'uml', nics }
  ]
  assert.deepEqual([...cachingLans(lans, entities)], ['plain'])
})
