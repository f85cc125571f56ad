import assert from 'node:assert/strict'
import { test } from 'node:test'
import { grantedMirrors, isGranted, nextGrant, noGrant } from '#core/files/bind-grants.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { crypto } from '#daemon/local/crypto.ts'
import { id } from '../topologies.ts'

function machine(name: string, mirror: string, isReadOnly = false): SpecEntity {
  const volumes = [{ path: '/app', name: 'app', mirror }]
  const container = isReadOnly ? { readOnly: ['/app'] } : {}
  return { name, hosts: [id('B')], image: { hash: null }, volumes, container } as unknown as SpecEntity
}

const host = id('A')
const reader = machine('web', '/project', true)
const grant = nextGrant(noGrant, { host, entities: [reader], formerEntities: [] }, true, crypto)
const mirrorsOf = (...entities: SpecEntity[]) =>
  grantedMirrors(entities, (one) => isGranted(grant, one, crypto))

test('a record gets no mirror with another folder, with writes, or with a further machine', () => {
  assert.deepEqual(mirrorsOf(reader), ['app'])
  assert.deepEqual(mirrorsOf(machine('web', '/home', true)), [])
  assert.deepEqual(mirrorsOf(machine('web', '/project')), [])
  assert.deepEqual(mirrorsOf(reader, machine('spy', '/project', true)), [])
})

test("an edit adds no mirror, and leaves that of another owner's computer without a grant", () => {
  const edit = (formerEntities: SpecEntity[]) =>
    nextGrant(noGrant, { host, entities: [reader], formerEntities }, false, crypto)
  assert.throws(() => edit([]), /only `violin up` of a lab or a Compose file/)
  assert.deepEqual(edit([reader]), noGrant)
})
