/** How the paths between hosts count towards the delays of links, in placements, plans and verdicts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sentenceOf } from '#core/base/diagnosis.ts'
import * as fc from 'fast-check'
import type { Mac } from '#core/base/ids.ts'
import { planChanges } from '#core/plan/plan.ts'
import { localPart } from '#core/run/reconcile.ts'
import type { LinkSettings } from '#core/spec/link.ts'
import type { Spec, SpecEntity, TopologyEntity, TopologyLan } from '#core/spec/spec.ts'
import { verdictOf } from '#core/status/verdict.ts'
import { replacedByPath } from '#core/wires/delays.ts'
import { describeLongLinks, findLongLinks } from '#core/wires/long-links.ts'
import { findShortCables } from '#core/wires/short-cables.ts'
import { PathDelay } from '#frame/paths/path-delay.ts'
import { backboneCables } from '../../support/backbone.ts'
import { entity, host, id, lan, nobody, settle, topology } from '../topologies.ts'

const names = ['h0', 'h1', 'h2']
const hostsApart = (ms: number) =>
  names.map((name) => host(name, { roundTrips: new Map(names.map((other) => [id(other), ms])) }))
const end = (name: string, link: LinkSettings, more: Partial<TopologyEntity> = {}): TopologyEntity =>
  entity(name, [], { nics: [{ name: 'eth0', lan: 'l', link }], ...more })

function pair(a: LinkSettings, b: LinkSettings, words: Partial<TopologyLan> = { cable: true }): Spec {
  const ends = [end('a', a, { on: 'h0' }), end('b', b, { on: 'h1' })]
  return settle(topology([lan('l', '10.0.0.0/24', words)], ends), hostsApart(0))
}

function longLinks(spec: Spec, baseMs: number, { recentMs = baseMs } = {}) {
  const pathOf = () => ({ baseMs, recentMs })
  return findLongLinks(spec, { hostOf: ({ hosts }) => hosts[0]!, pathOf }, (one) => one.slice(-2))
}

const realMs = (...args: Parameters<typeof longLinks>) => longLinks(...args)[0]?.realMs ?? 'faithful'

test('each direction gives the path as much of its delay as it has, at whichever end', async () => {
  const ms = fc.nat({ max: 100 })
  const delays = fc.record({ sendMs: ms, receiveMs: ms })
  await fc.assert(
    fc.property(delays, delays, ms, (a, b, oneWayMs) => {
      const replacedMs =
        replacedByPath(a, b, 2 * oneWayMs).sendMs + replacedByPath(b, a, 2 * oneWayMs).receiveMs
      assert.equal(replacedMs, Math.min(oneWayMs, a.sendMs + b.receiveMs))
    })
  )
})

test('a cable is too long if its path exceeds it by 10 % and 1 ms', () => {
  const long = pair({ delayUs: 50_000 }, {})
  assert.deepEqual(
    [49, 109, 111].map((ms) => realMs(long, ms)),
    ['faithful', 'faithful', 111]
  )
  const short = pair({ delayUs: 500 }, {})
  assert.deepEqual(
    [2, 2.5].map((ms) => realMs(short, ms)),
    ['faithful', 2.5]
  )
  assert.equal(realMs(pair({}, {}), 500), 'faithful')
  assert.equal(realMs(pair({ send: { delayUs: 50_000 } }, {}), 40), 70)
})

test('a queue on the path lengthens a cable', () => {
  assert.equal(realMs(pair({ delayUs: 50_000 }, {}), 40, { recentMs: 60 }), 120)
})

test('a queue on the path lengthens a link that has only a rate, but distance and a busy host do not', () => {
  const fast = pair({ rateBps: 2e7 }, {})
  assert.equal(realMs(fast, 100, { recentMs: 110 }), 'faithful')
  assert.equal(realMs(fast, 10, { recentMs: 250 }), 250)
  assert.equal(realMs(pair({}, {}), 10, { recentMs: 250 }), 'faithful')
})

test('the path adds to other vLANs and to hubs', () => {
  const link = { delayUs: 50_000 }
  assert.equal(realMs(pair(link, {}, {}), 49), 149)
  assert.equal(realMs(pair(link, {}, { switching: 'hub' }), 49), 149)
  assert.equal(realMs(pair(link, {}, { switching: 'central', vswitch: ['h2'] }), 49), 198)
})

test('frames that pass a vSwitch count the way through the active one', () => {
  const spec = pair({ delayUs: 50_000 }, {}, { switching: 'central', vswitch: ['h0', 'h2'] })
  const surroundings = {
    hostOf: ({ hosts }: SpecEntity) => hosts[0]!,
    pathOf: () => ({ baseMs: 8, recentMs: 8 })
  }
  const realMsWith = (active: string) =>
    findLongLinks(spec, { ...surroundings, vswitchOf: () => id(active) }, String)[0]?.realMs
  assert.deepEqual([realMsWith('h0'), realMsWith('h2')], [undefined, 116])
})

test('a cable beside a private network is a wire', () => {
  assert.equal(realMs({ ...pair({ delayUs: 50_000 }, {}), admit: 'members' }, 49), 'faithful')
})

test('a run is not faithful while a link is too long, and its warning names every link', () => {
  const [link] = longLinks(pair({ delayUs: 1_000 }, {}), 20)
  const steps = new Map([
    ['before', { fromMs: 0, atMs: 1_000 }],
    ['during', { fromMs: 2_000, atMs: 3_000 }]
  ])
  const verdict = verdictOf([], steps, [], [{ ...link!, fromMs: 1_500, atMs: 4_000 }])
  assert.deepEqual([verdict.faithful, verdict.steps], [false, { before: true, during: false }])
  assert.match(verdict.warnings.join(), /^the path .* round trip of l from 2 ms to 20 ms \(h0 – h1\); run /)
  const many = ['v', 'w', 'x', 'y', 'z'].map((name) => ({ ...link!, lan: name }))
  assert.match(
    sentenceOf(describeLongLinks(many)!),
    /of v from .* of w from .* of x from .*, and those of y, z;/
  )
})

test('neither a queue nor a late answer counts as the delay of a path, but a longer route does', () => {
  const delay = new PathDelay()
  for (const ms of [25, 20, 90]) delay.add(ms)
  assert.deepEqual([delay.baseMs, delay.recentMs], [20, 20])
  delay.add(60)
  assert.deepEqual([delay.baseMs, delay.recentMs], [20, 60])
  for (let count = 0; count < 30; count++) delay.add(40)
  assert.equal(delay.baseMs, 40)
})

test('a plan has the round trip of a cable', () => {
  const spec = pair({ delayUs: 10_000 }, { delayUs: 10_000 })
  const step = planChanges(null, spec, nobody).find(({ what }) => what === 'lan')
  assert.equal(step?.why, 'a cable with a round trip of 40 ms')
})

function backbone(seed: number, sizes: readonly number[], roundTripMs: number): Spec {
  const cables = backboneCables(seed, sizes)
  const routers = [...new Set(cables.flatMap(({ ends }) => ends))].map((router) => {
    const own = cables.filter(({ ends }) => ends.includes(router))
    const nics = own.map(({ name, delayMs }, index) => ({
      name: `eth${index}`,
      lan: name,
      link: { send: { delayUs: delayMs * 1_000 } }
    }))
    return entity(`r${router}`, [], { nics })
  })
  const lans = cables.map(({ name }) => ({ name, vswitch: [], cable: true as const }))
  return settle(topology(lans, routers), hostsApart(roundTripMs))
}

const loadsOf = ({ entities }: Spec): number[] =>
  Array.from(Map.groupBy(entities, ({ hosts }) => hosts[0]).values(), ({ length }) => length).toSorted(
    (a, b) => a - b
  )

test('a placement crosses hosts only on cables that hide the path, and still uses all hosts', async () => {
  const sizes = fc.array(fc.integer({ min: 9, max: 14 }), { minLength: 3, maxLength: 3 })
  await fc.assert(
    fc.property(fc.nat({ max: 1e6 }), sizes, fc.constantFrom(4, 10, 20, 100), (seed, regions, ms) => {
      const spec = backbone(seed, regions, ms)
      assert.deepEqual(longLinks(spec, ms), [])
      if (ms === 20)
        assert.deepEqual(
          loadsOf(spec),
          regions.toSorted((a, b) => a - b)
        )
      assert.equal(loadsOf(spec).length, ms === 100 ? 1 : 3)
    }),
    { numRuns: 40 }
  )
})

test('a fast cable stays on one host, also within a site', () => {
  const loadsWith = (rateBps: number): number[] =>
    loadsOf(
      settle(
        topology([lan('l', '10.0.0.0/24', { cable: true })], [end('a', { rateBps }), end('b', {})]),
        hostsApart(0)
      )
    )
  assert.deepEqual([loadsWith(1e8), loadsWith(1e9)], [[1, 1], [2]])
})

test('cables do not slow the elections of other vLANs', () => {
  const spec = backbone(1, [40, 40, 40], 100)
  const self = spec.entities[0]!.hosts[0]!
  const slowdownOf = (one: Spec) =>
    localPart(self, { version: 1, hash: '' }, one, new Map(), () => '' as Mac)?.slowdown
  const lans = spec.lans.map((one) => {
    const { cable: _, ...switched } = one
    return switched
  })
  assert.deepEqual([slowdownOf(spec), slowdownOf({ ...spec, lans })], [undefined, 4])
})

test('a cable counts as short for two probes after its path has lost more than the tolerance', () => {
  const spec = pair({ delayUs: 20_000 }, {})
  const shortAfter = (...samplesMs: number[]) => {
    const delay = new PathDelay()
    for (const ms of samplesMs) delay.add(ms)
    const path = {
      baseMs: delay.baseMs!,
      recentMs: delay.recentMs!,
      ...(delay.formerBaseMs === null ? {} : { formerBaseMs: delay.formerBaseMs })
    }
    return findShortCables(spec, { hostOf: ({ hosts }) => hosts[0]!, pathOf: () => path })
  }
  const settled = (ms: number): number[] => Array(10).fill(ms)
  assert.deepEqual(shortAfter(...settled(30), 10), ['l'])
  assert.deepEqual(shortAfter(...settled(30), 10, 10), ['l'])
  assert.deepEqual(shortAfter(...settled(30), 10, 10, 10), [])
  assert.deepEqual(shortAfter(...settled(30), 27), [], 'within 10 % of 40 ms')
  assert.deepEqual(shortAfter(...settled(80), 45), [], 'the path still has the whole delay')
  assert.deepEqual(shortAfter(30, 30, 10), [], 'the first probes of a trunk')
})
