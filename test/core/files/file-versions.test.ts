import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fromShortVersion, isSameContent, mergedMode } from '#core/files/file-versions.ts'

test('a mode follows the side that has changed it, and a conflict opens nothing that a side has closed', () => {
  for (const [last, ours, theirs, merged] of [
    ['a-644', 'a-600', 'b-644', '600'],
    ['a-600', 'b-600', 'a-666', '666'],
    ['a-644', 'a-600', 'a-666', '600'],
    ['folder-755', 'folder-775', 'folder-700', '700'],
    ['folder-755', 'folder-775', 'folder-757', '777'],
    [undefined, 'folder-700', 'folder-777', '700'],
    ['folder-755', 'a-644', 'b-640', '640'],
    ['a-644', 'a-link', 'a-644', undefined],
    ['a-644', 'folder-755', 'a-644', undefined],
    ['a-644', undefined, 'a-600', undefined]
  ])
    assert.equal(mergedMode(last, ours, theirs)?.toString(8), merged, `${last} ${ours} ${theirs}`)
})

test('a link differs from a file with its target as text, and a missing entry from a skipped one', () => {
  assert.ok(isSameContent('a-644', 'a-755') && isSameContent(undefined, undefined))
  assert.ok(!isSameContent('a-644', 'a-link') && !isSameContent(null, undefined))
})

test('a short version gets the usual mode', () => {
  const hash = 'ab'.repeat(32)
  const content = hash.slice(0, 32)
  assert.deepEqual([hash, `${hash}x`, 'folder', 'image12', 'folder-700'].map(fromShortVersion), [
    `${content}-644`,
    `${content}-755`,
    'folder-755',
    'image12',
    'folder-700'
  ])
})
