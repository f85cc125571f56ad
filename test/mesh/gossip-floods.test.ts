/**
 * A member that sends invalid messages, or too many, is ignored without affecting the others.
 */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import type { HostId } from '#core/base/ids.ts'
import {
  gossipBurst,
  gossipBurstBytes,
  gossipBytesPerSecond,
  gossipPerSecond,
  maxStreamWindowBytes
} from '#mesh/bounds.ts'
import { type Rogue, type Rpc, rogueMember } from '../slow/attacks/rogue/member.ts'
import { badge, bytes, join, meshId, node, text, type Node, waitForSubscribers } from './nodes.ts'

async function rogue(at: Node): Promise<Rogue> {
  const seed = createHash('sha256').update('rogue').digest()
  const peer = peerIdFromPrivateKey(await generateKeyPairFromSeed('Ed25519', seed))
  return rogueMember({
    seed,
    meshId,
    presentation: badge(peer.toString() as HostId),
    address: at.mesh.addresses()[0] ?? ''
  })
}

const packet = (topic: string, ...messages: readonly string[]): Rpc => ({
  subscriptions: [],
  messages: messages.map((message) => ({ topic, data: bytes(message) }))
})

test('a host that sends invalid messages is ignored for a while and accepted again later', async () => {
  await using victim = await node('victim')
  await using honest = await node('honest')
  let received: string[] = []
  let news = Promise.withResolvers<void>()
  victim.mesh.subscribe('records', (data) => {
    received.push(text(data))
    news.resolve()
    return text(data).startsWith('wrong') ? 'reject' : 'accept'
  })
  await join(honest, victim)
  await waitForSubscribers(honest, 'records', 1)
  await using enemy = await rogue(victim)
  await enemy.gossip([packet('records', ...Array.from({ length: 12 }, (_, i) => `wrong ${i}`))])
  while (received.length < 12) {
    await news.promise
    news = Promise.withResolvers()
  }
  // Gossipsub caches scores for a second.
  await setTimeout(1_100)
  received = []
  await enemy.gossip([packet('records', 'from the enemy')])
  await honest.mesh.publish('records', bytes('from the honest'))
  await news.promise
  assert.deepEqual(received, ['from the honest'])
  for (let i = 0; !received.includes(`again ${i - 1}`); i++) {
    assert.ok(i < 40, 'it is never heard again')
    await enemy.gossip([packet('records', `again ${i}`)])
    await setTimeout(250)
  }
})

test('messages above the rate limit and of unknown topics are dropped without validation', async () => {
  await using victim = await node('victim')
  let requests = 0
  victim.mesh.subscribe('records', () => {
    requests++
    return 'accept'
  })
  await using enemy = await rogue(victim)
  const messages = 3 * gossipBurst
  const packets = (topic: string): Rpc[] =>
    Array.from({ length: messages / 500 }, (_, i) =>
      packet(topic, ...Array.from({ length: 500 }, (_, j) => `${topic} ${i} ${j}`))
    )
  await enemy.gossip(packets('nobody takes this'))
  const began = performance.now()
  await enemy.gossip(packets('records'))
  await enemy.answered()
  const share = gossipBurst + (gossipPerSecond * (performance.now() - began)) / 1000
  assert.ok(requests > 0 && requests <= share, `${requests} of ${messages}, where ${share} are allowed`)
})

test('a host that sends too many bytes is slowed down, and the others are not', async () => {
  await using victim = await node('victim')
  await using honest = await node('honest')
  const { promise: received, resolve: hear } = Promise.withResolvers<void>()
  victim.mesh.subscribe('records', () => {
    hear()
    return 'accept'
  })
  await join(honest, victim)
  await waitForSubscribers(honest, 'records', 1)
  await using enemy = await rogue(victim)
  const seconds = 3
  const messageBytes = 512 * 1024
  const messages = (gossipBurstBytes + seconds * gossipBytesPerSecond) / messageBytes
  // The last window that was read overdraws the rate, and the next one is buffered.
  const unread = (2 * maxStreamWindowBytes) / messageBytes
  const long = packet('nobody takes this', 'x'.repeat(messageBytes))
  const began = performance.now()
  const flooding = enemy.gossip(Array.from({ length: messages + unread }, () => long))
  await honest.mesh.publish('records', bytes('from the honest'))
  await received
  assert.equal(await flooding, messages + unread)
  const tookMs = performance.now() - began
  assert.ok(tookMs > seconds * 1000, `${tookMs} ms`)
})
