import assert from 'node:assert/strict'
import { test } from 'node:test'
import { endDay, never } from '#core/admission/never.ts'

test('only the last date of a link means no end', () => {
  assert.equal(endDay(new Date(never).toISOString()), null)
  assert.equal(endDay(new Date(never - 1).toISOString()), '2106-02-07')
})
