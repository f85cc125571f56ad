/** Runs a scenario of this folder in namespaces of its own, from an installation that only its user can read. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '../../..')
export const plainContainer: readonly string[] = [join(root, 'scripts/plain-container')]

/** `prepare` gets the scenario's working folder. */
export function play(
  [launcher = '', ...args]: readonly string[],
  scenario: string,
  prepare?: (folder: string) => void
): void {
  const folder = mkdtempSync(join(tmpdir(), 'violin-private-'))
  try {
    execFileSync('cp', ['-r', 'dist', 'guest-system', 'package.json', process.execPath, folder], {
      cwd: root
    })
    execFileSync('chmod', ['-R', 'go-rwx', folder])
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
    prepare?.(folder)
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
