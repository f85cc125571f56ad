import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sentenceOf } from '#core/base/diagnosis.ts'
import { describeMissingPaths, missingPaths } from '#core/run/paths.ts'

const path = (a: string, b: string, kind: string): { hosts: [string, string]; path: string } => ({
  hosts: [a, b],
  path: kind
})

test('hosts without a path are named, unless one of them does not answer', () => {
  const paths = [
    path('home', 'cafe', 'none'),
    path('home', 'office', 'direct'),
    path('cafe', 'office', 'relayed'),
    path('home', 'lost', 'none')
  ]
  assert.deepEqual(missingPaths(paths, ['lost']), [paths[0]])
  assert.equal(describeMissingPaths([]), null)
  assert.match(
    sentenceOf(describeMissingPaths(missingPaths(paths, ['lost']))!),
    /^no frames pass between home and cafe; open UDP/
  )
  assert.match(
    describeMissingPaths(missingPaths(paths, []))!.detail,
    /home and cafe, and between 1 other pairs/
  )
})
