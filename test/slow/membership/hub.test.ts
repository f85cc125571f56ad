/** The only public member of a mesh has a connection to every other member. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { bytes, type Node, node, waitForSubscribers } from '../../mesh/nodes.ts'

const memberCount = 320
/** All nodes share one event loop here, so answers take much longer than between machines. */
const bounds = { pingIntervalMs: 60_000, pingTimeoutMs: 60_000 }

test('one host accepts more members than libp2p does by default, and its gossip reaches all of them', async () => {
  await using stack = new AsyncDisposableStack()
  const hub = stack.use(await node('hub', { bounds }))
  hub.mesh.subscribe('news', () => 'accept')
  const informed = new Set<Node>()
  const knownPeers = () => [{ id: hub.id, addresses: hub.mesh.addresses() }]
  for (let i = 0; i < memberCount; i++) {
    const member = stack.use(await node(`member ${i}`, { listen: [], knownPeers, bounds }))
    member.mesh.subscribe('news', () => (informed.add(member), 'accept'))
    await hub.event('member-connected', member.id)
  }
  const signal = AbortSignal.timeout(60_000)
  await waitForSubscribers(hub, 'news', memberCount, signal)
  await hub.mesh.publish('news', bytes('hello'))
  while (informed.size < memberCount) await delay(50, undefined, { signal })
  assert.deepEqual(hub.lost(), [])
})
