import assert from 'node:assert/strict'
import { test } from 'node:test'
import { issueRenewedChain } from '#core/admission/chain.ts'
import { KnownJoins } from '#daemon/membership/known-joins.ts'
import type { SignedRecord } from '#core/records/record.ts'
import type { Store } from '#store/contract.ts'
import {
  after,
  crypto,
  founder,
  hostFrom,
  invite,
  join,
  start,
  type TestHost,
  witnessOf,
  yearMs
} from '../../core/admission/keys.ts'
import { hostRecord, revocation, setOf } from '../../core/records/records.ts'

const admin = founder()
const { token } = invite(admin, 'shared', { slots: 3, role: 'admin' })
const [witness, other] = ['witness', 'other'].map((label) => join(token, label, witnessOf(admin))) as [
  TestHost,
  TestHost
]
const joined = join(token, 'newcomer', witnessOf(witness))

function renewedBy(by: TestHost): TestHost {
  const wish = { role: joined.chain.role, notAfter: after(yearMs) }
  return hostFrom('newcomer', issueRenewedChain(by.chain, by.signer, joined.chain, wish, crypto))
}

function memoryStore(): Store {
  const values = new Map<string, Uint8Array>()
  return {
    get: (section, key) => values.get(`${section}/${key}`) ?? null,
    entries: (section) =>
      Array.from(values, ([path, value]) => ({ key: path.slice(section.length + 1), value })),
    write(changes) {
      for (const { section, key, value } of changes)
        if (value === null) values.delete(`${section}/${key}`)
        else values.set(`${section}/${key}`, value)
      return Promise.resolve()
    },
    close: () => Promise.resolve()
  }
}

test('finds the hosts that a revoked host admitted, as long as this admin renewed them last', async () => {
  const store = memoryStore()
  const self = admin.signer.publicKey
  await new KnownJoins(store, setOf([]), self).add([joined.chain])
  const found = (present: TestHost, ...more: SignedRecord[]): number => {
    const set = setOf([hostRecord(admin), hostRecord(present), ...more])
    return new KnownJoins(store, set, self).revokedJoins(set, start).length
  }
  const cut = revocation(witness.chain, admin)
  assert.equal(found(renewedBy(admin)), 0)
  assert.equal(found(renewedBy(admin), cut), 1)
  assert.equal(found(renewedBy(other), cut), 0)
  const late = setOf([hostRecord(admin), hostRecord(renewedBy(admin)), cut])
  assert.deepEqual(new KnownJoins(store, late, self).revokedJoins(late, after(yearMs)), [])
  assert.equal(found(renewedBy(admin), cut, revocation(renewedBy(admin).chain, admin)), 0)
})
