/** The command line: output, errors and exit status. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Failure } from '../../../sim/program/failure.ts'
import { summarize } from '../../../sim/program/rows.ts'
import { poissonUpperBound } from '../../../sim/program/sections/runs.ts'
import { exponent } from '../../../sim/program/sections/section.ts'
import { run } from './run-sim.ts'

test('reports wrong usage in one line with a suggestion and exit status 2', () => {
  for (const [args, expected] of [
    [['--seed', '2'], /no scenario given/],
    [['kil-active'], /did you mean kill-active/],
    [['swarm', '--plant', 'edge-forward'], /did you mean edge-forwards/],
    [['swarm', '--html', 'x'], /--html does not apply to swarm/],
    [['swarm', '--seeds', '-3'], /--seeds/],
    [['handoff', '--hosts', 'many'], /whole number/],
    [['report', '--only', 'wheather'], /did you mean weather/],
    [
      ['report', '--only', 'size', '--html', '/nowhere/page.html'],
      /--html: .*\/nowhere\/page.html.*; name a writable file/
    ],
    [['--frobnicate'], /--frobnicate/]
  ] as const) {
    const { status, out, err } = run(...args)
    assert.equal(status, 2, args.join(' '))
    assert.equal(out, '')
    assert.match(err, expected)
    assert.equal(err.trim().split('\n').length, 1, err)
  }
})

test('plays a failover without arguments', () => {
  const { status, out } = run()
  assert.equal(status, 0)
  assert.match(out, /loses power[^]*longest gap.* \d+ +ms/)
})

test('prints one JSON document of rows for a successful scenario', () => {
  const { status, out } = run('handoff', '--hosts', '4', '--json')
  assert.equal(status, 0)
  const { rows, machine } = JSON.parse(out) as { rows: Record<string, unknown>[]; machine: object }
  assert.ok('cores' in machine)
  for (const row of rows)
    for (const key of ['name', 'unit', 'median', 'min', 'max', 'p99', 'runs', 'count', 'goal', 'ok', 'seed'])
      assert.ok(key in row, key)
  assert.ok(rows.some((row) => row['name'] === 'frames that did not arrive' && row['median'] === 0))
})

for (const words of ['swarm --seeds 5', 'kill-active --hosts 8']) {
  test(`reports a violation with status 1, replay commands and a diagram: ${words}`, () => {
    const { status, out, err } = run(...words.split(' '), '--plant', 'edge-forwards', '--json')
    assert.equal(status, 1)
    const { invariant, scenario, replay, replayShrunk } = violationIn(out)
    assert.equal(invariant, 'no-loop')
    assert.ok(scenario.hosts <= 6, `${scenario.hosts} hosts`)
    assert.match(err, /VIOLATED no-loop/)
    assert.match(err, /time, s +host \d/)
    for (const command of [replay, replayShrunk]) {
      const again = run(...command.replace('npm run sim -- ', '').split(' '), '--json')
      assert.equal(again.status, 1, command)
      const repeated = violationIn(again.out)
      assert.equal(repeated.invariant, 'no-loop')
      assert.equal(repeated.replay, command)
    }
  })
}

function violationIn(out: string): Failure['data'] {
  return (JSON.parse(out) as { violation: Failure['data'] }).violation
}

test('compares a goal with the chosen statistic, and misses it without values', () => {
  const row = { name: 'x', unit: 'ms', values: [...Array(98).fill(1), 5, 9] as number[] }
  assert.equal(summarize({ ...row, goal: { of: 'p99', atMost: 5 } }).ok, true)
  assert.equal(summarize({ ...row, goal: { of: 'max', atMost: 5 } }).ok, false)
  assert.equal(summarize({ ...row, goal: { atLeast: 1 } }).ok, true)
  assert.equal(summarize({ ...row, values: [], goal: { atMost: 5 } }).ok, false)
})

test('computes the upper bounds of a Poisson distribution at 95 %', () => {
  const table = [2.996, 4.744, 6.296, 7.754, 9.154]
  for (const [seen, bound] of table.entries())
    assert.ok(Math.abs(poissonUpperBound(seen) - bound) < 1e-3, `${seen}`)
})

test('fits the exponent of a power, and 0 for a constant', () => {
  const of = (power: number): number => exponent([10, 100, 1_000].map((n) => [n, 3 * n ** power] as const))
  assert.ok(Math.abs(of(0.5) - 0.5) < 1e-9)
  assert.ok(Math.abs(of(0)) < 1e-9)
})
