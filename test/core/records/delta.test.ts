import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { hostIdOf, keyFromBytes } from '#core/admission/host-id.ts'
import { decodeCbor, encodeCbor } from '#core/base/cbor.ts'
import { ascii, hex } from '#core/base/derive.ts'
import type { HostId } from '#core/base/ids.ts'
import { withEntities, withoutEntity } from '#core/layout/doors.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { withLink } from '#core/layout/edits.ts'
import { gossipMessageOf, type GossipMessage, recordInGossip } from '#core/records/delta.ts'
import { applyPatch, createPatch, readPatch } from '#core/records/format/patch.ts'
import { maxDeltaSteps } from '#core/records/history.ts'
import { chooseSyncPartner, directRecipients, holderNeighbours, wantsRecord } from '#core/records/holders.ts'
import {
  isLargeRecord,
  maxLargeRecordBytes,
  packedIfLarge,
  signRecord,
  type ViolinRecord
} from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import { answerSync, applySync, maxSyncBytes, syncRequest } from '#core/records/sync.ts'
import type { Spec } from '#core/spec/spec.ts'
import { crypto, founder, root, start } from '../admission/keys.ts'
import { accessToScopes } from './access.ts'
import { contents, emptySet, foundingOf, runsRecord, violinId, violinRecord } from './records.ts'

const owner = founder()
const founding = foundingOf(owner.owner.publicKey)
const id = violinId(founding)
const access = accessToScopes(['mesh', id])
const empty: Spec = {
  name: 'all',
  admit: 'members',
  lans: [{ name: 'lan', subnet: '10.0.0.0/16', hosts: [] }],
  entities: []
}
const hostOf = (n: number): HostId => hostIdOf(keyFromBytes(crypto.sha256(ascii(`host ${n}`))))

function networkOf(members: number): Spec {
  const member = (_: unknown, n: number) =>
    attachedEntity(empty, {
      name: `m${n}`,
      host: hostOf(n),
      by: hostOf(n),
      lan: 'lan',
      ip: `10.0.${1 + (n >> 8)}.${n & 255}`
    })
  return withEntities(empty, Array.from({ length: members }, member))
}

function signed(spec: Spec, version: number): ViolinRecord {
  const { issuedAt, expiresAt, chain } = violinRecord(owner, founding, empty)
  const draft = {
    kind: 'violin',
    version,
    issuedAt,
    expiresAt,
    chain,
    body: { founding, spec, ended: null }
  } as const
  return signRecord(
    packedIfLarge(draft, owner.owner.publicKey, crypto),
    root.publicKey,
    owner.owner,
    crypto
  ) as ViolinRecord
}

function setWith(...records: readonly Parameters<RecordSet['merge']>[0][]): RecordSet {
  const set = emptySet()
  for (const record of records) assert.equal(set.merge(record, start).verdict, 'accepted')
  return set
}

/** Synchronises two sets, which must be equal afterwards; returns the bytes of all messages. */
function bytesToSync(asking: RecordSet, answering: RecordSet): number {
  let bytes = 0
  for (let request: Uint8Array | null = syncRequest(asking, [id], start); request !== null;) {
    const { answer } = answerSync(answering, request, start, access)
    bytes += request.length + answer.length
    request = applySync(asking, answer, start, access).next
  }
  assert.deepEqual(contents(asking), contents(answering))
  return bytes
}

const cut = (spec: Spec, n: number): Spec => withLink(spec, { entity: `m${n}`, nic: 'eth0', down: true })
const spec = networkOf(2_000)
const first = signed(spec, 1)
const second = signed(cut(spec, 900), 2)
const gossiped = gossipMessageOf(setWith(first, second), second) as GossipMessage

