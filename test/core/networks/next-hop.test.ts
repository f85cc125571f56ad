import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  chooseNextHop,
  type Move,
  type ProbeHistory,
  type ProbeResult,
  probeTimeoutMs,
  withResult
} from '#core/networks/next-hop.ts'

type Span = readonly [fromMs: number, toMs: number]

interface Router {
  /** The times in which no probe gets an answer. */
  readonly silences: readonly Span[]
  readonly firstTestMs?: number
  /** The probes of a failed test. */
  readonly probes?: number
  readonly isDeathConfirmed?: boolean
}

const endMs = 200_000
const roundTripMs = 20

/** Returns the tests of a router as a daemon runs them. No test ends while the host is `suspended`. */
function testsOf(
  { silences, firstTestMs = 0, probes = 13, isDeathConfirmed = false }: Router,
  suspended: Span
): ProbeResult[] {
  const awake = (ms: number): number => (ms >= suspended[0] && ms < suspended[1] ? suspended[1] : ms)
  const isSilent = (ms: number): boolean => silences.some(([from, to]) => ms >= from && ms < to)
  const results: ProbeResult[] = []
  for (let beganMs = firstTestMs; beganMs < endMs;) {
    let sentMs = beganMs
    while (isSilent(sentMs) && sentMs < beganMs + probeTimeoutMs) sentMs += 250
    const forwards = sentMs < beganMs + probeTimeoutMs
    const endedMs = awake(forwards ? sentMs + roundTripMs : sentMs)
    results.push({ forwards, beganMs, endedMs, probes, isDeathConfirmed })
    beganMs = awake(endedMs + 1_000)
  }
  return results
}

/** Returns the moves of a route that begins on `used`, with their times. */
function movesOf(
  routers: Record<'spare' | 'used', Router>,
  suspended: Span = [0, 0]
): (Move & { atMs: number })[] {
  const results = Object.entries(routers)
    .flatMap(([via, router]) => testsOf(router, suspended).map((result) => ({ via, result })))
    .toSorted((a, b) => a.result.endedMs - b.result.endedMs)
  const histories = new Map<string, ProbeHistory>()
  const moves: (Move & { atMs: number })[] = []
  for (const { via, result } of results) {
    histories.set(via, withResult(histories.get(via) ?? null, result))
    const offered = ['spare', 'used'].map((one) => ({ via: one, history: histories.get(one) ?? null }))
    const { move } = chooseNextHop(offered, moves.at(-1)?.to ?? 'used')
    if (move !== null) moves.push({ ...move, atMs: result.endedMs })
  }
  return moves
}

const between = (min: number, max: number) => fc.integer({ min, max })
const phase = between(0, 1_000)
const faultAt = between(10_000, 20_000)
const runs = { numRuns: 1_000 }

/** Checks that a route moves once from `used` to `spare`, within these times after `sinceMs`. */
function assertOneMove(moves: ReturnType<typeof movesOf>, sinceMs: number, [least, most]: Span): void {
  assert.deepEqual(
    moves.map(({ from, to, reason }) => [from, to, reason]),
    [['used', 'spare', 'stopped-forwarding']]
  )
  const afterMs = (moves[0]?.atMs ?? NaN) - sinceMs
  assert.ok(afterMs >= least && afterMs <= most, `moved after ${afterMs} ms`)
}

test('a route leaves a silent router within 4.6 s, and does not return', async () => {
  const property = fc.property(faultAt, between(5_000, 60_000), phase, (atMs, lengthMs, firstTestMs) => {
    const used: Router = { silences: [[atMs, atMs + lengthMs]] }
    assertOneMove(movesOf({ used, spare: { silences: [], firstTestMs } }), atMs, [probeTimeoutMs, 4_600])
  })
  await fc.assert(property, runs)
})

test('an outage of all routers moves nothing, also if the one in use returns up to 10 s later', async () => {
  const lengths = fc.oneof(between(2_000, 7_000), between(7_000, 90_000))
  const property = fc.property(
    faultAt,
    lengths,
    between(0, 10_000),
    phase,
    (atMs, lengthMs, lateMs, firstTestMs) => {
      const used: Router = { silences: [[atMs, atMs + lengthMs + lateMs]] }
      const spare: Router = { silences: [[atMs, atMs + lengthMs]], firstTestMs }
      assert.deepEqual(movesOf({ used, spare }), [])
    }
  )
  await fc.assert(property, runs)
})

