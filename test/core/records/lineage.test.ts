import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { HostId, WallTime } from '#core/base/ids.ts'
import {
  type Bodies,
  bodyFromWire,
  bodyLimits,
  bodyToWire,
  type LineageEntry
} from '#core/records/format/bodies.ts'
import type { ViolinRecord } from '#core/records/record.ts'
import { contentHash, isBasedOn, supersededBy, signedVersionOf, nextLineage } from '#core/records/lineage.ts'
import { crypto, founder, invite, join, root, start, witnessOf } from '../admission/keys.ts'
import { foundingOf, specOn } from './records.ts'

const first = founder()
const { token } = invite(first, 'token', { slots: 20 })
const ids = Array.from(
  { length: 10 },
  (_, i) => join(token, `host ${i}`, witnessOf(first), i).chain.host as HostId
)
const [one, two] = ids as [HostId, HostId]
const founding = foundingOf(root.publicKey)

/** Returns a VIOLIN record with only the fields that this test needs. */
function version(
  of: number,
  host: HostId,
  at: number,
  before: ViolinRecord | null,
  change: { readonly ended?: boolean; readonly name?: string } = {}
): ViolinRecord {
  const spec = specOn([host], change.name)
  const body = {
    founding,
    ...(change.ended === true
      ? { spec: null, ended: { name: 'net', hosts: [host] } }
      : { spec, ended: null }),
    ...(before === null ? {} : { upon: nextLineage(before) })
  }
  const hash = `${host} ${at}`
  return {
    kind: 'violin',
    version: of,
    issuedAt: start + at,
    hash,
    chain: { host },
    body
  } as unknown as ViolinRecord
}

/** A host with the owner key: the version that it stores, and the last one that it signed. */
interface OwnerHost {
  readonly standing: number
  readonly signed: number | null
}

test('a host detects each version that was not based on its own latest one', async () => {
  const act = fc.oneof(
    fc.record({ kind: fc.constant('sign' as const), host: fc.nat(2) }),
    fc.record({ kind: fc.constant('meet' as const), host: fc.nat(2), other: fc.nat(2) }),
    fc.record({ kind: fc.constantFrom('keep' as const, 'restore' as const), host: fc.nat(2) })
  )
  let losses = 0
  await fc.assert(
    fc.property(fc.array(act, { minLength: 20, maxLength: 60 }), (acts) => {
      const records = [version(1, one, 0, null)]
      /** The versions on which each version is based, including itself. */
      const ancestors = [new Set([0])]
      const lives: OwnerHost[] = ids
        .slice(0, 3)
        .map((_, index) => ({ standing: 0, signed: index === 0 ? 0 : null }))
      const backups = [...lives]
      const reported = new Set<number>()
      for (const [index, { kind, host, ...more }] of acts.entries()) {
        const life = lives[host] as OwnerHost
        const before = records[life.standing] as ViolinRecord
        if (kind === 'keep') backups[host] = life
        else if (kind === 'restore') lives[host] = backups[host] as OwnerHost
        else if (kind === 'sign') {
          const next = records.push(version(before.version + 1, ids[host] as HostId, index + 1, before)) - 1
          ancestors.push(new Set([...(ancestors[life.standing] as Set<number>), next]))
          lives[host] = { standing: next, signed: next }
        } else {
          const other = (more as { other: number }).other
          const theirs = (lives[other] as OwnerHost).standing
          const a = before
          const b = records[theirs] as ViolinRecord
          const standing =
            b.version > a.version || (b.version === a.version && b.hash < a.hash) ? theirs : life.standing
          for (const each of [host, other]) lives[each] = { ...(lives[each] as OwnerHost), standing }
        }
        for (const { standing, signed } of lives) {
          // A loss that was reported once may be resolved, and a restored host need not report it again.
          if (signed === null || reported.has(signed)) continue
          const isUpon = (ancestors[standing] as Set<number>).has(signed)
          const own = signedVersionOf(records[signed] as ViolinRecord)
          assert.equal(isBasedOn(records[standing] as ViolinRecord, own), isUpon)
          if (isUpon) continue
          // All versions of this host on which the lost one was based are lost with it.
          for (const each of ancestors[signed] as Set<number>)
            if (signedVersionOf(records[each] as ViolinRecord).host === own.host) reported.add(each)
        }
      }
      losses += Number(reported.size > 0)
    }),
    { numRuns: 2_000 }
  )
  assert.ok(losses > 1_000, `${losses}`)
})

test('reports the later version that replaced a local change, and its host', () => {
  const base = version(1, one, 0, null)
  const mine = version(2, one, 1_000, base)
  const theirs = version(3, two, 3_000, version(2, two, 2_000, base))
  assert.equal(supersededBy(version(3, two, 3_000, mine), signedVersionOf(mine)), null)
  assert.deepEqual(supersededBy(theirs, signedVersionOf(mine)), {
    version: 2,
    at: start + 1_000,
    current: { host: two, version: 3, at: start + 3_000, hash: theirs.hash }
  })
})

test('versions with equal topologies have equal hashes, whichever host signed them', () => {
  const base = version(1, one, 0, null)
  const same = version(2, two, 9, base)
  const other = version(1, one, 0, null, { name: 'other' })
  const hosted = { ...same, body: { ...same.body, spec: base.body.spec } } as ViolinRecord
  assert.equal(contentHash(hosted.body, crypto), contentHash(base.body, crypto))
  assert.notEqual(contentHash(other.body, crypto), contentHash(base.body, crypto))
})

test('a version names the latest hosts that signed before it, each once', () => {
  let record = version(1, one, 0, null)
  for (const [index, host] of [...ids, two].entries()) record = version(index + 2, host, index + 1, record)
  const named = nextLineage(record)
  assert.equal(named.length, bodyLimits.upon)
  assert.deepEqual(named[0], { host: two, at: start + 11 })
  assert.equal(new Set(named.map(({ host }) => host)).size, named.length)
})

test('decodes an encoded lineage, and rejects long and repeated ones', () => {
  const bodyWith = (all: readonly LineageEntry[]): Bodies['violin'] => ({
    founding,
    spec: null,
    ended: { name: 'net', hosts: [one] },
    upon: all
  })
  const entry = (host: HostId): LineageEntry => ({ host, at: 5 as WallTime })
  const body = bodyWith([entry(one), entry(two)])
  assert.deepEqual(bodyFromWire('violin', bodyToWire('violin', body)), body)
  const { upon: _, ...none } = body
  assert.deepEqual(bodyFromWire('violin', bodyToWire('violin', bodyWith([]))), none)
  const wire = (all: unknown): unknown => ({ ...(bodyToWire('violin', none) as object), upon: all })
  const [own] = (bodyToWire('violin', body) as { upon: [[unknown, unknown]] }).upon
  const wrong = [[], null, [own, own], [[own[0], -1]], [[own[0]]], Array.from({ length: 9 }, () => own)]
  for (const all of wrong)
    assert.throws(() => bodyFromWire('violin', wire(all)), { name: 'MalformedDataError' })
})
