import assert from 'node:assert/strict'
import { test } from 'node:test'
import { collect, unpinned, meshOf, type TestHost } from '../hosts.ts'

test('show names the hosts that dropped frames, and the reason', async () => {
  await using stack = new AsyncDisposableStack()
  const [a, b] = (await meshOf(['a', 'b'], stack)) as [TestHost, TestHost]
  await collect(a.topologies.apply(unpinned('net'), true, 20_000))
  const running = [a, b].filter(({ slices }) => slices.specs.size > 0)
  assert.ok(running.length > 0)
  const { drops } = await a.violins.show('net')
  // The fake slices report these drops.
  const expected = running.map(({ host }) => ({ host: host.identity.name, reason: 'no-trunk', frames: 3 }))
  assert.deepEqual(
    drops?.toSorted((one, other) => one.host.localeCompare(other.host)),
    expected
  )
})
