/**
 * Programs for the command line of earlier releases must work with this one: additions are allowed, removals and
 * changes are not.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { errorCodes } from '#core/base/errors.ts'
import { Lab } from '#lab/lab.ts'
import { buildApp } from '../../src/cli/app.ts'
import { meshOf, nearMs } from '../e2e/world.ts'
import { breaks, type CommandLine, flagsOf, playCommands, shapeOf, type Shapes } from './command-line.ts'
import { buildRelease } from './release.ts'

const released = JSON.parse(
  readFileSync(join(import.meta.dirname, 'released-commands.json'), 'utf8')
) as CommandLine

let played: Shapes | undefined

async function jsonOfToday(): Promise<Shapes> {
  if (played !== undefined) return played
  await using lab = await meshOf('h1', 'h2')
  return (played = await playCommands(lab.host('h1'), lab.host('h2')))
}

test('every command and flag of release 0.1.0 exists', async () => {
  const today = flagsOf(await buildApp(() => 1))
  for (const [command, flags] of Object.entries(released.flags))
    assert.deepEqual(
      flags.filter((flag) => today[command]?.includes(flag) !== true),
      [],
      command
    )
})

test('every error has the exit status of release 0.1.0', () => {
  assert.deepEqual({ ...errorCodes, ...released.status }, errorCodes)
})

test('--json prints every field of release 0.1.0 with its type', async () => {
  assert.deepEqual(breaks({ fields: released.json }, { fields: await jsonOfToday() }, 'violin'), [])
})

test('every command, flag, exit status and --json field of release 0.2.0 exists', async () => {
  using release = buildRelease('0.2.0')
  const load = (path: string) => import(join(release.folder, 'src', path))
  const flags = flagsOf(await buildApp(() => 1))
  for (const [command, former] of Object.entries(flagsOf((await load('cli/app.ts')).buildApp(() => 1))))
    assert.deepEqual(
      former.filter((flag) => flags[command]?.includes(flag) !== true),
      [],
      command
    )
  assert.deepEqual({ ...errorCodes, ...(await load('core/base/errors.ts')).errorCodes }, errorCodes)
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  for (const host of lab.hosts) host.program = release.program
  await lab.foundMesh()
  const json = await playCommands(lab.host('h1'), lab.host('h2'))
  assert.deepEqual(breaks({ fields: json }, { fields: await jsonOfToday() }, 'violin'), [])
})

test('removed fields and changed types break a contract, new fields and empty lists do not', () => {
  const before = shapeOf({
    rows: [
      { name: 'a', port: 1 },
      { name: 'b', port: null }
    ]
  })
  assert.deepEqual(breaks(before, shapeOf({ rows: [{ name: 'a', port: '1' }] }), 'x'), [
    'x.rows[].port is no number'
  ])
  assert.deepEqual(breaks(before, shapeOf({ rows: [{ port: 1 }] }), 'x'), ['x.rows[].name is missing'])
  assert.deepEqual(breaks(before, shapeOf({ rows: [{ name: 'a', port: 1, mac: 'b' }], more: 1 }), 'x'), [])
  assert.deepEqual(breaks(before, shapeOf({ rows: [] }), 'x'), [])
})
