import assert from 'node:assert/strict'
import { test } from 'node:test'
import { queueCsvHead, queueCsvRow, queuePlots, queueValues, sampleBetween } from '#experiment/queues.ts'

const counters = (
  sentFrames: number,
  sojournUs: number,
  drops: number
): Parameters<typeof sampleBetween>[1] => ({
  direction: 'send',
  frames: 4,
  bytes: 400,
  marks: 0,
  sentFrames,
  sentBytes: 100 * sentFrames,
  sojournUs,
  drops
})

/** The machine restarts before the last reading. */
const readings = [
  counters(10, 5_000, 1),
  counters(40, 65_000, 3),
  counters(40, 65_000, 3),
  counters(10, 60_000, 1)
]
const samples = readings
  .slice(1)
  .map((now, at) => ({ ...sampleBetween(readings[at], now), atMs: 100 * (at + 1), step: 'q' }))

test('a sample has what happened since the one before, also after a restart', () => {
  assert.equal(
    queueCsvHead + samples.map(queueCsvRow).join(''),
    `seconds,direction,frames,bytes,sojournMs,sentFrames,sentBytes,drops,marks
0.100,send,4,400,2,30,3000,2,0
0.200,send,4,400,,0,0,0,0
0.300,send,4,400,6,10,1000,1,0
`
  )
})

test('the sojourn time of a step is the mean over its frames, and plots add up the drops', () => {
  assert.deepEqual(
    queueValues(samples).map(({ quantity, value }) => `${quantity}: ${value}`),
    ['send queue length, frames: 4', 'send sojourn time, ms: 3', 'send queue drops: 3', 'send queue marks: 0']
  )
  const drops = queuePlots(samples).find(({ title }) => title === 'Queue drops')
  assert.deepEqual(
    drops?.series[0]?.points.map(([, total]) => total),
    [2, 2, 3]
  )
})
