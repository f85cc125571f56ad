/** Runs the scripts of a clone that is not set up, and of an installed package. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { needs, program } from '../support/abilities.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

function copy(t: TestContext, paths: readonly string[]): string {
  const folder = scratchFolder(t)
  for (const path of paths) cpSync(path, join(folder, path), { recursive: true })
  return folder
}

test('the command of a fresh clone names the set-up', (t) => {
  const { status, stderr } = spawnSync(join(copy(t, ['bin', 'scripts', 'package.json']), 'bin/violin'))
  assert.equal(status, 1)
  assert.match(stderr.toString(), /^violin: .*`npm run setup`.*\n$/)
})

test('`prepare`, which `npm link` runs, succeeds in an installed package', (t) => {
  const { files } = JSON.parse(readFileSync('package.json', 'utf8')) as { files: string[] }
  const scripts = files.filter((path) => path.startsWith('scripts/'))
  assert.equal(spawnSync(join(copy(t, scripts), 'scripts/prepare')).status, 0)
})

test('a checkout by Git for Windows has scripts that run', needs(program('git')), (t) => {
  const folder = copy(t, ['.gitattributes', 'bin', 'scripts', 'package.json'])
  const git = (...args: string[]) => execFileSync('git', args, { cwd: folder, stdio: 'ignore' })
  git('init')
  git('add', '.')
  git('-c', 'core.autocrlf=true', '-c', 'core.symlinks=false', 'checkout-index', '--all', '--prefix=windows/')
  assert.match(String(spawnSync(join(folder, 'windows/bin/violin')).stderr), /^violin: .*`npm run setup`/)
})
