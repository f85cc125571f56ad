import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { test } from 'node:test'
import { labFunctions, toolsFolder } from '#importer/startup/lab-functions.ts'

test('the functions of a lab keep their bytes, because other ones can restart its nodes', () => {
  assert.equal(
    hash('sha256', labFunctions('kathara')),
    '8f29a7d34869289cc5da25398162d13688fd52f14d7b153e5ca376bc84f11d2d'
  )
})

test('the functions install tools in the folder in which scripts look for them', () => {
  assert.ok(labFunctions('kathara').includes(`_f=${toolsFolder}/$1`))
})
