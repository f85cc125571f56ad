import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { test } from 'node:test'

const root = resolve(import.meta.dirname, '../..')
const rules = {
  'violin/no-literal-spread': 'error',
  'violin/no-long-shell': 'error',
  'violin/one-declaration': 'error'
}

/** Returns the statements that the rules reject. */
function rejected(statements: readonly string[]): string[] {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-lint-'))
  const settings = {
    jsPlugins: [join(root, 'tools/lint-rules.ts')],
    categories: { correctness: 'off' },
    rules
  }
  writeFileSync(join(folder.path, '.oxlintrc.json'), JSON.stringify(settings))
  for (const [index, statement] of statements.entries())
    writeFileSync(join(folder.path, `${index}.tsx`), statement)
  const linter = [join(root, 'node_modules/oxlint/bin/oxlint'), '--format', 'unix']
  const { stdout } = spawnSync(process.execPath, linter, { cwd: folder.path, encoding: 'utf8' })
  const numbers = Array.from(stdout.matchAll(/^(\d+)\.tsx:.*violin/gm), ([, number]) => Number(number))
  return statements.filter((_, index) => numbers.includes(index))
}

test('the linter rejects spreads of literals and pairs of declarations, and nothing like them', () => {
  const evasive = [
    'f({ ...{ a, b }, c })',
    'f([...[a, b], c])',
    'f([...([a, b] as const)])',
    'f(<A {...{ a, b }} />)',
    'const [a, b] = [f(), g()]',
    'let [a, b] = [1, 2] as [A, B]',
    'let a = 1, b = 2'
  ]
  const ordinary = [
    'f({ ...(c ? { a } : {}), ...(c && { b }) })',
    'f({ ...({ a } satisfies A) })',
    'f([...[a, b].map(g)])',
    'const [a, b] = [...set]',
    'const [a, b] = [1, 2].map(f)',
    'for (let a = 0, b = 1; a < b; a++) f()',
    '[a, b] = [b, a]'
  ]
  assert.deepEqual(rejected([...evasive, ...ordinary]), evasive)
})

test('the linter rejects a long shell program in a string or an array, but no short one and no prose', () => {
  const loop = (length: number): string[] => ['for a; do', ...Array<string>(length - 2).fill('rm $a'), 'done']
  const asString = (lines: string[]): string => `f(\`${lines.join('\n')}\`)`
  const asArray = (lines: string[]): string => `f(${JSON.stringify(lines)})`
  const prose = Array<string>(30).fill('This is done.')
  const long = [asString(loop(21)), asArray(loop(21))]
  const others = [loop(20), prose].flatMap((lines) => [asString(lines), asArray(lines)])
  assert.deepEqual(rejected([...long, ...others]), long)
})
