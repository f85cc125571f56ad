import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Check } from '#api/results.ts'
import { summarize } from '#cli/host/checks.ts'

const passed: Check = { name: 'disk', ok: true, detail: '', remedy: '' }
const rootKey: Check = { ...passed, name: 'root key', limited: true, forMeshes: true, remedy: 'move it' }
const names = (checks: Check[], hosts: number): string[] => summarize(checks, hosts).map(({ name }) => name)

test('doctor prints what needs action, and one line for the rest', () => {
  const checks: Check[] = [
    passed,
    { ...passed, limited: true },
    { ...passed, name: 'limits', limited: true, remedy: 'raise them' },
    { ...passed, name: 'ip', ok: false }
  ]
  assert.deepEqual(names(checks, 1), ['limits', 'ip', '2 checks need no action, 1 with a limitation'])
})

test('doctor names the root key only with a second host, or if it is damaged', () => {
  assert.ok(!names([rootKey], 1).includes('root key'))
  assert.ok(names([rootKey], 2).includes('root key'))
  assert.ok(names([{ ...rootKey, ok: false }], 1).includes('root key'))
})
