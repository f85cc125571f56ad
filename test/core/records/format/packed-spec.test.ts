/** Records of large VIOLINs list only differences. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { encodeCbor, MalformedDataError } from '#core/base/cbor.ts'
import type { HostId } from '#core/base/ids.ts'
import { hostIdOf, keyFromBytes } from '#core/admission/host-id.ts'
import { packList, unpackList } from '#core/records/format/packed-spec.ts'
import {
  type ViolinDraft,
  type ViolinRecord,
  packedIfLarge,
  signRecord,
  isLargeRecord
} from '#core/records/record.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import type { Spec } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'
import { after, crypto, dayMs, founder, root, start } from '../../admission/keys.ts'
import { foundingOf } from '../records.ts'

const owner = founder()
const author = owner.owner.publicKey
const hosts = Array.from({ length: 5 }, (_, index) =>
  hostIdOf(keyFromBytes(new Uint8Array(32).fill(index + 1)))
)

/** Returns a network of `count` hosts on one vLAN, spread over five hosts. */
function network(count: number): Spec {
  const yaml = `name: large\nlans: { l: { subnet: 10.0.0.0/20 } }\nhosts: { h: { lan: l, count: ${count} } }\n`
  const topology = parseTopology(yaml, { file: 'x', readFile: () => assert.fail() })
  const at = (first: number): { hosts: HostId[]; pinned: boolean; away: boolean; why: string } => ({
    hosts: [0, 1, 2].map((next) => hosts[(first + next) % hosts.length] as HostId),
    pinned: false,
    away: false,
    why: ''
  })
  const entities = new Map(topology.entities.map(({ name }, index) => [name, at(index)]))
  return resolveTopology(topology, { entities, lans: new Map([['l', at(0)]]) }, null)
}

/** Returns the unsigned record of a network. */
function draft(count: number): ViolinDraft {
  return {
    kind: 'violin',
    version: 1,
    issuedAt: start,
    expiresAt: after(dayMs),
    body: { founding: foundingOf(author), spec: network(count), ended: null },
    chain: owner.ownerChain
  }
}

test('a record has space for 1,000 entities', () => {
  const large = packedIfLarge(draft(1_000), author, crypto)
  const record = signRecord(large, root.publicKey, owner.owner, crypto)
  assert.deepEqual((record as ViolinRecord).body, large.body)
})

test('a record that fits is not packed, because older hosts read it', () => {
  let largestPlain = 200
  let smallestPacked = 400
  while (smallestPacked - largestPlain > 1) {
    const middle = Math.floor((largestPlain + smallestPacked) / 2)
    if (packedIfLarge(draft(middle), author, crypto).body.packed === true) smallestPacked = middle
    else largestPlain = middle
  }
  const isLarge = (count: number): boolean =>
    isLargeRecord(signRecord(draft(count), root.publicKey, owner.owner, crypto))
  assert.deepEqual([largestPlain, smallestPacked].map(isLarge), [false, true])
})

test('a packed list is unpacked to the same items, whatever their fields are', async () => {
  const scalar = fc.oneof(fc.integer(), fc.string({ maxLength: 3 }), fc.boolean(), fc.constant(null))
  const value = fc.oneof(
    scalar,
    fc.uint8Array({ maxLength: 3 }),
    fc.array(scalar, { maxLength: 2 }),
    fc.array(fc.array(scalar, { maxLength: 1 }), { maxLength: 2 }),
    fc.array(fc.dictionary(fc.constantFrom('x', 'y'), scalar), { maxLength: 3 })
  )
  const items = fc.array(fc.dictionary(fc.constantFrom('a', 'b', 'c', '__proto__'), value), { maxLength: 6 })
  await fc.assert(
    fc.property(items, (list) => {
      const plain = list.map((item) => ({ ...item }))
      assert.deepEqual(encodeCbor(unpackList(packList(plain), 'list')), encodeCbor(plain))
    }),
    { numRuns: 1_000 }
  )
})

test('a packed list cannot stand for gigabytes, and its first item needs all fields', () => {
  const bomb = [[{ data: new Uint8Array(60_000) }], ...Array.from({ length: 4_000 }, () => ({}))]
  assert.throws(() => unpackList(bomb, 'entities'), MalformedDataError)
  assert.throws(() => unpackList([{ name: 'x' }], 'entities'), MalformedDataError)
})
