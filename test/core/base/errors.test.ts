import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { errorData, reasonOf } from '#core/base/errors.ts'

test('reports a full disk with a remedy, and other exceptions as internal errors', () => {
  for (const code of ['ENOSPC', 'EDQUOT']) {
    const thrown = Object.assign(new Error(`${code}: no space left on device, write`), { code })
    assert.equal(errorData(thrown).code, 'disk-full')
    assert.match(errorData(thrown).remedy, /free space/)
  }
  assert.equal(errorData(Object.assign(new Error('EIO: i/o error'), { code: 'EIO' })).code, 'internal')
  assert.equal(errorData('thrown').code, 'internal')
})

test('gives the reason of a failed system call without the names of calls', async () => {
  for (const [path, reason] of [
    ["/nonexistent/o'clock, x", 'no such file or directory'],
    ['/', 'illegal operation on a directory']
  ] as const)
    assert.throws(
      () => readFileSync(path),
      (error) => reasonOf(error) === reason
    )
  const server = createServer()
  const failed = await new Promise((resolve) => server.on('error', resolve).listen(1, '203.0.113.1'))
  assert.equal(reasonOf(failed), 'address not available 203.0.113.1:1')
  assert.equal(reasonOf(new Error('Expected: one, two')), 'Expected: one, two')
})
