import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Stats } from '#api/results.ts'
import { noTiming } from '#core/status/timing.ts'
import { verdictOf } from '#core/status/verdict.ts'
import { TimingLog } from '#experiment/timing-log.ts'
import { PathDelay } from '#frame/paths/path-delay.ts'

/** Takes a sample each second. An answer is the time that the host's waits cover; null: it is silent. */
async function logOf(...answers: (number | null)[]) {
  const log = new TimingLog(['p1'], () => {
    const elapsedMs = answers.shift() ?? null
    const timing = elapsedMs === null ? null : { ...noTiming, elapsedMs }
    return Promise.resolve({ nics: [], hosts: [{ host: 'p1', timing }] } as unknown as Stats)
  })
  for (let atMs = 0; answers.length > 0; atMs += 1_000) await log.sample(atMs)
  return log
}

test('a host is unknown unless its samples cover the start and the end of a run', async () => {
  assert.deepEqual((await logOf(0, null, 2_000)).unknownHosts, [])
  assert.deepEqual((await logOf(null, 1_000, 2_000)).unknownHosts, ['p1'])
  assert.deepEqual((await logOf(0, 1_000, 1_000)).unknownHosts, ['p1'])
})

test('a sample lasts until the host has read the waits of its machines', async () => {
  const { samples } = await logOf(0, 0, 0, 3_000)
  assert.deepEqual(
    samples.map(({ fromMs, atMs }) => [fromMs, atMs]),
    [[0, 3_000]]
  )
})

test('a link counts as too long unless the hosts correct their first estimate of its path', async () => {
  const spansOf = async (...readings: boolean[]) => {
    const link = { lan: 'l', hosts: ['p1', 'p2'], statedMs: 200, realMs: 240 }
    const log = new TimingLog([], () =>
      Promise.resolve({ longLinks: readings.shift() === true ? [link] : [] } as unknown as Stats)
    )
    for (let atMs = 0; readings.length > 0; atMs += 1_000) await log.sample(atMs)
    return log.longLinks.map(({ fromMs, atMs }) => [fromMs, atMs])
  }
  assert.deepEqual(await spansOf(true, true, false, false), [])
  assert.deepEqual(await spansOf(true, true), [[0, 1_000]])
  assert.deepEqual(await spansOf(false, false, false, true, false), [[2_000, 3_000]])
})

test('a cable that was too fast spoils the run and the steps of that second, unless that was before the run', async () => {
  const verdictAfter = async (...readings: boolean[]) => {
    const log = new TimingLog([], () =>
      Promise.resolve({ shortCables: readings.shift() === true ? ['l'] : [] } as unknown as Stats)
    )
    for (let atMs = 0; readings.length > 0; atMs += 1_000) await log.sample(atMs)
    const steps = new Map([
      ['first', { fromMs: 0, atMs: 900 }],
      ['second', { fromMs: 900, atMs: 2_000 }],
      ['third', { fromMs: 3_000, atMs: 5_000 }]
    ])
    return verdictOf([], steps, [], [], log.shortCables)
  }
  assert.equal((await verdictAfter(true, true, false)).faithful, true)
  const { faithful, steps, warnings } = await verdictAfter(false, false, false, true, true, false)
  assert.deepEqual([faithful, steps], [false, { first: true, second: false, third: true }])
  assert.match(warnings.join(), /shortened the delay of l for up to a second; repeat the run$/)
})

test('a large VIOLIN is sampled often enough to notice each shorter path', async () => {
  const nics = Array.from({ length: 2_000 }, (_, index) => ({ host: `p${index % 2}` }))
  for (let shorterFromProbe = 20; shorterFromProbe < 30; shorterFromProbe++) {
    const path = new PathDelay()
    const log = new TimingLog([], () =>
      Promise.resolve({ nics, shortCables: path.formerBaseMs === null ? [] : ['cable'] } as unknown as Stats)
    )
    let probe = 0
    for (let atMs = 0; atMs < 40_000; atMs += log.samplePauseMs) {
      for (; probe * 1_000 <= atMs; probe++) path.add(probe < shorterFromProbe ? 30 : 10)
      await log.sample(atMs)
    }
    assert.equal(log.shortCables.length, 1, `shorter from probe ${shorterFromProbe}`)
  }
})
