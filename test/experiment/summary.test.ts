import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type MeasuredRun,
  missingValues,
  summarize,
  summaryCdfs,
  summaryCsv,
  summaryPlots,
  valuesCsv
} from '#experiment/summary.ts'
import { summaryTables } from '#experiment/summary-tables.ts'
import { plotSvg } from '#plot/svg.ts'

const runs = [
  ['10ms', 1, 20],
  ['50ms', 1, 100],
  ['10ms', 2, 22],
  ['50ms', 2, 104]
].map(([delay, repetition, value]): MeasuredRun => ({
  variables: new Map([['delay', String(delay)]]),
  repetition: Number(repetition),
  values: [{ step: 'pings, both', quantity: 'round trip, ms', value: Number(value) }]
}))

test('the summary has the mean and the standard deviation of each combination', () => {
  const rows = summarize(runs)
  assert.deepEqual(
    rows.map(({ variables, runs: count, mean, spread }) => [
      variables['delay'],
      count,
      mean,
      spread.toFixed(3)
    ]),
    [
      ['10ms', 2, 21, '1.414'],
      ['50ms', 2, 102, '2.828']
    ]
  )
  assert.match(
    summaryCsv(rows, ['delay']),
    /^delay,step,quantity,runs,mean,spread,p50,p95,p99,faithful\n10ms,"pings, both","round trip, ms",2,21,1\.41/
  )
  assert.match(valuesCsv(runs, ['delay']), /\n3,10ms,2,"pings, both","round trip, ms",22,\n/)
})

test('the plot has the numbers of a variable on its axis, and error bars', () => {
  const [plot] = summaryPlots(summarize(runs), ['delay'])
  assert.equal(plot?.x.label, 'delay, ms')
  assert.deepEqual(plot?.series[0]?.points, [
    [10, 21],
    [50, 102]
  ])
  assert.equal(plot?.series[0]?.spreads?.length, 2)
})

const over = (...values: string[]): MeasuredRun[] =>
  values.map((value) => ({ ...(runs[0] as MeasuredRun), variables: new Map([['v', value]]) }))

test('the axis has one unit, and values of units that do not convert count as names', () => {
  const axis = (...values: string[]) =>
    summaryPlots(summarize(over(...values)), ['v']).map(({ x, series }) => [
      x.label,
      series[0]?.points.map(([at]) => at)
    ])
  assert.deepEqual(axis('100ms', '1s', '500ms'), [['v, ms', [100, 500, 1_000]]])
  assert.deepEqual(axis('0', '1mbit', '500kbit'), [['v, mbit', [0, 0.5, 1]]])
  assert.deepEqual(axis('1K', '512'), [['v, K', [0.5, 1]]])
  assert.deepEqual(axis('1s', '2%'), [['v', [0, 1]]])
})

test('a text that looks like a formula stays text in CSV, and a negative number stays a number', () => {
  const rows = valuesCsv(over('=1+1', '@a', '-5', '-x', 'a;=1'), ['v'])
    .split('\n')
    .slice(1, -1)
  assert.deepEqual(
    rows.map((row) => row.split(',')[1]),
    ["'=1+1", "'@a", '-5', "'-x", '"a;=1"']
  )
})

test('a value that only some runs have is reported with the other runs', () => {
  assert.deepEqual(missingValues(runs), [])
  assert.deepEqual(missingValues(runs.with(1, { ...(runs[1] as MeasuredRun), values: [] })), [
    'pings, both has no round trip in run 2'
  ])
})

test('a matrix of names has a bar for each', () => {
  const svg = summaryPlots(summarize(over('codel', 'pie')), ['v'])
    .map(plotSvg)
    .join('')
  assert.equal(svg.match(/<rect /g)?.length, 2)
  assert.match(svg, />codel<.*>pie</s)
})

test('runs without repetitions are side by side, with percentiles and a CDF', () => {
  const samples = Array.from({ length: 1_000 }, (_, index) => 1_000 - index)
  const measured = over('a', 'b').map((run, index) => ({
    ...run,
    values: [
      { step: 'ping', quantity: 'ms', value: 500, samples },
      { step: 'q', quantity: 'drops', value: 7, faithful: index === 0 }
    ]
  }))
  assert.deepEqual(
    summaryTables(summarize(measured)).flatMap(({ head, cells }) =>
      [head, ...cells].map((row) => row.join('|'))
    ),
    [
      'v|a|b',
      'ping: ms|500|500',
      'ping: ms, p50|500|500',
      'ping: ms, p95|950|950',
      'ping: ms, p99|990|990',
      'q: drops|7|7!'
    ]
  )
  const lines = summaryCdfs(measured).flatMap(({ series }) => series)
  assert.deepEqual(
    lines.map(({ name }) => name),
    ['ping, v=a', 'ping, v=b']
  )
  assert.ok(lines[0]?.points.every(([value, share]) => value / 1_000 === share))
})
