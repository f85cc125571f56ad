import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type FramePingParts, pingFrames } from '#daemon/status/frame-pings.ts'
import { collect, meshOf, oneLan, type TestHost } from '../hosts.ts'

test('a ping fails while the VIOLIN of a common vLAN does not run on this host', async () => {
  await using stack = new AsyncDisposableStack()
  const [one, other] = (await meshOf(['princeton', 'purdue'], stack)) as [TestHost, TestHost]
  await collect(one.topologies.apply(oneLan('net', ['princeton', 'purdue']), true, 20_000))
  await one.records.sync.run(other.mesh.self, [], AbortSignal.timeout(20_000))
  const parts = { ...one, slices: { all: () => [], get: () => null } } as unknown as FramePingParts
  const [row] = await pingFrames(parts, other.mesh.self)
  assert.partialDeepStrictEqual(row?.ping, { result: 'failed', reason: 'net does not run on this host' })
})
