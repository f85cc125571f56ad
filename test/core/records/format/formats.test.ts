/** Records of a newer release are read, kept and passed on whole. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, Mac } from '#core/base/ids.ts'
import { withLink } from '#core/layout/edits.ts'
import { losesUnknownFields } from '#core/records/format/unknown-fields.ts'
import { isInvalidRecord, verifyRecord } from '#core/records/record.ts'
import { localPart, namedHosts } from '#core/run/reconcile.ts'
import type { Spec } from '#core/spec/spec.ts'
import { crypto, founder, root, start } from '../../admission/keys.ts'
import { foundingOf, hostRecord, setOf, specOn, violinRecord } from '../records.ts'

const owner = founder()
const self = owner.chain.host as HostId
const unknown = { colour: 'blue', limits: { mbit: 100, steps: [1, 2] }, zone: new Uint8Array([1, 2, 3]) }

/** A specification with a field of a newer release in each of its parts. */
function newer(spec: Spec): Spec {
  return {
    ...spec,
    unknown,
    lans: spec.lans.map((lan) => ({ ...lan, unknown })),
    entities: spec.entities.map((entity) => ({
      ...entity,
      unknown,
      nics: entity.nics.map((nic) => ({ ...nic, unknown }))
    }))
  }
}

test('a record with fields of a newer release is accepted, and keeps them when it is signed again', () => {
  const host = hostRecord(owner, { unknown })
  const violin = violinRecord(owner, foundingOf(owner.owner.publicKey), newer(specOn([self])))
  const set = setOf([host, violin])
  for (const record of [host, violin]) {
    const read = verifyRecord(record.bytes, root.publicKey, crypto)
    assert.ok(!isInvalidRecord(read) && read.kind !== 'unknown')
    assert.deepEqual(read.body, record.body)
    assert.equal(set.get(record.kind, record.author, record.key)?.hash, record.hash)
  }
  assert.deepEqual(hostRecord(owner, host.body).bytes, host.bytes)
})

test('fields of a newer release have plain names and a bound', () => {
  const many = Object.fromEntries(Array.from({ length: 17 }, (_, at) => [`field${at}`, at]))
  for (const fields of [{ 'a b': 1 }, { constructor$: 1 }, many])
    assert.throws(
      () => hostRecord(owner, { unknown: fields }),
      /a field with an invalid name|more than \d+ entries/
    )
})

test('slices get no fields of a newer release, for they would restart machines', () => {
  const spec = specOn([self])
  const claims = new Map(spec.entities.map(({ name }) => [name, 1]))
  const partOf = (one: Spec): unknown =>
    localPart(self, { version: 1, hash: 'x' }, one, claims, () => '02:00:00:00:00:01' as Mac)
  assert.deepEqual(partOf(newer(spec)), partOf(spec))
  assert.ok(losesUnknownFields(newer(spec), spec) && !losesUnknownFields(newer(spec), newer(spec)))
})

test('`keep:` is in the record, and the host with the files holds the record', () => {
  const spec = specOn([self])
  const keptOn = founder('other').chain.host as HostId
  const keeping = { ...spec, entities: spec.entities.map((one) => ({ ...one, keptSince: 3, keptOn })) }
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), keeping).body.spec, keeping)
  assert.ok(namedHosts(keeping).includes(keptOn))
})

test('the former names of a machine are in the record', () => {
  const spec = specOn([self])
  const renamed = {
    ...spec,
    entities: spec.entities.map((one) => ({ ...one, keptSince: 3, keptAs: ['x.1'] }))
  }
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), renamed).body.spec, renamed)
})

test('checkpoints are in the record, and the hosts of their parts hold the record', () => {
  const spec = specOn([self])
  const host = founder('other').chain.host as HostId
  const id = '1-0123456789abcdef'
  const parts = [{ host, bytes: 2 ** 40, machines: ['a'] }]
  const saved = {
    ...spec,
    checkpoints: [{ name: 'clean', id, at: 1, topology: 'ab', stopped: ['b'], parts }]
  }
  const rolledBack = { ...spec, entities: spec.entities.map((one) => ({ ...one, rollback: id })) }
  for (const one of [saved, rolledBack]) {
    assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), one).body.spec, one)
  }
  assert.ok(namedHosts(saved).includes(host))
})

test('optional words are in the record', () => {
  const spec = specOn([self])
  const large = { ...spec, lans: spec.lans.map((lan) => ({ ...lan, mtu: 9_000 })) }
  const copied = { ...spec, entities: spec.entities.map((one) => ({ ...one, snapshotSeconds: 600 })) }
  const copies = violinRecord(owner, foundingOf(owner.owner.publicKey), copied).body.spec
  assert.deepEqual(copies?.entities[0]?.snapshotSeconds, 600)
  const container = { command: ['a b'], services: 'none' } as const
  const own = { ...spec, entities: spec.entities.map((one) => ({ ...one, container })) }
  const kept = violinRecord(owner, foundingOf(owner.owner.publicKey), own).body.spec
  assert.deepEqual(kept?.entities[0]?.container, container)
  const record = violinRecord(owner, foundingOf(owner.owner.publicKey), { ...large, placement: 'fixed' })
  assert.equal(record.body.spec?.lans[0]?.mtu, 9_000)
  assert.equal(record.body.spec?.placement, 'fixed')
  assert.ok(record.issuedAt >= start)
})

test('several forwarding threads are in the record', () => {
  const spec = { ...specOn([self]), threads: 4 }
  const lans = spec.lans.map((lan) => ({ ...lan, thread: 3 }))
  const record = violinRecord(owner, foundingOf(owner.owner.publicKey), { ...spec, lans })
  assert.deepEqual([record.body.spec?.threads, record.body.spec?.lans[0]?.thread], [4, 3])
})

test('the record of a private network says that its file has `vswitch:`', () => {
  const spec = { ...specOn([self]), admit: 'members' as const }
  const lans = spec.lans.map((lan) => ({ ...lan, hasWrittenOrder: true as const }))
  const record = violinRecord(owner, foundingOf(owner.owner.publicKey), { ...spec, lans })
  assert.deepEqual(record.body.spec?.lans, lans)
})

test('the cost of a vLAN is in the record', () => {
  const spec = specOn([self])
  const costly = { ...spec, lans: spec.lans.map((lan) => ({ ...lan, cost: 65_535 })) }
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), costly).body.spec, costly)
})

test('a record holds 64 vNICs and an MTU of 9500', () => {
  const spec = specOn([self])
  const sized = (length: number, mtu: number): Spec => ({
    ...spec,
    lans: spec.lans.map((lan) => ({ ...lan, mtu })),
    entities: spec.entities.map((one) => ({
      ...one,
      nics: Array.from({ length }, (_, at) => ({ name: `eth${at}`, lan: 'lan1', ips: [] }))
    }))
  })
  const largest = sized(64, 9_500)
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), largest).body.spec, largest)
})

test('a link without a carrier stays so until it is cut or restored again', () => {
  const spec = specOn([self])
  const target = { entity: spec.entities[0]?.name ?? '', nic: 'eth0' }
  const cut = withLink(spec, { ...target, down: true, carrier: false })
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), cut).body.spec, cut)
  const delayed = withLink(cut, { ...target, set: { delayUs: 5 } })
  assert.deepEqual(delayed.entities[0]?.nics[0]?.link, { delayUs: 5, down: true, carrier: false })
  assert.deepEqual(withLink(cut, { ...target, down: false }), spec)
})
