/** Runs the runner in a checkout that has a single test file. */
import assert from 'node:assert/strict'
import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { needs } from '../support/abilities.ts'

const checkout = mkdtempSync(join(tmpdir(), 'violin-runner-'))
after(() => rmSync(checkout, { recursive: true }))
for (const folder of ['scripts', 'test/core']) mkdirSync(join(checkout, folder), { recursive: true })
// This checkout has nothing to bundle.
writeFileSync(join(checkout, 'scripts/run'), '#!/bin/sh\n', { mode: 0o755 })

function run(text: string, { args = [] as string[], CI = '' } = {}): SpawnSyncReturns<string> {
  writeFileSync(join(checkout, 'test/core/some.test.ts'), `import { test } from 'node:test'\n${text}\n`)
  const main = join(import.meta.dirname, 'main.ts')
  return spawnSync(process.execPath, [main, ...args], {
    cwd: checkout,
    env: { ...process.env, CI },
    encoding: 'utf8'
  })
}

const statusOf = (...args: Parameters<typeof run>): number | null => run(...args).status

test('the exit status is 1 if a test fails, and in CI also if one lacks an ability', () => {
  const lacking = "test('a', { skip: 'needs wings (grow some)' })"
  assert.equal(statusOf("test('a', () => { throw new Error() })"), 1)
  assert.equal(statusOf(lacking), 0)
  assert.equal(statusOf(lacking, { CI: 'true' }), 1)
})

test('a run lists the files that lacked an ability', () => {
  const listed = ["test('a', { skip: 'needs wings (grow some)' })", "test('a')"].map((text) => {
    statusOf(text)
    return readFileSync(join(checkout, '.scratch/tests/incomplete.txt'), 'utf8')
  })
  assert.deepEqual(listed, ['test/core/some.test.ts', ''])
})

test('a path names tests in any spelling, and an unknown one is refused', () => {
  const statuses = ['./test/core/', 'test/cor'].map((path) => statusOf("test('a')", { args: [path] }))
  assert.deepEqual(statuses, [0, 2])
})

test('a test of `npm test` runs in a network namespace of its own', needs('namespaces'), () => {
  const text = `import { readlinkSync } from 'node:fs'
    test('a', (t) => t.assert.notEqual(readlinkSync('/proc/self/ns/net'), '${readlinkSync('/proc/self/ns/net')}'))`
  assert.equal(statusOf(text), 0)
})

test('--coverage counts the lines of code that ran, and a file that no test loads as uncovered', () => {
  const source = `/** Größe ≥ 0. */
export interface Signed {
  readonly value: number
}

export function sign({ value }: Signed): string {
  if (value < 0) {
    return 'negative'
  }
  return 'positive'
}
`
  for (const folder of ['src/loaded', 'src/unused']) {
    mkdirSync(join(checkout, folder), { recursive: true })
    writeFileSync(join(checkout, folder, 'sign.ts'), source)
  }
  const text = "import { sign } from '../../src/loaded/sign.ts'\ntest('a', () => void sign({ value: 1 }))"
  // This run fills the compile cache.
  assert.doesNotMatch(run(text).stdout, /covered/)
  const { stdout } = run(text, { args: ['--coverage'] })
  const report = stdout.slice(stdout.indexOf('covered')).split('\n')
  assert.deepEqual(report.slice(0, 4), [
    'covered  missed   lines  path',
    '   75 %       1       4  src/loaded',
    '    0 %       4       4  src/unused',
    '   37 %       5       8  all'
  ])
  assert.ok(report.every(({ length }) => length <= 80))
})
