/** Commands that messages advise must work as they are written. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { buildApp } from '#cli/app.ts'

const { root } = await buildApp(() => 1)
const globalFlags = ['dir', 'debug', 'help']

/** Returns the words of each command in the texts of a source file. A value from the code becomes `X`. */
function commandsIn(source: string): string[][] {
  const code = source.replaceAll(/^\s*(\/\/|\/?\*).*/gm, '').replaceAll(/\$\{[^{}]*\}/g, 'X')
  return Array.from(code.matchAll(/(?:[`']|: |sudo |&& )violin ([a-z][^`';,()&|\\\n]*)/g), ([, line = '']) =>
    (line.split(/ -- | or | and /)[0] as string).trim().split(' ')
  )
}

function mistakesIn(words: readonly string[], target = root): string[] {
  if ('getAllEntries' in target) {
    const [word = 'X', ...rest] = words
    const next = target.getRoutingTargetForInput(word)
    if (next !== undefined) return mistakesIn(rest, next)
    // Other texts begin with `violin`, too, such as the labels of signatures.
    const standard = target.getDefaultCommand()
    return standard === undefined ? [] : mistakesIn(words, standard)
  }
  const flags: Record<string, { kind: string; optional?: boolean; default?: unknown }> =
    target.parameters.flags ?? {}
  const given = words
    .flatMap((word) => /^--([a-z][a-z0-9-]*)/.exec(word)?.[1] ?? [])
    .map((name) => name.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase()))
  const isKnown = (name: string): boolean =>
    globalFlags.includes(name) ||
    name in flags ||
    name.replace(/^no(.)/, (_, first: string) => first.toLowerCase()) in flags
  const required = Object.entries(flags).flatMap(([name, flag]) =>
    flag.kind === 'boolean' || flag.optional === true || flag.default !== undefined ? [] : name
  )
  // A command without arguments is only named.
  const missing = words.length === 0 ? [] : required.filter((name) => !given.includes(name))
  return [
    ...given.filter((name) => !isKnown(name)).map((name) => `no flag ${name}`),
    ...missing.map((name) => `needs --${name}`)
  ]
}

test('each command in a message has only existing flags, and all that it needs', () => {
  const files = globSync(join(import.meta.dirname, '../../src/**/*.{ts,tsx}'))
  const commands = files.flatMap((file) => commandsIn(readFileSync(file, 'utf8')))
  assert.ok(commands.length > 300, `only ${commands.length} commands were found`)
  assert.deepEqual(
    commands.flatMap((words) => mistakesIn(words).map((mistake) => `violin ${words.join(' ')}: ${mistake}`)),
    []
  )
})

test('messages advise `up` and `down`, not their twins', () => {
  for (const file of globSync(join(import.meta.dirname, '../../src/**/*.{ts,tsx}')))
    assert.doesNotMatch(readFileSync(file, 'utf8'), /violin (?:apply|delete)\b/, file)
})
