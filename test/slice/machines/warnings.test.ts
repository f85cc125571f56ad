import assert from 'node:assert/strict'
import { test } from 'node:test'
import { maxWarnings } from '#core/spec/limits.ts'
import { warningsFrom } from '#slice/machines/contract.ts'

test('warnings beyond the limit are counted', () => {
  assert.equal(warningsFrom('failed\n'.repeat(maxWarnings)).at(-1), 'failed')
  const warnings = warningsFrom('failed\n'.repeat(maxWarnings + 4))
  assert.equal(warnings.length, maxWarnings)
  assert.match(warnings.at(-1) ?? '', /^and 5 more warnings/)
})
