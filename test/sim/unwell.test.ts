import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Fault, Step } from '../../sim/faults.ts'
import { runScenario } from '../../sim/run.ts'
import { type Scenario, scenario } from '../../sim/scenario.ts'
import { settleMs } from '../../sim/world.ts'

const lossy = (host: number, forMs = 90_000): Fault => ({
  kind: 'impair',
  host,
  loss: 0.15,
  delayMs: 0,
  forMs
})
const slow = (host: number, forMs = 90_000): Fault => ({ kind: 'impair', host, loss: 0, delayMs: 120, forMs })
const atOnce = (...faults: Fault[]): Step[] => faults.map((fault) => ({ atMs: 0, fault }))

/** Returns each move of a vSwitch that begins on host 0. */
function movesOf(hosts: number, steps: Step[], change: Partial<Scenario> = {}) {
  const moves: { to: number; atMs: number }[] = []
  const plan = { records: false, traffic: null, steps, restMs: 4_000, ...change }
  const { violation } = runScenario(scenario('test', 'unwell hosts', hosts, plan), {
    seed: 1,
    onWorld: (world) =>
      world.subscribe((event) => {
        if (event.kind !== 'effect' || event.effect.kind !== 'view' || event.effect.view.role !== 'active')
          return
        const atMs = world.clock.now - settleMs
        if (atMs > 0 && event.host !== (moves.at(-1)?.to ?? 0)) moves.push({ to: event.host, atMs })
      })
  })
  assert.equal(violation, null)
  return moves
}

const hostsOf = (moves: { to: number }[]) => moves.map(({ to }) => to)

for (const [state, fault] of Object.entries({ lossy, slow })) {
  for (const hosts of [3, 6, 20])
    test(`a ${state} vSwitch of ${hosts} hosts hands over once, within 10 s`, () => {
      const moves = movesOf(hosts, atOnce(fault(0)))
      assert.deepEqual(hostsOf(moves), [1])
      assert.ok(moves[0]!.atMs < 10_000, `${moves[0]!.atMs} ms`)
    })

  test(`a ${state} candidate is passed over`, () => {
    assert.deepEqual(hostsOf(movesOf(6, atOnce(slow(0), fault(1)))), [2])
  })

  test(`a ${state} vSwitch stays where its owner has placed it`, () => {
    assert.deepEqual(movesOf(6, atOnce({ kind: 'handoff', to: 0 }, fault(0))), [])
  })

  test(`a ${state} edge moves no vSwitch`, () => {
    assert.deepEqual(movesOf(3, atOnce(fault(2))), [])
  })

  test(`a vSwitch that was ${state} for three seconds stays`, () => {
    assert.deepEqual(movesOf(6, atOnce(fault(0, 3_000)), { restMs: 15_000 }), [])
  })

  test(`after a failover, the vSwitch does not return to a ${state} first candidate`, () => {
    const steps = atOnce({ kind: 'kill', host: 0, forMs: 2_000 }, fault(0))
    assert.deepEqual(hostsOf(movesOf(6, steps)), [1])
  })
}

test('a lossy vSwitch hands over at its first trial, although all paths lose a little', () => {
  const network = { delayMs: [[20]], jitterMs: 0.2, loss: 0.01 }
  const [move] = movesOf(6, atOnce(lossy(0)), { network })
  assert.ok(move !== undefined && move.atMs < 10_000, `${move?.atMs} ms`)
})

test('a vSwitch stays while all paths are lossy', () => {
  const network = { delayMs: [[1]], jitterMs: 0.2, loss: 0.1 }
  assert.deepEqual(movesOf(4, [], { network, restMs: 120_000 }), [])
})

test('a vSwitch that has always been far from its edges stays', () => {
  const delayMs = [0, 1, 2, 3].map((from) => [0, 1, 2, 3].map((to) => (from === 3 || to === 3 ? 100 : 1)))
  const plan = { network: { delayMs, jitterMs: 2, loss: 0 }, restMs: 30_000 }
  assert.deepEqual(hostsOf(movesOf(4, atOnce({ kind: 'handoff', to: 3 }), plan)), [3])
})
