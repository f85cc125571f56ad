import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Holder, soleAdminWarning, soleOwnerWarning } from '#core/admission/sole-host.ts'

const holder = (name: string, change: Partial<Holder> = {}): Holder => ({
  name,
  hasBackup: false,
  isAbsent: false,
  ...change
})
const ada = holder('ada')
const bob = holder('bob')
const warned = (admins: readonly Holder[], members = 3): string | null =>
  soleAdminWarning(admins, members)?.detail.replace(/ can .*/, '') ?? null

test('warns of the only admin until there is a second one or a recovery file', () => {
  assert.equal(warned([ada]), 'only ada')
  assert.deepEqual(
    [warned([ada, bob]), warned([holder('ada', { hasBackup: true })]), warned([ada], 1)],
    [null, null, null]
  )
  assert.match(warned([]) ?? '', /^no admin is known/)
})

test('an admin that has been off for long does not count, and neither does its recovery file', () => {
  const absent = holder('bob', { isAbsent: true, hasBackup: true })
  assert.equal(warned([ada, absent]), 'only ada')
  assert.equal(
    warned([holder('ada', { isAbsent: true }), holder('bob', { isAbsent: true })]),
    'only ada or bob'
  )
})

test('the warning about the only owner names the command that adds another', () => {
  assert.match(
    soleOwnerWarning('home', [ada])?.remedy ?? '',
    /^on ada: .*violin share home --with HOST --role owner$/
  )
  assert.equal(soleOwnerWarning('home', [ada, bob]), null)
})
