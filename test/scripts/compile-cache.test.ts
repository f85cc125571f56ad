import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { needs } from '../support/abilities.ts'
import { program } from '../cli/violin.ts'

const work = mkdtempSync(join(tmpdir(), 'violin-cache-'))
after(() => rmSync(work, { recursive: true }))
const cache = '.cache/violin/compiled'
const newHome = (): string => mkdtempSync(join(work, 'home-'))

/** Runs a command, and returns whether it has filled the cache. */
function usesCache(home: string): boolean {
  execFileSync(program, ['--version'], { env: { PATH: process.env['PATH'], HOME: home } })
  return globSync(join(home, cache, '*/*')).length > 0
}

test('a command keeps its compiled code in the home', needs('root'), () => {
  assert.ok(usesCache(newHome()))
})

test('a command replaces damaged compiled code', needs('root'), () => {
  const home = newHome()
  usesCache(home)
  const [path = ''] = globSync(join(home, cache, '*/violin-other'))
  const damaged = readFileSync(path).fill(0, 40_000, 60_000)
  writeFileSync(path, damaged)
  usesCache(home)
  assert.ok(!readFileSync(path).equals(damaged))
  const { ino } = statSync(path)
  usesCache(home)
  assert.equal(statSync(path).ino, ino, 'a current cache stays')
})

test('a command works with a missing or read-only home, and creates none', () => {
  const missing = join(work, 'missing')
  for (const home of [missing, '/proc']) assert.ok(!usesCache(home))
  assert.ok(!existsSync(missing))
})

test('the cache is off if others can write to a folder of its path', () => {
  for (const [folder, mode] of [
    ['', 0o770],
    ['.cache', 0o707],
    [cache, 0o1777]
  ] as const) {
    const home = newHome()
    mkdirSync(join(home, cache), { recursive: true, mode: 0o700 })
    chmodSync(join(home, folder), mode)
    assert.ok(!usesCache(home), folder)
  }
})

test('root uses no folder of another user, also behind a link', needs('root'), () => {
  const own = newHome()
  const foreign = newHome()
  chownSync(foreign, 65_534, 65_534)
  assert.ok(!usesCache(foreign))
  assert.deepEqual(readdirSync(foreign), [])
  mkdirSync(join(foreign, cache), { recursive: true, mode: 0o700 })
  symlinkSync(join(foreign, '.cache'), join(own, '.cache'))
  assert.ok(!usesCache(own))
})
