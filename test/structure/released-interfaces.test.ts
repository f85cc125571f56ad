/** Programs for the previous release find all that they call. test/slow/upgrades/commands.test.ts checks the fields of `--json`. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { type Interfaces, interfacesOf, readReleased } from '../slow/upgrades/interfaces.ts'

function promisesOf({ flags, status, routes, exports }: Interfaces): Set<string> {
  return new Set([
    ...Object.entries(flags).flatMap(([command, all]) => [
      command,
      ...all.map((flag) => `${command} ${flag}`)
    ]),
    ...Object.entries(status).map(([code, number]) => `${code} exits with ${number}`),
    ...routes,
    ...exports
  ])
}

const today = promisesOf(await interfacesOf(join(import.meta.dirname, '../..')))

test('every command, flag, exit status, route and export of the previous release exists', () => {
  assert.deepEqual(
    [...promisesOf(readReleased())].filter((one) => !today.has(one)),
    []
  )
})
