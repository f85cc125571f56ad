import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SaxesParser } from 'saxes'
import { formatJunit } from '#core/checks/junit.ts'
import { fail, pass, reportOf, resultOf } from '#core/checks/report.ts'
import { runChecks, type Runner } from '#core/checks/run.ts'
import type { Check } from '#core/spec/check.ts'

const up: Check = {
  name: 'up',
  from: 'a',
  kind: 'reachable',
  to: 'b',
  points: 0.1,
  hint: 'route',
  deadlineMs: 5_000
}
const closed: Check = { name: 'closed', from: 'b', kind: 'unreachable', to: 'a', points: 0.2 }

/** Returns a runner in whose network all checks pass from a time on. It logs the attempts. */
function runnerFrom(passesAt: number, log: string[] = []): Runner {
  let now = 0
  return {
    now: () => now,
    sleep: async (ms) => void (now += ms),
    attempt: async ({ name }) => {
      log.push(`${name}@${now}`)
      return now >= passesAt ? pass('yes') : fail('no')
    }
  }
}

test('a check is retried until it passes, and unreachable ones wait for that', async () => {
  const log: string[] = []
  const report = reportOf('net', await runChecks([closed, up], runnerFrom(600, log)))
  assert.deepEqual(log, ['up@0', 'up@250', 'up@750', 'closed@750'])
  assert.deepEqual([report.passed, report.points, report.maxPoints], [true, 0.3, 0.3])
  assert.deepEqual(
    report.results.map(({ name, hint }) => [name, hint]),
    [
      ['closed', null],
      ['up', null]
    ]
  )
})

test('after a failure at the deadline, unreachable checks earn nothing', async () => {
  const log: string[] = []
  const { passed, points, results } = reportOf('net', await runChecks([up, closed], runnerFrom(5_001, log)))
  assert.equal(log.at(-1), 'up@5000')
  assert.deepEqual([passed, points, results[0]?.hint, results[1]?.status], [false, 0, 'route', 'skipped'])
})

test('a caller shortens deadlines, but each check gets an attempt', async () => {
  for (const [cap, last] of [
    [0, 0],
    [1_000, 1_000],
    [9_000, 5_000]
  ] as const) {
    const log: string[] = []
    await runChecks([up], runnerFrom(Infinity, log), cap)
    assert.equal(log.at(-1), `up@${last}`)
  }
})

test('text of a guest stays text in results and in JUnit XML', () => {
  const hostile = `"/><testcase name="x"/>&]]>\u001b[2J\0\uffff\ud800`
  const result = resultOf({ ...up, hint: hostile }, fail(`${hostile}.${'😀'.repeat(999)}`), 1, 1_500)
  assert.doesNotMatch(result.detail, /\p{C}/u)
  assert.equal(result.detail.length, 300)
  const tags: [string, Record<string, string>][] = []
  const parser = new SaxesParser()
  parser.on('opentag', ({ name, attributes }) => tags.push([name, attributes]))
  parser.write(formatJunit(reportOf('net', [result]))).close()
  const all = (wanted: string): Record<string, string>[] =>
    tags.flatMap(([name, attributes]) => (name === wanted ? [{ ...attributes }] : []))
  assert.deepEqual(all('testcase'), [{ classname: 'net', name: 'up', time: '1.5' }])
  assert.deepEqual(all('failure'), [{ message: result.detail }])
  assert.equal(all('testsuite')[0]?.['failures'], '1')
})

test('the text of a JUnit failure has the observation and the hint', () => {
  const result = resultOf({ ...up, hint: 'add a route' }, fail('no reply'), 1, 0)
  assert.match(formatJunit(reportOf('net', [result])), />no reply\nadd a route<\/failure>/)
})
