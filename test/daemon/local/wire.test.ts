import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as z from 'zod'
import { decodeJson, encodeJson } from '#daemon/local/wire.ts'

const schema = z.strictObject({ rows: z.array(z.strictObject({ name: z.string() })) })
const decode = (value: unknown): unknown => decodeJson(encodeJson(value), schema, () => 'peer')

test('a message with fields of a newer release is read without them', () => {
  const newer = { rows: [{ name: 'a', colour: 1 }, { name: 'b' }], more: { of: 'it' } }
  assert.deepEqual(decode(newer), { rows: [{ name: 'a' }, { name: 'b' }] })
})

test('a message with a wrong field is refused, whatever else it has', () => {
  for (const wrong of [{ rows: [{ name: 1 }], more: 1 }, { rows: [{}] }, { more: 1 }, [], null])
    assert.throws(() => decode(wrong), /peer sent an invalid message/)
})
