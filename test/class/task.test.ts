import assert from 'node:assert/strict'
import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { readTask } from '#class/task.ts'
import { UsedFiles } from '#client/input/used-files.ts'
import { maxTaskFilesBytes } from '#core/class/task-files.ts'

test('a task has only the files of its folder to which it links', () => {
  using top = mkdtempDisposableSync(join(tmpdir(), 'violin-task-'))
  const folder = join(top.path, 'lab')
  mkdirSync(folder)
  for (const name of ['../outside', 'a b.png', 'sheet (1).pdf', 'notes', 'solution'])
    writeFileSync(join(folder, name), name)
  writeFileSync(join(folder, 'large'), Buffer.alloc(maxTaskFilesBytes))
  symlinkSync('../outside', join(folder, 'link'))
  const text = [
    '![map](a%20b.png "Map") [sheet](<sheet (1).pdf>) [notes][n] `[code](solution)`',
    '```\n[code](solution)\n```',
    '[a](../outside) [b](link) [c](large) [d](gone) [e](.) [f](https://example.org/notes) [g](#top)',
    '[n]: notes#top'
  ].join('\n\n')
  writeFileSync(join(folder, 'task.md'), text)
  const exercise = { file: folder, variables: {} }
  const { files } = readTask(
    { format: 1, name: 'lab', exercise, delimiter: ',', students: [] },
    new UsedFiles(folder)
  )
  assert.deepEqual(
    files.map(({ path, content }) => [path, atob(content)]),
    ['a b.png', 'sheet (1).pdf', 'notes'].map((name) => [name, name])
  )
})
