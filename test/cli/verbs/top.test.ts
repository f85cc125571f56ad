import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import type { Stats } from '#api/results.ts'
import { trafficOf } from '#cli/verbs/top.ts'
import { line, redraw, styled } from '#terminal/print.ts'

function statsAt(
  second: number,
  ...nics: readonly [entity: string, rxBytes: number, frames: number][]
): Stats {
  return {
    at: new Date(second * 1_000).toISOString(),
    nics: nics.map(([entity, rxBytes, frames]) => ({
      entity,
      nic: 'eth0',
      lan: 'lan1',
      host: 'a',
      rxFrames: 0,
      txFrames: 0,
      rxBytes,
      txBytes: 0,
      drops: [{ reason: 'link-loss', frames }]
    })),
    lans: [],
    trunks: []
  }
}

test('top shows the traffic between two answers, the busiest vNIC first', () => {
  const before = statsAt(1, ['idle', 500, 1], ['busy', 0, 0], ['restarted', 9_000, 9])
  const now = statsAt(3, ['idle', 500, 1], ['busy', 1_000, 4], ['restarted', 100, 0], ['new', 800, 5])
  assert.deepEqual(
    trafficOf(before, now).map(({ nic, rxBits, dropped }) => [nic.entity, rxBits, dropped]),
    [
      ['busy', 4_000, 4],
      ['idle', 0, 0],
      ['restarted', 0, 0],
      ['new', 0, 0]
    ]
  )
  assert.ok(trafficOf(null, now).every(({ rxBits }) => rxBits === 0))
})

test('top keeps its first lines on the terminal if there are too many', () => {
  const written: string[] = []
  const { rows } = process.stdout
  const write = mock.method(process.stdout, 'write', (text: string) => written.push(text) > 0)
  process.stdout.rows = 3
  try {
    redraw(styled(...['one', 'two', 'three', 'four'].map((text) => line(text))))
  } finally {
    process.stdout.rows = rows
    write.mock.restore()
  }
  assert.deepEqual(written, ['\u001B[Hone\u001B[K\ntwo\u001B[K\nthree\u001B[J'])
})