test('a suspension of the host moves nothing, also if a spare answers at once afterwards', async () => {
  const lengths = between(3_000, 90_000)
  const property = fc.property(
    faultAt,
    lengths,
    between(0, 5_000),
    phase,
    (atMs, lengthMs, lateMs, firstTestMs) => {
      const used: Router = { silences: [[atMs - 50, atMs + lengthMs + lateMs]] }
      assert.deepEqual(movesOf({ used, spare: { silences: [], firstTestMs } }, [atMs, atMs + lengthMs]), [])
    }
  )
  await fc.assert(property, runs)
})

test('a router that does not answer when the tests begin keeps its route for 15 s', async () => {
  const property = fc.property(between(0, 14_000), phase, (lateMs, firstTestMs) => {
    const spare: Router = { silences: [], firstTestMs }
    assert.deepEqual(movesOf({ used: { silences: [[0, lateMs]] }, spare }), [])
    assertOneMove(movesOf({ used: { silences: [[0, Infinity]] }, spare }), 0, [15_000, 20_000])
  })
  await fc.assert(property)
})

test('a router whose death others confirm loses its route after one test, but only if it is silent', async () => {
  const property = fc.property(phase, (firstTestMs) => {
    const spare: Router = { silences: [], firstTestMs }
    const dead: Router = { silences: [[0, Infinity]], isDeathConfirmed: true }
    assertOneMove(movesOf({ used: dead, spare }), 0, [probeTimeoutMs, 4_600])
    assert.deepEqual(movesOf({ used: { ...dead, silences: [[0, 3_000]] }, spare }), [])
    assert.deepEqual(movesOf({ used: dead, spare: dead }), [])
  })
  await fc.assert(property)
})

test('a router that does not return from a common outage loses its route', async () => {
  const property = fc.property(faultAt, between(2_000, 90_000), phase, (atMs, lengthMs, firstTestMs) => {
    const spare: Router = { silences: [[atMs, atMs + lengthMs]], firstTestMs }
    const moves = movesOf({ used: { silences: [[atMs, Infinity]] }, spare })
    assertOneMove(moves, atMs + lengthMs, [10_000, 21_000])
  })
  await fc.assert(property)
})

test('one lost probe moves nothing, but two do', () => {
  const spare: Router = { silences: [] }
  assert.deepEqual(movesOf({ used: { silences: [[10_000, 14_000]], probes: 1 }, spare }), [])
  assertOneMove(
    movesOf({ used: { silences: [[10_000, Infinity]], probes: 1 }, spare }),
    10_000,
    [8_000, 9_100]
  )
})

test('a spare that no probe tests replaces a router only after 15 s', () => {
  const moves = movesOf({ used: { silences: [[10_000, Infinity]] }, spare: { silences: [], probes: 0 } })
  assertOneMove(moves, 10_000, [15_000, 20_000])
})

test('neither a dead daemon nor the order of offers moves a route', () => {
  const offered = [
    { via: 'new', history: null },
    { via: 'used', history: null, isDead: true }
  ]
  assert.deepEqual(chooseNextHop(offered, 'used'), { hop: offered[1], move: null })
})

test('a new route, or one whose offer has ended, takes the first router that has not failed', () => {
  const history = withResult(null, { forwards: false, beganMs: 0, endedMs: probeTimeoutMs, probes: 1 })
  const failed = [
    { via: 'silent', history },
    { via: 'dead', history: null, isDead: true }
  ]
  const hop = { via: 'untested', history: null }
  assert.deepEqual(chooseNextHop([...failed, hop], null), { hop, move: null })
  assert.deepEqual(chooseNextHop([...failed, hop], 'gone').move, {
    from: 'gone',
    to: 'untested',
    reason: 'offer-ended'
  })
  assert.equal(chooseNextHop(failed, null).hop?.via, 'silent')
  assert.deepEqual(chooseNextHop([], 'gone'), { hop: undefined, move: null })
})
