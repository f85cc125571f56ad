/** Trunks between hosts that reach each other only by a third one, which relays their sealed datagrams. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hostKeyOf } from '#core/base/derive.ts'
import type { HostId } from '#core/base/ids.ts'
import { datagramType, maxPlaintextBytes, relayKeyBytes } from '#frame/trunk/datagram.ts'
import type { TrunkSessionParams } from '#slice/forwarder/base/contract.ts'
import { sealing } from '#slice/forwarder/crypto/datagram-cipher.ts'
import { sendEnclosed } from '#slice/forwarder/trunks/enclosed-datagrams.ts'
import { TrunkSession } from '#slice/forwarder/crypto/trunk-session.ts'
import { plaintextAt } from '#slice/forwarder/trunks/trunk-socket.ts'
import { SendBatch } from '#syscalls/sockets/mmsg.ts'
import { agreed, loopback, type Node, Nodes, sha256 } from '../loopback.ts'

test('a third host relays frames of every size until the direct path works', () => {
  using nodes = new Nodes()
  const [edge, relay, active] = nodes.apart()
  assert.equal(nodes.relayOf(edge, active), relay.key)
  assert.equal(nodes.relayOf(active, edge), relay.key)
  for (const bytes of [60, 1_100, 1_200, 1_514]) {
    const frame = Buffer.alloc(bytes, bytes % 251)
    edge.send(active, frame)
    active.send(edge, frame)
    nodes.run(40)
    assert.deepEqual(active.frames.splice(0), [{ from: edge.key, bytes: frame }])
    assert.deepEqual(edge.frames.splice(0), [{ from: active.key, bytes: frame }])
  }
  assert.deepEqual(relay.frames, [])
  nodes.connect(edge, active, true)
  nodes.run(1_000)
  assert.equal(nodes.relayOf(edge, active), null)
  assert.equal(nodes.relayOf(active, edge), null)
})

test('closing a relayed trunk ends both sides, and a new session finds the relay again', () => {
  using nodes = new Nodes()
  const [edge, relay, active] = nodes.apart()
  edge.trunks.remove(active.key)
  nodes.run(40)
  assert.equal(nodes.relayOf(edge, active), undefined)
  assert.equal(nodes.relayOf(active, edge), undefined)
  nodes.connect(edge, active, false)
  nodes.run(1_000)
  assert.equal(nodes.relayOf(edge, active), relay.key)
  assert.equal(nodes.relayOf(active, edge), relay.key)
})

test('delivers more frames in a turn than there are slots', () => {
  using nodes = new Nodes()
  const [edge, , active] = nodes.apart()
  for (let turn = 0; turn < 300; turn++) edge.send(active, Buffer.alloc(1_000, turn % 251))
  nodes.run(100)
  assert.deepEqual(
    active.frames.map(({ bytes }) => bytes[0]),
    Array.from({ length: 300 }, (_, turn) => turn % 251)
  )
})

test('relays no datagram twice', () => {
  using nodes = new Nodes()
  const [first, second, third, fourth] = ['One', 'Two', 'Three', 'Four'].map((name) => nodes.add(name)) as [
    Node,
    Node,
    Node,
    Node
  ]
  nodes.connect(first, second, true)
  nodes.connect(second, third, true)
  nodes.connect(third, fourth, true)
  for (const [left, right] of [
    [first, third],
    [second, fourth],
    [first, fourth]
  ] as const)
    nodes.connect(left, right, false)
  nodes.run(5_000)
  assert.equal(nodes.relayOf(first, third), second.key)
  assert.equal(nodes.relayOf(second, fourth), third.key)
  assert.equal(nodes.relayOf(first, fourth), undefined)
})

test('forged relay datagrams deliver nothing', () => {
  using nodes = new Nodes()
  const [hostile, relay, victim] = nodes.apart()
  const { memory, arenaAt } = hostile.buffers
  const unknown = hostKeyOf({ sha256 }, '12D3KooWNobody' as HostId)
  const types = Object.values(datagramType)
  const relayed = (): number =>
    relay.trunks.reports().reduce((sum, { rejected, rxFrames }) => sum + rejected + rxFrames, 0)
  const before = [relayed(), hostile.unopened]
  for (let turn = 0; turn < 4_000; turn++) {
    const length = turn % 10 === 0 ? turn % 40 : Math.floor(Math.random() * (maxPlaintextBytes - 16))
    memory.bytes.set(globalThis.crypto.getRandomValues(new Uint8Array(length)), arenaAt)
    const type = types[turn % types.length] as number
    if (turn % 3 > 0) memory.bytes.set([type, 0, 0, 0], arenaAt)
    const to = [victim.key, hostile.key, relay.key, unknown][turn % 7] ?? victim.key
    sendEnclosed(hostile.trunks.toPeer(relay.key), to, arenaAt, length)
    if (turn % 20 === 0) nodes.run(40)
  }
  nodes.run(100)
  assert.deepEqual(victim.frames, [])
  assert.deepEqual(relay.frames, [])
  assert.deepEqual([relayed(), hostile.unopened], before, 'no datagram returns')
  assert.ok(victim.unopened > 1_000, 'most datagrams arrived')
  assert.equal(nodes.relayOf(hostile, victim), relay.key)
  hostile.send(victim, Buffer.alloc(60, 1))
  nodes.run(40)
  assert.equal(victim.frames.length, 1)
})

test('drops a relay datagram that is too long without touching other memory', () => {
  using nodes = new Nodes()
  const hostile = nodes.add('Hostile')
  const relay = nodes.add('Relay')
  const victim = nodes.add('Victim')
  nodes.connect(victim, relay, true)
  nodes.run(1_000)
  const [ours, theirs] = agreed(hostile, relay, true) as [TrunkSessionParams, TrunkSessionParams]
  relay.trunks.addSession(theirs)
  const { memory, arenaAt } = hostile.buffers
  const session = new TrunkSession(memory, ours, 0)
  const batch = new SendBatch(memory, arenaAt, 1, 65_507)
  const send = (innerBytes: number): number => {
    const before = victim.unopened
    const slot = batch.acquire()
    const start = plaintextAt(batch.at(slot))
    memory.bytes.fill(0, start, start + 65_000)
    memory.bytes.set(Buffer.from(victim.key, 'hex'), start)
    memory.bytes[start + 8] = datagramType.data
    const length = session.seal(datagramType.relay, batch.at(slot), 8 + innerBytes)
    sealing.run()
    batch.commit(slot, length, loopback, relay.socket.port)
    batch.flush(hostile.socket.fd)
    nodes.run(40)
    return victim.unopened - before
  }
  assert.equal(send(1_000), 1)
  const longest = maxPlaintextBytes - relayKeyBytes
  assert.equal(send(longest), 1)
  const { relayAt } = relay.buffers
  const behind = relay.buffers.memory.bytes.slice(relayAt + 2_048, relayAt + 65_000)
  for (const innerBytes of [longest + 1, 2_048, 9_000, 64_000]) assert.equal(send(innerBytes), 0)
  assert.deepEqual(relay.buffers.memory.bytes.slice(relayAt + 2_048, relayAt + 65_000), behind)
  assert.equal(send(1_000), 1)
  session.close()
})
