/** Earlier releases read what this one sends. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeCbor } from '#core/base/cbor.ts'
import { recordKinds } from '#core/records/format/bodies.ts'
import { maxRecordBytes } from '#core/records/record.ts'
import { messageFormats } from './messages.ts'
import { buildRelease, versions } from './release.ts'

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

for (const version of versions)
  test(`release ${version} reads every message that this one sends to it`, async () => {
    using release = buildRelease(version)
    const [today, former] = await Promise.all([
      messageFormats(join(import.meta.dirname, '../..')),
      messageFormats(release.folder)
    ])
    for (const [at, { name, samples, decode }] of today.entries()) {
      if (version === '0.1.0' && announced.has(name)) continue
      const read = samples.filter(
        (bytes) =>
          decode(bytes) === true &&
          !(name === 'reconciliation' && isOffered(bytes)) &&
          !(version === '0.1.0' && name === 'record' && isEntry(bytes))
      )
      assert.ok(read.length > 0, name)
      for (const [place, bytes] of read.entries())
        assert.equal(await former[at]?.decode(bytes), true, `${name}, sample ${place}`)
    }
  })
