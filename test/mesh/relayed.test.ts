import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytes, join, node, timeoutSignal, text, type Node } from './nodes.ts'

/** Accepts no connection, as a host behind a NAT. */
const hidden = { listen: [] }

async function echo(from: Node, to: Node, sent = 'x'): Promise<string> {
  return text(await from.mesh.request(to.id, 'echo', bytes(sent), timeoutSignal()))
}

const serveEcho = (one: Node): void =>
  one.mesh.serve('echo', { maxRequestBytes: 100 }, async (body, from) => bytes(`${from} ${text(body)}`))

test('two members that cannot dial each other connect through a third one', async () => {
  await using relay = await node('relay')
  await using a = await node('a', hidden)
  await using b = await node('b', hidden)
  serveEcho(b)
  await join(a, relay)
  await join(b, relay)
  await a.mesh.connect(b.id, [], timeoutSignal())
  await b.event('member-connected', a.id)
  assert.equal(await echo(a, b), `${a.id} x`, 'the identity is that of the other end, not of the relay')
  assert.equal(a.mesh.relayOf(b.id), relay.id)
  assert.equal(b.mesh.relayOf(a.id), relay.id)
  assert.equal(a.mesh.relayOf(relay.id), null)
  assert.deepEqual(await a.mesh.addressesOf(b.id), [], 'a relayed connection gives no address of the peer')
  assert.ok(
    !a.mesh
      .addresses()
      .concat(b.mesh.addresses())
      .some((one) => one.includes('p2p-circuit'))
  )
})

test('the other end refuses a relayed peer without a membership', async () => {
  await using relay = await node('relay')
  await using a = await node('a', hidden)
  await using b = await node('b', { ...hidden, admit: (peer) => peer === relay.id })
  await join(a, relay)
  await join(b, relay)
  await assert.rejects(a.mesh.connect(b.id, [], timeoutSignal()), { code: 'nobody-reachable' })
  assert.equal(b.mesh.isMember(a.id), false)
})

test('a direct connection takes over from a relayed one without an interruption', async () => {
  await using relay = await node('relay')
  await using a = await node('a', hidden)
  await using b = await node('b')
  serveEcho(b)
  await join(a, relay)
  await join(b, relay)
  await a.mesh.connect(b.id, [], timeoutSignal())
  // The DHT may have dialled it already.
  await a.mesh.dial(b.mesh.addresses(), timeoutSignal())
  assert.equal(a.mesh.relayOf(b.id), null)
  assert.equal(await echo(a, b), `${a.id} x`)
  assert.deepEqual(a.lost(), [])
})

test('a lost relay is replaced by another one', async () => {
  await using second = await node('second')
  const first = await node('first')
  await using b = await node('b', hidden)
  // Nothing answers there.
  const former = { id: b.id, addresses: ['/ip4/127.0.0.1/tcp/1'] }
  await using a = await node('a', { ...hidden, knownPeers: () => [former] })
  await join(a, first)
  await join(b, first)
  await a.mesh.connect(b.id, [], timeoutSignal())
  await join(a, second)
  await join(b, second)
  a.forget()
  await first.mesh.close()
  await a.event('member-disconnected', b.id)
  await a.event('member-connected', b.id)
  assert.equal(a.mesh.relayOf(b.id), second.id)
})

test('a host whose operator refuses relaying connects nobody, and ends what it relays', async () => {
  let relays = true
  await using relay = await node('relay', { relays: () => relays })
  await using a = await node('a', hidden)
  await using b = await node('b', hidden)
  await join(a, relay)
  await join(b, relay)
  await a.mesh.connect(b.id, [], timeoutSignal())
  relays = false
  await a.event('member-disconnected', b.id)
  await assert.rejects(a.mesh.connect(b.id, [], timeoutSignal()), { code: 'nobody-reachable' })
})

test('one member cannot exceed the relayed bytes of its share', async () => {
  await using relay = await node('relay')
  await using a = await node('a', hidden)
  await using b = await node('b', hidden)
  b.mesh.serve('take', { maxRequestBytes: 3 * 2 ** 20 }, async () => bytes('taken'))
  await join(a, relay)
  await join(b, relay)
  await a.mesh.connect(b.id, [], timeoutSignal())
  const began = performance.now()
  // 15 MiB less the burst of 4 MiB, at 4 MiB/s.
  for (let i = 0; i < 5; i++) await a.mesh.request(b.id, 'take', new Uint8Array(3 * 2 ** 20), timeoutSignal())
  assert.ok(performance.now() - began > 2_500)
  assert.equal(a.mesh.isMember(b.id), true)
})
