/** Earlier releases read what this one sends, and this one reads what they send. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeCbor } from '#core/base/cbor.ts'
import type { HostId } from '#core/base/ids.ts'
import { recordKinds } from '#core/records/format/bodies.ts'
import { recordVersionOf } from '#core/records/format/versions.ts'
import { maxRecordBytes } from '#core/records/record.ts'
import { founder } from '../core/admission/keys.ts'
import * as records from '../core/records/records.ts'
import { messageFormats } from './messages.ts'
import { unpackRelease, versions } from './release.ts'

/** Their samples contain what this release sends only to hosts that announce it, which release 0.1.0 does not. */
const announced: ReadonlySet<string> = new Set(['JSON between daemons', 'rekeying of a session'])

/** A host states an entry only in a private network whose hosts all read it. */
function isEntry(record: Uint8Array): boolean {
  const [, kind] = decodeCbor(record, maxRecordBytes) as [number, number]
  return recordKinds[kind] === 'entry'
}

/** A host uses format 3 of the exchange only with a host that has offered it. */
function isOffered(message: Uint8Array): boolean {
  return (decodeCbor(message, message.length) as [number])[0] === 3
}

/** A host repeats its request in format 1 when a member rejects format 5. */
function asksForName(request: Uint8Array): boolean {
  return (decodeCbor(request, request.length) as [number])[0] === 5
}

/** Only a request in format 5 gets an answer with a name. */
function grantsName(answer: Uint8Array): boolean {
  const [kind, , name] = decodeCbor(answer, answer.length) as unknown[]
  return kind === 0 && name !== undefined
}

for (const version of versions)
  test(`release ${version} and this one read each other's messages`, async () => {
    using release = unpackRelease(version)
    const [today, former] = await Promise.all([
      messageFormats(join(import.meta.dirname, '../..')),
      messageFormats(release.folder)
    ])
    for (const [at, { name, samples, decode }] of today.entries()) {
      // The decoder of frames keeps fragments, which would mix with those of the check below.
      const sent = name === 'frames of a trunk' ? [] : (former[at]?.samples ?? [])
      for (const [place, bytes] of sent.entries())
        if ((await former[at]?.decode(bytes)) === true)
          assert.equal(await decode(bytes), true, `${name}, sample ${place} of ${version}`)
      if (version === '0.1.0' && announced.has(name)) continue
      const read = samples.filter(
        (bytes) =>
          decode(bytes) === true &&
          !(name === 'join request' && asksForName(bytes)) &&
          !(name === 'join answer' && grantsName(bytes)) &&
          !(version < '0.3.0' && name === 'reconciliation' && isOffered(bytes)) &&
          !(version === '0.1.0' && name === 'record' && isEntry(bytes))
      )
      assert.ok(read.length > 0, name)
      for (const [place, bytes] of read.entries())
        assert.equal(await former[at]?.decode(bytes), true, `${name}, sample ${place}`)
    }
  })

/** formats.test.ts runs the other formats of that release; these would need an emulated boot or a system image. */
test('release 0.3.0 and this one sign the same records for `driver: qemu` and `boot: init`', async () => {
  using release = unpackRelease('0.3.0')
  const former = (await import(join(release.folder, 'test/core/records/records.ts'))) as typeof records
  const host = founder()
  const base = records.specOn([host.chain.host as HostId])
  for (const [format, words] of [
    [14, { driver: 'qemu' }],
    [15, { container: { boot: 'init' } }]
  ] as const) {
    const spec = { ...base, entities: base.entities.map((entity) => ({ ...entity, ...words })) }
    assert.equal(recordVersionOf(spec).version, format)
    const founding = records.foundingOf(host.owner.publicKey)
    // Each release verifies and decodes a record that it signs.
    assert.deepEqual(
      records.violinRecord(host, founding, spec).bytes,
      former.violinRecord(host, founding, spec).bytes
    )
  }
})
