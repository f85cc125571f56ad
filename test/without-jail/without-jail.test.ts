/** Runs each scenario of this folder in namespaces of its own, from an installation that only root can read. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import { forMachines, needs, program } from '../abilities.ts'
import { offlineLauncher } from '../runner/isolation.ts'

const root = resolve(import.meta.dirname, '../..')

function play([launcher = '', ...args]: readonly string[], scenario: string): void {
  const folder = mkdtempSync(join(tmpdir(), 'violin-private-'))
  try {
    execFileSync('cp', ['-r', 'dist', 'guest-system', 'package.json', process.execPath, folder], {
      cwd: root
    })
    execFileSync('chmod', ['-R', 'go-rwx', folder])
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
    const { status, stdout, stderr } = spawnSync(
      launcher,
      [...args, process.execPath, join(import.meta.dirname, scenario)],
      {
        cwd: folder,
        env: { PATH: process.env['PATH'], HOME: folder },
        encoding: 'utf8'
      }
    )
    assert.equal(status, 0, stdout + stderr)
    assert.match(stdout, /pass [1-9]/)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

test(
  'hosts in a plain container run uml machines only as permitted',
  needs('root', 'the guest system', program('script', 'bsdutils')),
  () => {
    play([join(root, 'bin/plain-container')], 'in-container.ts')
  }
)

test(
  'machines get jails as soon as bubblewrap is installed',
  needs('root', 'namespaces', ...forMachines),
  () => {
    play(offlineLauncher([], '--pid', '--kill-child', '--mount-proc'), 'without-bubblewrap.ts')
  }
)
