/** Programs for the previous release can read the output of this one: additions are allowed, removals and changes are not. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { meshOf } from '../../support/world.ts'
import { breaks, playCommands, shapeOf } from './command-line.ts'
import { readReleased } from './interfaces.ts'

test('--json prints every field of the previous release with its type', async () => {
  await using lab = await meshOf('h1', 'h2')
  const today = await playCommands(lab.host('h1'), lab.host('h2'))
  assert.deepEqual(breaks({ fields: readReleased().json }, { fields: today }, 'released'), [])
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
