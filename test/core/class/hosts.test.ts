import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Student } from '#core/class/class.ts'
import { hostWarning, withHostIds } from '#core/class/hosts.ts'

const student = (host: string, hostId?: string | null): Student => ({
  id: host,
  name: host,
  key: host,
  copy: host,
  violin: null,
  host,
  ...(hostId === undefined ? {} : { hostId })
})
const hosts = (names: Record<string, string>) => Object.entries(names).map(([id, name]) => ({ id, name }))
const idsOf = (students: readonly Student[], names: Record<string, string>): unknown[] =>
  withHostIds(students, hosts(names)).map(({ hostId }) => hostId)

test('a name is bound once, and never to a host that the class knows by another name', () => {
  assert.deepEqual(idsOf([student('ada'), student('B'), student('eve')], { A: 'ada', B: 'bob' }), [
    'A',
    'B',
    null
  ])
  assert.deepEqual(idsOf([student('ada', 'A'), student('ada')], { A: 'away', B: 'ada' }), ['A', 'A'])
  assert.deepEqual(idsOf([student('ada', 'A'), student('eve', null)], { A: 'eve' }), ['A', null])
  assert.deepEqual(idsOf([student('ada')], { A: 'ada', B: 'ada' }), [null])
})

test('the teacher is warned of a host that has taken a name, is missing or has left', () => {
  assert.equal(hostWarning(student('ada', 'A'), hosts({ A: 'away' })), null)
  assert.match(hostWarning(student('ada', 'A'), hosts({ B: 'ada' })) ?? '', /has taken the name ada/)
  assert.match(hostWarning(student('ada', null), []) ?? '', /is not a member/)
  assert.match(hostWarning(student('ada', 'A'), []) ?? '', /has left/)
})
