/** Compares the reference page of limits with the source code. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

const root = join(import.meta.dirname, '../..')
const units: Readonly<Record<string, number>> = {
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  days: 24 * 3_600_000
}

/** Returns the value of a constant, a field or a shell variable's default that is a product or power of numbers. */
function valueIn(source: string, name: string): number {
  const text =
    new RegExp(`\\b${name}(?:: number)?(?: = |: |:-)([\\d_ *]+)`).exec(source)?.[1] ?? assert.fail(name)
  const value = text
    .replaceAll('_', '')
    .split(/(?<!\*) ?\* ?(?!\*)/)
    .map((part) => part.split('**').map(Number))
    .reduce((product, [base = NaN, power = 1]) => product * base ** power, 1)
  if (/seconds$/i.test(name)) return value * 1_000
  return name.endsWith('MiB') ? value * 2 ** 20 : value
}

test('docs/reference/limits.md gives the value of each limit as in the code that its comment names', () => {
  const rows = readFileSync(join(root, 'docs/reference/limits.md'), 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('| ') && !line.startsWith('| limit ') && !line.startsWith('| ---'))
  assert.ok(rows.length > 30)
  for (const row of rows) {
    const match = /^\| .+ \| ([\d,]+)(?: (\w+))?(?:, or `\w+`)?<!--(.+)#(\w+)--> \|/.exec(row)
    const [, number = '', unit, path = '', name = ''] = match ?? assert.fail(row)
    const documented = Number(number.replaceAll(',', '')) * (unit === undefined ? 1 : (units[unit] ?? NaN))
    assert.equal(documented, valueIn(readFileSync(join(root, path), 'utf8'), name), row)
  }
})
