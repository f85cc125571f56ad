import assert from 'node:assert/strict'
import { open } from 'node:fs/promises'
import { test } from 'node:test'
import { tryLock } from '#process/file-lock.ts'

test('the first lock that a program finds taken is no error', async () => {
  await using first = await open(import.meta.filename)
  await using second = await open(import.meta.filename)
  assert.deepEqual([tryLock(first.fd), tryLock(second.fd)], [true, false])
})
