import assert from 'node:assert/strict'
import { test } from 'node:test'
import { collect, meshOf, oneLan, type TestHost } from '../hosts.ts'

test('a VIOLIN whose hosts find no path to each other is degraded, with the reason', async () => {
  await using stack = new AsyncDisposableStack()
  const [home, cafe] = (await meshOf(['home', 'cafe'], stack)) as [TestHost, TestHost]
  await collect(home.topologies.apply(oneLan('net', ['home', 'cafe']), true, 20_000))
  const counts = { rxFrames: 0, txFrames: 0, rxBytes: 0, txBytes: 0, rejected: 0 }
  const trunk = {
    peer: cafe.mesh.self,
    rttMs: null,
    jitterMs: null,
    loss: null,
    rate: null,
    address: null,
    ...counts
  }
  home.slices.trunks = [{ ...trunk, up: true }]
  const { state, trouble } = await home.violins.show('net')
  assert.deepEqual([state, trouble], ['running', undefined])
  home.slices.trunks = [{ ...trunk, up: false }]
  const degraded = await home.violins.show('net')
  assert.equal(degraded.state, 'degraded')
  assert.match(degraded.trouble ?? '', /^no frames pass between home and cafe; open UDP port 4780/)
})
