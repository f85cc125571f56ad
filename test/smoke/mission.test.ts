import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { chownSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { forMachines, needs } from '../abilities.ts'
import { offlineLauncher } from '../runner/isolation.ts'

test(
  'hosts join by invite, a member creates a VIOLIN, and its machines outlast the host of their vSwitch',
  needs('namespaces', ...forMachines),
  async (t) => {
    // The scenario runs as an ordinary user, and its end is that of all its processes.
    const user = ['--map-user=1000', '--map-group=1000']
    const [program = '', ...args] = offlineLauncher(user, '--pid', '--kill-child', '--mount-proc')
    // In a user namespace, root cannot read the checkout of another user.
    const { uid, gid } = statSync(import.meta.dirname)
    const isRoot = process.getuid?.() === 0
    const folder = mkdtempSync(join(tmpdir(), 'violin-mission-'))
    t.after(() => {
      // The folders of images are read-only.
      execFileSync('chmod', ['-R', 'u+rwX', folder])
      rmSync(folder, { recursive: true })
    })
    if (isRoot) chownSync(folder, uid, gid)
    const { stdout } = await promisify(execFile)(
      program,
      [...args, process.execPath, join(import.meta.dirname, 'mission.ts'), folder],
      { signal: t.signal, killSignal: 'SIGKILL', ...(isRoot ? { uid, gid } : {}) }
    )
    assert.match(stdout, /^the machines ping each other again$/m)
  }
)
