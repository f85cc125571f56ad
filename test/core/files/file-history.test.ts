import assert from 'node:assert/strict'
import { test } from 'node:test'
import { descendsFrom, extendHistory, maxHistoryRuns, newestCopy } from '#core/files/file-history.ts'

const early = extendHistory(null, { run: 'a', until: 10 })
const late = extendHistory(null, { run: 'a', until: 20 })
/** The clock of its host is behind. */
const restored = extendHistory(early, { run: 'b', until: 5 })
const unrelated = extendHistory(null, { run: 'c', until: 15 })

test('a copy descends only from copies whose files its machine had', () => {
  assert.deepEqual(
    [early, late, restored, unrelated, []].map((copy) => descendsFrom(copy, early)),
    [true, true, true, false, false]
  )
  assert.equal(descendsFrom(restored, late), false)
  assert.equal(descendsFrom(early, late), false)
  assert.equal(descendsFrom(unrelated, []), true)
})

test('the newest copy is a descendant whatever the clocks say, and else the latest', () => {
  const newest = (...histories: (typeof early)[]): unknown =>
    newestCopy(histories.map((history) => ({ history, at: history.at(-1)?.until ?? 0 })))?.history
  assert.equal(newest(early, restored), restored)
  assert.equal(newest(early, unrelated, late), late)
  assert.equal(newest(), undefined)
})

test('a long history drops its oldest runs', () => {
  let history = early
  for (let until = 0; until < maxHistoryRuns; until++) history = extendHistory(history, { run: 'd', until })
  assert.equal(history.length, maxHistoryRuns)
  assert.equal(descendsFrom(history, early), false)
})
