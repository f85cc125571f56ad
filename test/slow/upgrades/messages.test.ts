/** The previous release reads what this one sends, and the other way round. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { recordVersionOf } from '#core/records/format/versions.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { founder } from '../../core/admission/keys.ts'
import * as records from '../../core/records/records.ts'
import { messageFormats } from './messages.ts'
import { unpackRelease } from './release.ts'

test("the previous release and this one read each other's messages", async () => {
  using release = unpackRelease(oldestPeer)
  const [today, former] = await Promise.all([
    messageFormats(join(import.meta.dirname, '../../..')),
    messageFormats(release.folder)
  ])
  for (const [at, { name, samples, decode }] of today.entries()) {
    // The decoder of frames keeps fragments, which would mix with those of the check below.
    const sent = name === 'frames of a trunk' ? [] : (former[at]?.samples ?? [])
    for (const [place, bytes] of sent.entries())
      if ((await former[at]?.decode(bytes)) === true)
        assert.equal(await decode(bytes), true, `${name}, sample ${place} of ${oldestPeer}`)
    const read = samples.filter((bytes) => decode(bytes) === true)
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