test('a patch rebuilds any bytes from any base', async () => {
  const pieces = fc.array(fc.uint8Array({ maxLength: 80, max: 3, size: 'max' }), { minLength: 1 })
  await fc.assert(
    fc.property(pieces, fc.array(fc.nat()), fc.uint8Array({ minLength: 1 }), (parts, order, added) => {
      const base = Uint8Array.from(parts.flatMap((part) => [...part]))
      const target = Uint8Array.from([
        ...order.flatMap((n) => [...(parts[n % parts.length] ?? [])]),
        ...added
      ])
      const patch = readPatch(decodeCbor(encodeCbor(createPatch(base, target)), 2 ** 20), 2 ** 20)
      assert.deepEqual(applyPatch(base, patch), target)
    })
  )
})

test('a record above the limits of older hosts is large, needs their upgrade, and has the same spec for its reader', () => {
  assert.ok(isLargeRecord(first))
  assert.deepEqual((setWith(first.bytes).entries(id)[0] as ViolinRecord).body.spec, spec)
  const lans = Array.from({ length: 1_025 }, (_, n) => ({ name: `l${n}`, hosts: [] }))
  assert.ok(isLargeRecord(signed({ ...empty, lans }, 1)))
  assert.ok(!isLargeRecord(signed({ ...empty, lans: lans.slice(1) }, 1)))
})

test('a join, a leave and a changed link among 2,000 members each send less than 1 KiB, whichever host asks', () => {
  for (const next of [second, signed(networkOf(2_001), 2), signed(withoutEntity(spec, 'm700'), 2)]) {
    assert.ok(bytesToSync(setWith(first), setWith(first, next)) < 1_024)
    assert.ok(bytesToSync(setWith(first, next), setWith(first)) < 1_024)
    const message = gossipMessageOf(setWith(first, next), next) as GossipMessage
    assert.ok(message.bytes.length < 1_024)
    assert.deepEqual(recordInGossip(setWith(first), message), next.bytes)
  }
})

test('two hosts exchange deltas in both directions at once', () => {
  const rows = Array.from({ length: 2_000 }, (_, n) => ({
    name: `m${n}`,
    claim: 1,
    state: 'running' as const,
    reason: ''
  }))
  const runs = [rows, rows.slice(1)].map((entities, n) =>
    runsRecord(owner, id, { entities }, { version: n + 1 })
  )
  assert.ok(runs.every(isLargeRecord))
  assert.ok(bytesToSync(setWith(first, second, ...runs.slice(0, 1)), setWith(first, ...runs)) < 2_048)
})

test('a host that missed some versions gets their patches, and the whole record if it missed more', () => {
  const small = networkOf(100)
  const versions = Array.from({ length: maxDeltaSteps + 2 }, (_, n) => signed(cut(small, n), n + 1))
  const { length } = (versions[0] as ViolinRecord).bytes
  assert.ok(bytesToSync(setWith(...versions.slice(1, 2)), setWith(...versions)) < length / 2)
  assert.ok(bytesToSync(setWith(...versions.slice(0, 1)), setWith(...versions)) > length)
  assert.ok(bytesToSync(emptySet(), setWith(first, second)) > second.bytes.length)
})

test('a host that does not know a VIOLIN gets its large record, however many other records precede it', () => {
  const reason = 'x'.repeat(200)
  const entities = Array.from({ length: 200 }, (_, n) => ({
    name: `m${n}`,
    claim: 1,
    state: 'failed' as const,
    reason
  }))
  const runs = Array.from({ length: 40 }, (_, n) => runsRecord(founder(`host ${n}`), id, { entities }))
  assert.ok(runs.filter(({ author }) => author < first.author).length > 3)
  const holder = setWith(first, ...runs)
  const newcomer = emptySet()
  const { answer } = answerSync(holder, syncRequest(newcomer, [id], start), start, access)
  applySync(newcomer, answer, start, {
    ...access,
    wants: (record) => wantsRecord(newcomer, hostOf(1), record)
  })
  assert.equal(newcomer.get('violin', first.author, id)?.hash, first.hash)
})

