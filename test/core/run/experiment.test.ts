import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { findCycle, Schedule, type StartCondition } from '#core/run/experiment.ts'

interface Timed {
  readonly name: string
  readonly when: StartCondition
}
const at = (name: string, atMs: number): Timed => ({ name, when: { kind: 'at', atMs } })
const after = (name: string, step: string, waitMs = 0): Timed => ({
  name,
  when: { kind: 'after', steps: [step], waitMs }
})
const names = (steps: readonly Timed[]): string[] => steps.map(({ name }) => name)

test('starts steps at their times, or after the steps that they wait for', () => {
  const schedule = new Schedule([after('c', 'a', 50), at('b', 20), at('a', 10)])
  assert.equal(schedule.nextStartMs, 10)
  assert.deepEqual(names(schedule.due(9)), [])
  assert.deepEqual(names(schedule.due(25)), ['a', 'b'])
  assert.equal(schedule.nextStartMs, Infinity)
  assert.ok(!schedule.isFinished)
  schedule.finish('a', true, 30)
  assert.equal(schedule.nextStartMs, 80)
  schedule.finish('b', true, 31)
  assert.deepEqual(names(schedule.due(80)), ['c'])
  schedule.finish('c', true, 90)
  assert.ok(schedule.isFinished)
  assert.deepEqual(schedule.neverStarted, [])
})

test('steps that wait for a failed step never start', () => {
  const schedule = new Schedule([at('a', 0), after('b', 'a'), after('c', 'b')])
  schedule.due(0)
  schedule.finish('a', false, 1)
  assert.ok(schedule.isFinished)
  assert.deepEqual(names(schedule.neverStarted), ['b', 'c'])
})

test('starts each step once, never early, and all of them if none fails', async () => {
  const plan = fc.array(fc.tuple(fc.nat(1_000), fc.option(fc.nat(100), { nil: null }), fc.nat(300)), {
    minLength: 1,
    maxLength: 12
  })
  await fc.assert(
    fc.property(plan, (rows) => {
      const steps = rows.map(([ms, before], index) =>
        before === null || index === 0 ? at(`s${index}`, ms) : after(`s${index}`, `s${before % index}`, ms)
      )
      assert.equal(findCycle(steps), null)
      const schedule = new Schedule(steps)
      const ends = new Map<string, number>()
      const running: { name: string; endMs: number }[] = []
      const begun: string[] = []
      while (!schedule.isFinished) {
        const now = Math.min(schedule.nextStartMs, ...running.map(({ endMs }) => endMs))
        for (const one of running.filter(({ endMs }) => endMs <= now)) {
          running.splice(running.indexOf(one), 1)
          ends.set(one.name, now)
          schedule.finish(one.name, true, now)
        }
        for (const { name, when } of schedule.due(now)) {
          const earliest =
            when.kind === 'at' ? when.atMs : (ends.get(when.steps[0] ?? '') as number) + when.waitMs
          assert.ok(now >= earliest)
          begun.push(name)
          running.push({ name, endMs: now + (rows[Number(name.slice(1))]?.[2] as number) })
        }
      }
      assert.deepEqual(begun.toSorted(), names(steps).toSorted())
    })
  )
})

test('finds steps that wait for each other', () => {
  assert.equal(findCycle([after('a', 'a')]), 'a')
  assert.notEqual(findCycle([at('x', 0), after('a', 'c'), after('b', 'a'), after('c', 'b')]), null)
  assert.equal(findCycle([at('a', 0), after('b', 'a'), after('c', 'a')]), null)
})

test('a step waits for the last of several, and only with `always` also for a failure', () => {
  const both = { kind: 'after', steps: ['a', 'c'], waitMs: 5 } as const
  const schedule = new Schedule<Timed>([
    at('a', 0),
    at('b', 0),
    after('c', 'b'),
    { name: 'plain', when: both },
    { name: 'always', when: { ...both, always: true } }
  ])
  schedule.due(0)
  schedule.finish('b', false, 10)
  assert.equal(schedule.nextStartMs, Infinity)
  schedule.finish('a', true, 20)
  assert.deepEqual([schedule.nextStartMs, names(schedule.due(25))], [25, ['always']])
  assert.deepEqual(names(schedule.neverStarted), ['c', 'plain'])
})
