import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { closeSync, constants, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { watchForRestore } from '#daemon/trunks/restored-machine.ts'

const fork = 'random: crng reseeded due to virtual machine fork'

test('a new generation id of the virtual machine is noticed once, and only from the kernel', async (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'violin-log-'))
  context.after(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'kmsg')
  execFileSync('/usr/bin/mkfifo', [path])
  const { promise, resolve } = Promise.withResolvers<void>()
  let restores = 0
  using watcher = watchForRestore(() => {
    restores++
    resolve()
  }, path)
  assert.notEqual(watcher, null)
  const log = openSync(path, constants.O_WRONLY)
  context.after(() => closeSync(log))
  // Root can write such a message, too: its priority contains the facility `user`.
  writeSync(log, `13,1,100,-;${fork}\n6,2,100,-;usb 1-1: new device\n SUBSYSTEM=usb\n`)
  await new Promise((next) => setTimeout(next, 250))
  assert.equal(restores, 0)
  writeSync(log, `5,3,200,-;${fork}\n`)
  await promise
  await new Promise((next) => setTimeout(next, 250))
  assert.equal(restores, 1)
})

test('a host whose kernel log is not readable runs without', () => {
  // Containers put /dev/null in its place.
  for (const path of ['/nonexistent/kmsg', '/dev/null'])
    assert.equal(
      watchForRestore(() => undefined, path),
      null
    )
})
