import assert from 'node:assert/strict'
import { mkdtempDisposableSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import { listLocal } from '../../src/cli/base/user-file.ts'

test('a folder above the limit of files is refused before any of them is read', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-files-'))
  for (const name of ['a', 'b']) {
    writeFileSync(join(folder.path, name), '')
    truncateSync(join(folder.path, name), maxFilesBytes / 2)
  }
  assert.deepEqual(listLocal(folder.path), ['a', 'b'])
  writeFileSync(join(folder.path, 'c'), 'x')
  assert.throws(() => listLocal(folder.path), /its files together are larger than/)
})
