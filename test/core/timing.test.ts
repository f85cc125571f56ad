import assert from 'node:assert/strict'
import { test } from 'node:test'
import { noTiming, type Timing, timingProblem } from '#core/status/timing.ts'
import { verdictOf } from '#core/status/verdict.ts'

const second = { ...noTiming, frames: 100, elapsedMs: 1_000 }
const problem = (timing: Partial<Timing>): string => timingProblem('p1', { ...second, ...timing }) ?? ''

test('each way to fall behind has its cause and remedy', () => {
  assert.match(problem({ lateMs: 200 }), /2.0 ms late on average; stop other/)
  assert.match(problem({ waitMs: 300 }), /processor 30 % of the time; stop other/)
  assert.match(problem({ busyMs: 990 }), /busy 99 % of the time; lower the rates/)
  assert.match(problem({ drops: 50 }), /50 frames were dropped.*; lower the rates/)
})

test('lateness that is small or rare is no problem, nor is full speed without emulated links', () => {
  for (const timing of [
    { lateMs: 20 },
    { lateMs: 200, delayMs: 10_000 },
    { frames: 2, lateMs: 4 },
    { frames: 0, busyMs: 990 }
  ])
    assert.equal(problem(timing), '')
})

test('only the steps of a bad time are unfaithful, and a silent host makes the others unknown', () => {
  const samples = Array.from({ length: 60 }, (_, at) => ({
    ...second,
    host: 'p1',
    fromMs: at * 1_000,
    atMs: (at + 1) * 1_000,
    lateMs: at === 5 ? 200 : 0
  }))
  const steps = new Map([
    ['early', { fromMs: 0, atMs: 5_000 }],
    ['hit', { fromMs: 5_100, atMs: 5_200 }]
  ])
  assert.deepEqual(verdictOf(samples, new Map(), []), { faithful: true, warnings: [], steps: {} })
  assert.deepEqual(verdictOf(samples, steps, []), {
    faithful: false,
    warnings: [problem({ lateMs: 200 })],
    steps: { early: true, hit: false }
  })
  assert.deepEqual(verdictOf(samples, steps, ['old']).steps, { early: null, hit: false })
})
