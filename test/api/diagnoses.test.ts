import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withDiagnoses } from '#api/diagnoses.ts'

test('a result gets the released sentences, and keeps their parts', () => {
  const trouble = { detail: 'nft failed; it is missing', remedy: 'install it' }
  const warnings = [{ detail: 'a key is gone', remedy: '' }]
  const result = withDiagnoses(withDiagnoses({ name: 'n' }, { trouble }), {
    warnings,
    behind: [],
    warning: null
  })
  assert.deepEqual(result, {
    name: 'n',
    trouble: 'nft failed; it is missing; install it',
    warnings: ['a key is gone'],
    diagnoses: { trouble, warnings }
  })
})

test('a result without problems gets no field', () => {
  assert.deepEqual(withDiagnoses({ name: 'n' }, { trouble: null, failures: [] }), { name: 'n' })
})
