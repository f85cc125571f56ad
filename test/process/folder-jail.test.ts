import assert from 'node:assert/strict'
import { subscribe } from 'node:diagnostics_channel'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { runInFolder } from '#process/folder-jail.ts'
import { forMachines, needs } from '../support/abilities.ts'

test('the event loop runs between the starts of commands', needs(...forMachines), async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-jail-'))
  let inThisTurn = 0
  let mostInOneTurn = 0
  subscribe('child_process', () => {
    mostInOneTurn = Math.max(mostInOneTurn, ++inThisTurn)
    setImmediate(() => (inThisTurn = 0))
  })
  const words = ['a', 'b', 'c', 'd']
  assert.deepEqual(await Promise.all(words.map((word) => runInFolder(folder.path, ['printf', word]))), words)
  assert.equal(mostInOneTurn, 1)
})
