import assert from 'node:assert/strict'
import { test } from 'node:test'
import { joinFiles, mergeFiles } from '#core/class/merge-files.ts'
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

test('joined folders have the edits of both, and an edit outranks a deletion', () => {
  const filesOf = (texts: Record<string, string>) =>
    Object.entries(texts).map(([name, text]) => ({ path: `/${name}`, mode: 0o644, data: Buffer.from(text) }))
  const next = { path: '/shared', source: 'common', files: filesOf({ a: '1', b: '1', c: '1' }) }
  const versions = [filesOf({ a: 'mine', b: '1', c: '1' }), filesOf({ c: '1', d: 'new' })]
  for (const order of [versions, versions.toReversed()])
    assert.deepEqual(
      joinFiles(next, order, ({ data }) => String(data)),
      filesOf({ a: 'mine', c: '1', d: 'new' })
    )
})
