/** The previous release reads what this one sends, and the other way round. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { messageFormats } from './messages.ts'
import { unpackRelease } from './release.ts'

/** The previous release still reads a request to join in format 1, but sends only format 5. */
const isNeverSent = (name: string, place: number): boolean => name === 'join request' && place === 0

test("the previous release and this one read each other's messages", async () => {
  using release = unpackRelease()
  const [today, former] = await Promise.all([
    messageFormats(join(import.meta.dirname, '../../..')),
    messageFormats(release.folder)
  ])
  for (const [at, { name, samples, decode }] of today.entries()) {
    // The decoder of frames keeps fragments, which would mix with those of the check below.
    const sent = name === 'frames of a trunk' ? [] : (former[at]?.samples ?? [])
    for (const [place, bytes] of sent.entries())
      if (!isNeverSent(name, place) && (await former[at]?.decode(bytes)) === true)
        assert.equal(await decode(bytes), true, `${name}, sample ${place} of ${oldestPeer}`)
    const read = samples.filter((bytes) => decode(bytes) === true)
    assert.ok(read.length > 0, name)
    for (const [place, bytes] of read.entries())
      assert.equal(await former[at]?.decode(bytes), true, `${name}, sample ${place}`)
  }
})