test('a large record is never gossiped whole, and a later version is gossiped as a delta', () => {
  assert.equal(gossipMessageOf(setWith(first), first), null)
  const [a, b] = [1, 2].map((version) => signed(networkOf(100), version)) as [ViolinRecord, ViolinRecord]
  assert.equal(gossipMessageOf(setWith(a, b), b)?.isDelta, true)
})

test('the first request of release 0.6.0 is answered with large records, too', () => {
  const [, now, items] = decodeCbor(syncRequest(emptySet(), [id], start), maxSyncBytes) as [
    3,
    number,
    unknown[][]
  ]
  const request = encodeCbor([2, now, items.map((item) => [...item, 3]), []])
  const { answer } = answerSync(setWith(first), request, start, access)
  assert.deepEqual(decodeCbor(answer, maxSyncBytes), [3, now, [], [first.bytes], []])
})

test('a delta is ignored without its base, and rejected if it is forged or stands for too many bytes', () => {
  assert.equal(recordInGossip(setWith(second), gossiped), 'ignored')
  const head = (decodeCbor(gossiped.bytes, maxSyncBytes) as unknown[]).slice(0, 4)
  const whole = [0, first.bytes.length]
  const wrong = [
    [[[0, 100], Uint8Array.of(1), [101, first.bytes.length - 101]]],
    [[[1, first.bytes.length]]],
    [Array.from({ length: 1_000 }, () => whole)],
    Array.from({ length: maxDeltaSteps + 1 }, () => [whole])
  ]
  for (const patches of wrong) {
    const delta = [...head, patches]
    assert.equal(recordInGossip(setWith(first), { bytes: encodeCbor(delta), isDelta: true }), 'rejected')
    assert.throws(() => answerSync(setWith(first), encodeCbor([3, start, [], [], [delta]]), start, access), {
      code: 'refused'
    })
  }
  const many = Array.from({ length: 30 }, () => [...head, [[whole]]])
  assert.throws(
    () => answerSync(setWith(first), encodeCbor([3, start, [], [], many]), start, access),
    /deltas exceed/
  )
})

test('a record above its limit is refused, and so are large records above their quota', () => {
  const noise = (seed: string): string =>
    Array.from({ length: 500 }, (_, n) => hex(crypto.sha256(ascii(`${seed} ${n}`)))).join('')
  const base = networkOf(70)
  const heavy = { ...base, entities: base.entities.map((one) => ({ ...one, run: noise(one.name) })) }
  assert.throws(() => signed(heavy, 1), {
    code: 'too-large',
    message: new RegExp(`the limit is ${maxLargeRecordBytes}`)
  })
  const { issuedAt, expiresAt, chain } = first
  const set = emptySet()
  const reasons = Array.from({ length: 9 }, (_, n) => {
    const other = { ...founding, nonce: new Uint8Array(16).fill(n) }
    const body = { founding: other, spec: { ...heavy, entities: heavy.entities.slice(8) }, ended: null }
    const draft = { kind: 'violin', version: 1, issuedAt, expiresAt, chain, body } as const
    return set.merge(signRecord(draft, root.publicKey, owner.owner, crypto), start).reason
  })
  assert.deepEqual(reasons, [...Array.from({ length: 8 }, () => ''), 'quota'])
})

test('in a large private network a host contacts only its neighbours, and the hosts that its version adds or removes', () => {
  const before = new Set(Array.from({ length: 2_000 }, (_, n) => hostOf(n)))
  const holders = new Set([...before, hostOf(2_000)].filter((host) => host !== hostOf(7)))
  const neighbours = holderNeighbours(holders, hostOf(0))
  assert.deepEqual(
    new Set(directRecipients({ holders, spec }, before, hostOf(0))),
    new Set([...neighbours, hostOf(7), hostOf(2_000)])
  )
  for (const draw of [0.1, 0.4, 0.6, 0.9])
    assert.ok(
      neighbours.includes(chooseSyncPartner(holders, new Set([hostOf(1)]), hostOf(0), draw) as HostId)
    )
})
