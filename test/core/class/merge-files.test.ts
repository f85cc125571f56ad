import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mergeFiles } from '#core/class/merge-files.ts'
import type { EntityFile } from '#core/spec/spec.ts'

const textOf = ({ data }: EntityFile) => Buffer.from(data).toString()
const file = (path: string, text: string, mode = 0o644) => ({ path, mode, data: Buffer.from(text) })

test('no content of the student or of the correction is lost, in any combination', () => {
  const states = (path: string) => [[], ...['1', '2', '3'].map((text) => [file(path, path + text)])]
  const trees = states('/a').flatMap((one) => states('/a.new').map((other) => [...one, ...other]))
  for (const former of trees)
    for (const next of trees)
      for (const present of trees) {
        const { files } = mergeFiles({ former, next, present }, textOf)
        const isNew = (one: EntityFile) => !former.map(textOf).includes(textOf(one))
        for (const own of present.filter(isNew))
          assert.deepEqual(
            files.find(({ path }) => path === own.path),
            own
          )
        for (const corrected of next.filter(isNew)) assert.ok(files.map(textOf).includes(textOf(corrected)))
        if (present === former) assert.deepEqual(files, next)
      }
})

test("a corrected mode applies to the student's content", () => {
  const versions = {
    former: [file('/a', '1')],
    next: [file('/a', '1', 0o755)],
    present: [file('/a', 'mine')]
  }
  assert.deepEqual(mergeFiles(versions, textOf), { files: [file('/a', 'mine', 0o755)], conflicts: [] })
})

test('a file in the place of a folder is refused', () => {
  const versions = { former: [], next: [file('/a/b', '1')], present: [file('/a', 'mine')] }
  assert.throws(() => mergeFiles(versions, textOf), /\/a is in the way/)
})
