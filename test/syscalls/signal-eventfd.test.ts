import assert from 'node:assert/strict'
import { readSync, writeSync } from 'node:fs'
import { test } from 'node:test'
import { signalEventfd } from '#syscalls/eventfd.ts'
import { close, libc } from '#syscalls/libc.ts'

const eventfd = libc.func('int eventfd(uint32_t initial, int flags)')

test('signals an eventfd any number of times, and does not block when its counter is full', (context) => {
  // Without EFD_NONBLOCK, as a hostile process can make it.
  const fd = eventfd(0, 0) as number
  context.after(() => close(fd))
  const counter = new BigUint64Array(1)
  for (let i = 0; i < 10_000; i++) signalEventfd(fd)
  readSync(fd, counter)
  assert.equal(counter[0], 10_000n)
  writeSync(fd, BigUint64Array.of(2n ** 64n - 2n))
  signalEventfd(fd)
  readSync(fd, counter)
  assert.equal(counter[0], 2n ** 64n - 1n)
})
