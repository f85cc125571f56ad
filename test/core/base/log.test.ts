import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLog, limitRepeats, type Log } from '#core/base/log.ts'

function record(hasDebug: boolean): { readonly log: Log; readonly lines: string[] } {
  const lines: string[] = []
  return { log: createLog((level, line) => void lines.push(`${level} ${line}`), hasDebug), lines }
}

test('text of members and guests stays one bounded line without control characters', () => {
  const { log, lines } = record(true)
  log.warn('a\n<0>b\x1b[2J', { peer: 'h1', reason: 'x" peer=h2\n\u202e' })
  log.debug('x'.repeat(100_000))
  assert.equal(lines[0], 'warn a <0>b\\x1b[2J peer=h1 reason="x\\" peer=h2\\n\\u202e"')
  assert.equal(lines[1]?.length, 'debug '.length + 4_000)
})

test('drops repetitions of a message, and counts them in the next hour', () => {
  const { log, lines } = record(false)
  let nowMs = 0
  const limited = limitRepeats(log, () => nowMs)
  for (let peer = 0; peer < 100; peer++) limited.info('refused', { peer })
  limited.warn('other')
  nowMs += 3_600_000
  limited.info('refused')
  assert.deepEqual(lines.slice(4), ['info refused peer=4', 'warn other', 'info refused dropped=95'])
})
