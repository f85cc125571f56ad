/** Records of a newer release are read, kept and passed on whole. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, Mac } from '#core/base/ids.ts'
import { withLink } from '#core/layout/edits.ts'
import { losesUnknownFields, recordVersionOf } from '#core/records/format/versions.ts'
import { isInvalidRecord, verifyRecord } from '#core/records/record.ts'
import { localPart, namedHosts } from '#core/run/reconcile.ts'
import { announcements, readsFormat } from '#core/spec/capabilities.ts'
import { recordFormats } from '#core/spec/record-formats.ts'
import type { LinkChange } from '#core/spec/link.ts'
import type { Spec } from '#core/spec/spec.ts'
import { crypto, founder, root, start } from '../../admission/keys.ts'
import { foundingOf, hostBody, hostRecord, setOf, specOn, violinRecord } from '../records.ts'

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

test('`keep:` needs a format that release 0.2.0 does not read, and the host with the files holds the record', () => {
  const spec = specOn([self])
  const keptOn = founder('other').chain.host as HostId
  const keeping = { ...spec, entities: spec.entities.map((one) => ({ ...one, keptSince: 3, keptOn })) }
  assert.equal(recordVersionOf(keeping).version, 7)
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), keeping).body.spec, keeping)
  assert.ok(namedHosts(keeping).includes(keptOn))
})

test('a renamed machine needs a format that release 0.3.0 does not read', () => {
  const spec = specOn([self])
  const renamed = {
    ...spec,
    entities: spec.entities.map((one) => ({ ...one, keptSince: 3, keptAs: ['x.1'] }))
  }
  assert.equal(recordVersionOf(renamed).version, 22)
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), renamed).body.spec, renamed)
})

test('checkpoints need a format of their own, and the hosts of their parts hold the record', () => {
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
    assert.deepEqual(recordVersionOf(one), { version: 16, words: ['checkpoints'] })
    assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), one).body.spec, one)
  }
  assert.ok(namedHosts(saved).includes(host))
})

test('a topology word that release 0.1.0 does not know needs version 2 of the format', () => {
  const spec = specOn([self])
  assert.equal(recordVersionOf(spec).version, 1)
  const large = { ...spec, lans: spec.lans.map((lan) => ({ ...lan, mtu: 9_000 })) }
  assert.deepEqual(recordVersionOf(large), { version: 2, words: ['`mtu:` of lan1'] })
  assert.deepEqual(recordVersionOf({ ...spec, placement: 'fixed' }), { version: 2, words: ['`placement:`'] })
  const copied = { ...spec, entities: spec.entities.map((one) => ({ ...one, snapshotSeconds: 600 })) }
  assert.equal(recordVersionOf(copied).version, 2)
  const copies = violinRecord(owner, foundingOf(owner.owner.publicKey), copied).body.spec
  assert.deepEqual(copies?.entities[0]?.snapshotSeconds, 600)
  const container = { command: ['a b'], services: 'none' } as const
  const own = { ...spec, entities: spec.entities.map((one) => ({ ...one, container })) }
  assert.match(recordVersionOf(own).words.join(), /^`command:` of \w+,`services:` of \w+/)
  const kept = violinRecord(owner, foundingOf(owner.owner.publicKey), own).body.spec
  assert.deepEqual(kept?.entities[0]?.container, container)
  assert.ok(!readsFormat(hostBody(owner), 2))
  assert.ok(readsFormat(hostBody(owner, { protocols: announcements() }), 2))
  const record = violinRecord(owner, foundingOf(owner.owner.publicKey), { ...large, placement: 'fixed' })
  assert.equal(record.body.spec?.lans[0]?.mtu, 9_000)
  assert.equal(record.body.spec?.placement, 'fixed')
  assert.ok(record.issuedAt >= start)
})

test('several forwarding threads need version 6 of the format, and are in the record', () => {
  const spec = { ...specOn([self]), threads: 4 }
  const lans = spec.lans.map((lan) => ({ ...lan, thread: 3 }))
  assert.deepEqual(recordVersionOf({ ...spec, lans }), { version: 6, words: ['`threads:`'] })
  const record = violinRecord(owner, foundingOf(owner.owner.publicKey), { ...spec, lans })
  assert.deepEqual([record.body.spec?.threads, record.body.spec?.lans[0]?.thread], [4, 3])
})

test('published ports need version 5 of the format, also beside words of earlier ones', () => {
  const spec = { ...specOn([self]), placement: 'fixed' } as const
  const [entity] = spec.entities
  const jetway = { mode: 'ports', bridge: '', enabled: true, ports: ['8080:web:80'] } as const
  const publishing = { ...spec, entities: [{ ...entity, name: 'site', jetway }] } as Spec
  const words = ['`ports:` of site', '`placement:`']
  assert.deepEqual(recordVersionOf(publishing), { version: 5, words })
  assert.deepEqual(recordVersionOf(publishing, true), {
    version: 5,
    words: words.toSpliced(1, 0, 'a record of this size')
  })
})

test('the cost of a vLAN needs a format that release 0.4.0 does not read, and is in the record', () => {
  const spec = specOn([self])
  const costly = { ...spec, lans: spec.lans.map((lan) => ({ ...lan, cost: 65_535 })) }
  assert.deepEqual(recordVersionOf(costly), { version: recordFormats.ospfCosts, words: ['`cost:` of lan1'] })
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), costly).body.spec, costly)
})

test('a hub needs version 9 of the format and a slice of this release, but central switching does not', () => {
  const spec = specOn([self])
  const having = (switching: 'central' | 'hub'): Spec => ({
    ...spec,
    lans: spec.lans.map((lan) => ({ ...lan, switching }))
  })
  assert.deepEqual(recordVersionOf(having('hub')), { version: 9, words: ['`switching: hub` of lan1'] })
  assert.equal(recordVersionOf(having('central')).version, 2)
})

test('the directions and later conditions of a link need a host that knows them', () => {
  const spec = specOn([self])
  const { name: entity, nics } = spec.entities[0] ?? assert.fail('no entity')
  const having = (set: LinkChange): Spec => withLink(spec, { entity, nic: nics[0]?.name ?? '', set })
  assert.equal(recordVersionOf(having({ delayUs: 1, rateBps: 8_000, queueFrames: 5, ecn: false })).version, 1)
  for (const [set, word] of [
    [{ send: { delayUs: 1_000 } }, 'send: delay: 1ms'],
    [{ queueUs: 1_000 }, 'queue: 1ms'],
    [{ discipline: 'pie' }, 'discipline: pie']
  ] as const) {
    const words = [`\`${word}\` of ${entity}`]
    assert.deepEqual(recordVersionOf(having(set)), { version: recordFormats.linkModels, words })
  }
})

test('a queue of over 4,096 frames needs a host that reads it', () => {
  const spec = specOn([self])
  const { name: entity, nics } = spec.entities[0] ?? assert.fail('no entity')
  const having = (set: LinkChange): Spec => withLink(spec, { entity, nic: nics[0]?.name ?? '', set })
  assert.equal(recordVersionOf(having({ queueFrames: 4_096 })).version, 1)
  for (const set of [{ queueFrames: 4_097 }, { receive: { queueFrames: 4_097 } }]) {
    const { version, words } = recordVersionOf(having(set))
    assert.deepEqual([version, words[0]], [recordFormats.longQueues, `\`queue: 4097\` of ${entity}`])
  }
})

test('over 16 vNICs and an MTU over 9000 need version 9 of the format', () => {
  const spec = specOn([self])
  const sized = (length: number, mtu: number): Spec => ({
    ...spec,
    lans: spec.lans.map((lan) => ({ ...lan, mtu })),
    entities: spec.entities.map((one) => ({
      ...one,
      nics: Array.from({ length }, (_, at) => ({ name: `eth${at}`, lan: 'lan1', ips: [] }))
    }))
  })
  assert.deepEqual(
    [sized(16, 9_000), sized(17, 9_000), sized(16, 9_001)].map((one) => recordVersionOf(one).version),
    [2, 9, 9]
  )
  const largest = sized(64, 9_500)
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), largest).body.spec, largest)
})

test('a link without a carrier needs version 9 of the format, and stays so until it is cut or restored again', () => {
  const spec = specOn([self])
  const target = { entity: spec.entities[0]?.name ?? '', nic: 'eth0' }
  const cut = withLink(spec, { ...target, down: true, carrier: false })
  assert.equal(recordVersionOf(cut).version, 9)
  assert.deepEqual(violinRecord(owner, foundingOf(owner.owner.publicKey), cut).body.spec, cut)
  const delayed = withLink(cut, { ...target, set: { delayUs: 5 } })
  assert.deepEqual(delayed.entities[0]?.nics[0]?.link, { delayUs: 5, down: true, carrier: false })
  assert.equal(recordVersionOf(withLink(cut, { ...target, down: true })).version, 1)
  assert.deepEqual(withLink(cut, { ...target, down: false }), spec)
})
