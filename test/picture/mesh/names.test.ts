import assert from 'node:assert/strict'
import { test } from 'node:test'
import { splitName } from '#picture/mesh/names.ts'

test('the kept end of a name tells it from all others', () => {
  const names = Array.from({ length: 50 }, (_, number) => `ip-172-31-${number}-10`)
  assert.deepEqual(splitName('ip-172-31-12-10', names), ['ip-172-31-', '12-10'])
  assert.equal(new Set(names.map((name) => splitName(name, names)[1])).size, names.length)
})

test('names that differ only near their start keep a short end', () => {
  const names = ['east-networking-laboratory', 'west-networking-laboratory', 'h1']
  assert.deepEqual(splitName('east-networking-laboratory', names), ['east-networking-laborat', 'ory'])
  assert.deepEqual(splitName('h1', names), ['', 'h1'])
})
