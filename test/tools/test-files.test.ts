import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test, type TestContext } from 'node:test'

const runner = fileURLToPath(new URL('../../tools/test-files.ts', import.meta.url))

/** Returns what the runner reports of a test file with this text. */
function resultsOf(t: TestContext, text: string): { file: string; results: [type: string, name: string][] } {
  const folder = mkdtempSync(join(tmpdir(), 'violin-tests-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'some.test.mjs')
  writeFileSync(file, `import { test } from 'node:test'\n${text}\n`)
  const program = join(folder, 'run.mjs')
  writeFileSync(
    program,
    `const { runTestFiles } = await import(${JSON.stringify(runner)})
    const results = []
    const limits = { concurrency: { min: 1, max: 1 }, testMs: 60_000, exitMs: 100 }
    for await (const { type, data } of runTestFiles([${JSON.stringify(file)}], limits))
      if (type === 'test:pass' || type === 'test:fail') results.push([type, data.name])
    console.log(JSON.stringify(results))`
  )
  // A runner inside a test would run nothing.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  const options = { env, encoding: 'utf8', stdio: 'pipe', maxBuffer: 2 ** 24 } as const
  return { file, results: JSON.parse(execFileSync(process.execPath, [program], options)) }
}

test('a file whose process hangs after its last test is killed and reported as failed', (t) => {
  const hang = "process.on('exit', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))"
  const { file, results } = resultsOf(t, `test('passes', () => undefined)\n${hang}`)
  assert.deepEqual(results, [
    ['test:pass', 'passes'],
    ['test:fail', file]
  ])
})

test('more results than a pipe holds are all reported, also where the file leaves a timer', (t) => {
  const many = "for (let i = 0; i < 500; i++) test(`${i} ${'x'.repeat(1000)}`, () => undefined)"
  const { results } = resultsOf(t, `${many}\nsetInterval(() => undefined, 1000)`)
  assert.equal(results.length, 500)
})
