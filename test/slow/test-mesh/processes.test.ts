/** Only lists processes: a wrong selection must not end any. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { processesIn } from '#test-mesh/processes.ts'
import { busyboxPath } from '#process/guest-system.ts'

test("a user's mount in the folder of a host does not make a process part of that host", async (context) => {
  const lab = mkdtempSync(join(tmpdir(), 'violin-scope-'))
  const below = join(lab, 'h1/disk')
  const outside = join(lab, 'outside')
  for (const folder of [below, outside]) mkdirSync(folder, { recursive: true })
  context.after(() => rmSync(lab, { recursive: true }))
  const selected = () =>
    processesIn({ kind: 'namespace', namespacePath: '/none', mounted: `/${basename(lab)}/h1/` })
  const start = async (program: string, ...args: string[]) => {
    const child = spawn(program, args)
    context.after(() => void child.stdin.end())
    await once(child.stdout, 'data')
  }
  const wait = 'echo up; read line'
  const mounts = `mount --bind ${below} ${outside} && mount -t tmpfs none ${below} && ${wait}`
  await start('unshare', '--mount', 'sh', '-c', mounts)
  assert.deepEqual(selected(), [])
  await start('bwrap', '--ro-bind', busyboxPath, '/sh', '--bind', below, '/slice', '/sh', '-c', wait)
  assert.equal(selected().length, 1)
})
