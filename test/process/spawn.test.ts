import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { run, runSync, spawn } from '#process/spawn.ts'
import { check, close, libc } from '#syscalls/libc.ts'
import { needs } from '../support/abilities.ts'

const withBusybox = needs('the guest system')

const openCall = libc.func('int open(const char *path, int flags)')
const duplicateCall = libc.func('int dup2(int from, int to)')

/** Opens descriptors without close-on-exec, as native code may: one with a low number, one with a high one. */
function openInheritableFds(context: TestContext): void {
  const low = check(openCall('/dev/null', 0) as number, 'open')
  const high = check(duplicateCall(low, 700) as number, 'dup2')
  context.after(() => [low, high].forEach(close))
}

const list = ['-c', 'ls /proc/$$/fd; exit 3'] as const
const standard = ['0', '1', '2']

test('a child process inherits only the descriptors of its stdio', withBusybox, async (context) => {
  openInheritableFds(context)
  const child = spawn('/bin/sh', list, { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = new Promise((resolve) => child.once('exit', resolve))
  assert.deepEqual((await text(child.stdout)).trim().split('\n'), standard)
  assert.equal(await ended, 3)
  const more = spawn('/bin/sh', list, { stdio: ['ignore', 'pipe', 'inherit', 'pipe', 'pipe'] })
  assert.deepEqual((await text(more.stdout as NonNullable<typeof more.stdout>)).trim().split('\n'), [
    ...standard,
    '3',
    '4'
  ])
})

test('`run` and `runSync` pass no other descriptors either', withBusybox, async (context) => {
  openInheritableFds(context)
  const script = ['-c', 'ls /proc/$$/fd; true'] as const
  assert.deepEqual((await run('/bin/sh', script)).trim().split('\n'), standard)
  assert.deepEqual(runSync('/bin/sh', script).trim().split('\n'), standard)
})

test("`run` uses a fixed environment instead of the user's", async (context) => {
  const before = process.env['PATH']
  process.env['PATH'] = `/tmp/shims:${before}`
  context.after(() => (process.env['PATH'] = before))
  const environment = (await run('/usr/bin/env', [])).trim().split('\n').toSorted()
  assert.deepEqual(environment, [
    'LANG=C.UTF-8',
    'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
  ])
})

test('reports a missing program, and rejects a relative name', async () => {
  await assert.rejects(run('/no/such/program', []), { code: 'ENOENT' })
  await assert.rejects(run('sh', []), TypeError)
})

const scorePath = '/proc/self/oom_score_adj'

/** Returns whether this process can lower its OOM score, which containers often forbid. */
function canLowerOomScore(): boolean {
  const before = readFileSync(scorePath, 'utf8')
  try {
    writeFileSync(scorePath, '-200')
    writeFileSync(scorePath, before)
    return true
  } catch {
    return false
  }
}

const needsRight = canLowerOomScore() ? withBusybox : { skip: 'this process cannot lower its OOM score' }

test('a child process inherits a raised OOM score, but no protection', needsRight, async (context) => {
  const before = readFileSync(scorePath, 'utf8')
  context.after(() => writeFileSync(scorePath, before))
  writeFileSync(scorePath, '-200')
  assert.equal(await run('/bin/cat', [scorePath]), '0\n')
  writeFileSync(scorePath, '300')
  assert.equal(await run('/bin/cat', [scorePath]), '300\n')
})
