import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { needs } from '../support/abilities.ts'
import { findOfflineLauncher } from './isolation.ts'
import { type Result, runJob, type RunOptions } from './run-job.ts'

const folder = mkdtempSync(join(tmpdir(), 'violin-tests-'))
after(() => rmSync(folder, { recursive: true }))
const log = join(folder, 'log')

/** Runs a test file with this text. */
function resultOf(text: string, options: Partial<RunOptions> = {}): Promise<Result> {
  const path = join(folder, 'some.test.mjs')
  writeFileSync(path, `import { test } from 'node:test'\n${text}\n`)
  return runJob(
    { kind: 'file', name: 'some', group: 'quick', isAlone: false, path },
    { log, launcher: [], ...options }
  )
}

test('counts passed, failed and skipped tests, and keeps the output', async () => {
  const result = await resultOf(`test('a', () => {})
    test('b', () => { throw new Error('broken thing') })
    test('c', { skip: 'no reason' }, () => {})`)
  assert.deepEqual(result, { passed: 1, failed: 1, failure: 'b: broken thing', skipped: ['no reason'] })
  assert.match(readFileSync(log, 'utf8'), /broken thing/)
})

test('a file whose process hangs after its last test is killed and reported as failed', async () => {
  const hang = "process.on('exit', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))"
  const result = await resultOf(`test('passes', () => undefined)\n${hang}`, { exitMs: 100 })
  assert.deepEqual(result, { passed: 1, failed: 1, skipped: [] })
})

test('a file fails if it throws while it loads, or exits before its last test', async () => {
  for (const text of ['throw new Error()', "test('a', () => process.exit(0))\ntest('b', () => {})"])
    assert.ok((await resultOf(text)).failed > 0, text)
})

test('a file fails if its later tests would come after the end of the first ones', async () => {
  const text =
    "test('a', () => {})\nawait new Promise((done) => setTimeout(done, 60_000))\ntest('b', () => {})"
  assert.equal((await resultOf(text)).failed, 1)
  assert.match(readFileSync(log, 'utf8'), /move each `await` above the first test/)
})

test('more results than a pipe holds are all reported, also where the file leaves a timer', async () => {
  const many = "for (let i = 0; i < 500; i++) test(`${i} ${'x'.repeat(1000)}`, () => undefined)"
  assert.equal((await resultOf(`${many}\nsetInterval(() => undefined, 1000)`)).passed, 500)
})

test('a file that lacks an ability is skipped, with the remedy', async () => {
  const result =
    await resultOf(`import { fileNeeds, program } from '${import.meta.resolve('../support/abilities.ts')}'
    await fileNeeds(program('no-such-program', 'its-package'))
    throw new Error('the file has continued')`)
  const skipped = ['needs no-such-program (install the package its-package)']
  assert.deepEqual(result, { passed: 0, failed: 0, skipped })
})

test('a program fails by its exit status', async () => {
  const run = (command: string): Promise<Result> =>
    runJob({ kind: 'program', name: 'some', group: 'other', isAlone: false, command }, { log, launcher: [] })
  assert.deepEqual([(await run('true')).failed, (await run('false')).failed], [0, 1])
})

test('an offline file has a loopback interface of its own, and no other', needs('namespaces'), async () => {
  const print = `import { networkInterfaces } from 'node:os'
    import { readlinkSync } from 'node:fs'
    const isNew = readlinkSync('/proc/self/ns/net') !== process.env.OUTER
    test('a', () => console.log('sees', Object.keys(networkInterfaces()).join(), isNew, process.getuid()))`
  const env = { OUTER: readlinkSync('/proc/self/ns/net') }
  await resultOf(print, { launcher: findOfflineLauncher(), env })
  assert.match(readFileSync(log, 'utf8'), new RegExp(`^sees lo true ${process.getuid?.()}$`, 'm'))
})
