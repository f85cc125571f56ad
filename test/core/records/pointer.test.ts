import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { HostId, WallTime } from '#core/base/ids.ts'
import {
  type Pointer,
  type PointerBody,
  idPointerKey,
  maxPointerBytes,
  maxPointerHosts,
  namePointerKey,
  verifyPointer,
  verifyPointerAt,
  pointerSupersedes,
  pointerLifeMs,
  signPointer
} from '#core/records/pointer.ts'
import {
  type TestHost,
  after,
  crypto,
  founder,
  hourMs,
  invite,
  join,
  root,
  signerFor,
  start,
  witnessOf
} from '../admission/keys.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { foundingOf, violinId } from './records.ts'

const owner = founder()
const other = founder('other')
const founding = foundingOf(owner.owner.publicKey)
const id = violinId(founding)
const host = owner.chain.host as HostId
const hosts = Array.from({ length: 12 }, (_, i) => hostIdOf(signerFor(`host ${i}`).publicKey))

const body = (change: Partial<PointerBody> = {}): PointerBody => ({
  founding,
  name: 'net',
  hosts: hosts.slice(0, 3),
  version: 3,
  issuedAt: start,
  expiresAt: (start + pointerLifeMs) as WallTime,
  ...change
})

function sealed(change: Partial<PointerBody> = {}, by: TestHost = owner): Uint8Array {
  const bytes = signPointer(body(change), by.ownerChain, by.owner)
  assert.ok(bytes !== null)
  return bytes
}

function opened(change: Partial<PointerBody> = {}): Pointer {
  const pointer = verifyPointer(sealed(change), root.publicKey, crypto)
  assert.ok(pointer !== null)
  return pointer
}

const at = (key: string, bytes: Uint8Array, now = start): Pointer | null =>
  verifyPointerAt(key, bytes, root.publicKey, now, crypto)

test('a pointer leads from the id or the name of a VIOLIN to some of its hosts', () => {
  for (const key of [idPointerKey(id), namePointerKey('net', host)]) {
    const pointer = at(key, sealed())
    assert.deepEqual([pointer?.violin, pointer?.name, pointer?.hosts], [id, 'net', hosts.slice(0, 3)])
  }
  assert.equal(opened({ hosts }).hosts?.length, maxPointerHosts)
  assert.equal(opened({ hosts: null }).hosts, null)
})

test('rejects pointers with a wrong key, a wrong signer, or an invalid time', () => {
  assert.equal(at(namePointerKey('other', host), sealed()), null)
  assert.equal(at(namePointerKey('net', other.chain.host as HostId), sealed()), null)
  assert.equal(at(idPointerKey(violinId(foundingOf(other.owner.publicKey))), sealed()), null)
  assert.equal(at(idPointerKey(id), sealed({}, other)), null)
  assert.notEqual(at(idPointerKey(id), sealed(), after(pointerLifeMs - 1)), null)
  assert.equal(at(idPointerKey(id), sealed(), after(pointerLifeMs)), null)
  assert.equal(at(idPointerKey(id), sealed(), after(-hourMs)), null)
  assert.equal(verifyPointer(sealed({ expiresAt: after(pointerLifeMs + 1) }), root.publicKey, crypto), null)
  assert.equal(verifyPointer(sealed(), signerFor('another mesh').publicKey, crypto), null)
})

test('the longest pointer of an owner far from the root fits into the DHT', () => {
  let far = owner
  for (const label of ['one', 'two', 'three']) {
    const { token } = invite(far, `token ${label}`, { role: 'admin' })
    far = join(token, label, witnessOf(far))
  }
  const whole = { founding: foundingOf(far.owner.publicKey), name: 'n'.repeat(63), hosts }
  assert.ok(sealed(whole, far).length <= maxPointerBytes / 2)
})

test('rejects a pointer with any bit flipped, and arbitrary bytes', async () => {
  const bytes = sealed()
  for (let index = 0; index < bytes.length; index++) {
    const altered = Uint8Array.from(bytes)
    altered[index] = (altered[index] as number) ^ (1 << (index % 8))
    assert.equal(verifyPointer(altered, root.publicKey, crypto), null, `byte ${index}`)
  }
  const none = (any: Uint8Array): boolean => verifyPointer(any, root.publicKey, crypto) === null
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 400, size: 'max' }), none))
  assert.ok(none(new Uint8Array(maxPointerBytes + 1)))
})

test('a pointer supersedes lower versions, an end all versions, and a new VIOLIN a former one', () => {
  const beats = (a: Partial<PointerBody>, b: Partial<PointerBody>): boolean =>
    pointerSupersedes(opened(a), opened(b))
  assert.ok(beats({ hosts: null, version: 1 }, { version: 9 }))
  assert.ok(!beats({ version: 9 }, { hosts: null, version: 1 }))
  assert.ok(beats({ version: 4 }, { version: 3, issuedAt: after(hourMs) }))
  assert.ok(beats({ issuedAt: after(1) }, {}))
  const anew = {
    founding: { ...founding, nonce: new Uint8Array(16).fill(9) },
    version: 1,
    issuedAt: after(hourMs)
  }
  assert.ok(beats(anew, { hosts: null }))
  assert.ok(!beats({ hosts: null }, anew))
})
