/** The output of programs that run in a jail. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { busyboxPath } from '#process/guest-system.ts'
import { type Jail, runInside } from '#slice/machines/netns/inside.ts'
import { fileNeeds } from '../../../support/abilities.ts'

await fileNeeds('the guest system')

const folder = mkdtempSync(join(tmpdir(), 'violin-inside-'))
after(() => rmSync(folder, { recursive: true }))
symlinkSync(busyboxPath, join(folder, 'sh'))

// An nsenter that skips its arguments, so that programs run on the host.
const nsenter = join(folder, 'nsenter')
writeFileSync(nsenter, '#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done; shift; exec "$@"\n', { mode: 0o755 })
const jail = {
  pid: process.pid,
  tools: folder,
  nsenter,
  entered: new Set(),
  groups: [],
  ended: new Promise<void>(() => undefined)
} as unknown as Jail
const options = { env: { PATH: '/usr/bin:/bin' }, timeoutMs: 60_000 }

/** Blocks the event loop until a condition holds. The test runner cannot time out meanwhile. */
function blockUntil(condition: () => boolean): void {
  const deadline = performance.now() + options.timeoutMs
  while (!condition()) {
    assert.ok(performance.now() < deadline, 'the program did not end')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5)
  }
}

const hasEnded = (pid: number | string | undefined): boolean =>
  readFileSync(`/proc/${pid}/stat`, 'latin1').includes(') Z ')

test('returns the output of a program whose end is reported together with that of another', async () => {
  const script = `cd ${folder}; until [ -e go ]; do sleep 0.01; done; echo last; echo $$ >new; mv new pid`
  const output = runInside(jail, ['/bin/sh', '-c', script], options)
  const other = spawn('/bin/echo', ['first'])
  // One poll returns the output and the signal of `other`. The program writes and ends before that signal is handled.
  other.stdout.once('data', () => {
    writeFileSync(join(folder, 'go'), '')
    const pid = join(folder, 'pid')
    blockUntil(() => existsSync(pid) && hasEnded(readFileSync(pid, 'latin1').trim()))
  })
  blockUntil(() => hasEnded(other.pid))
  await once(other, 'close')
  assert.equal(await output, 'last\n')
})

test('keeps a warning that many lines follow', async () => {
  const output = await runInside(jail, ['/bin/sh', '-c', 'echo violin: first; seq 5000'], options)
  assert.ok(output.startsWith('violin: first\n1\n') && output.endsWith('\n5000\n'))
})
