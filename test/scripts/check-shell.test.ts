/** Runs scripts/check-shell in a repository of its own, with a stand-in for shellcheck. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { needs, program } from '../support/abilities.ts'

const options = needs(program('git'))
const programs = ['dirname', 'git', 'readlink', 'sed', 'sort', 'tr', 'xargs']

function check(files: Record<string, string>, env: Record<string, string> = {}): SpawnSyncReturns<string> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-shell-'))
  const root = folder.path
  const path = join(root, 'programs')
  mkdirSync(path)
  for (const name of programs) {
    const found = execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' })
    symlinkSync(found.trim(), join(path, name))
  }
  cpSync('scripts/check-shell', join(root, 'scripts/check-shell'))
  for (const [name, text] of Object.entries({ ...files, '.gitignore': 'programs\n' }))
    writeFileSync(join(root, name), text, { mode: 0o755 })
  execFileSync('git', ['init', '--quiet', root])
  return spawnSync(join(root, 'scripts/check-shell'), { env: { ...env, PATH: path }, encoding: 'utf8' })
}

test('shellcheck gets each shell file, and its findings fail the check', options, () => {
  const { stdout, status } = check({
    'programs/shellcheck': '#!/bin/sh\nshift; printf "%s\\n" "$@"; exit 1\n',
    'a b.sh': ':\n',
    'c.bash': ':\n',
    command: '#!/usr/bin/env bash\n',
    functions: '# shellcheck shell=sh\n',
    'guide.md': 'Write:\n#!/bin/sh\n',
    other: '#!/usr/bin/fish\n'
  })
  assert.equal(stdout, 'a b.sh\nc.bash\ncommand\nfunctions\nscripts/check-shell\n')
  assert.notEqual(status, 0)
})

test('without shellcheck the check names its skip, but fails in CI', options, () => {
  const { stdout, status } = check({})
  assert.equal(stdout, 'check: skipped the shell files; install the package shellcheck\n')
  assert.equal(status, 0)
  assert.equal(check({}, { CI: 'true' }).status, 1)
})
