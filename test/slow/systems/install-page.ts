/** Reads the commands of docs/install.md, so that the tests type what a reader types. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Returns the commands of the `console` blocks between a heading and the next one. */
export function commandsUnder(heading: string): string[] {
  const page = readFileSync(join(import.meta.dirname, '../../../docs/install.md'), 'utf8')
  const section = page.split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`)) ?? ''
  const commands = Array.from(section.matchAll(/^\$ ((?:.*\\\n)*.*)/gm), ([, command]) => command as string)
  assert.notEqual(commands.length, 0, `docs/install.md has no commands under "${heading}"`)
  return commands
}
