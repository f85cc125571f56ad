import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { createConnection } from 'node:net'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { ViolinError } from '#core/base/errors.ts'
import { strangerRequestBurst, strangerRequestsPerSecond } from '#mesh/bounds.ts'
import { bytes, found, join, meshId, node, timeoutSignal, text, waitForSubscribers } from './nodes.ts'
import type { Connection, Stream } from '@libp2p/interface'
import type { Libp2p } from 'libp2p'
import type { Node } from './nodes.ts'

const prefix = `/violin/${meshId.slice(0, 16)}`
const refused = (error: unknown) => error instanceof ViolinError && error.code === 'refused'

/** Starts a plain libp2p node that presents no membership by itself. */
async function rogue(): Promise<Libp2p & AsyncDisposable> {
  const made = await createLibp2p({
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionGater: { denyDialMultiaddr: () => false }
  })
  return Object.assign(made, { [Symbol.asyncDispose]: async () => made.stop() })
}

async function connect(from: Libp2p, to: Node): Promise<Connection> {
  return from.dial(multiaddr(to.mesh.addresses()[0] ?? ''), { signal: timeoutSignal() })
}

/** Returns how a stream ended: the number of bytes received, and whether it was reset. */
async function outcome(stream: Stream): Promise<{ received: number; reset: boolean }> {
  let received = 0
  stream.addEventListener('message', ({ data }) => {
    received += data.byteLength
  })
  if (stream.status !== 'open') return { received, reset: stream.status !== 'closed' }
  const [event] = (await once(stream as unknown as EventTarget, 'close', { signal: timeoutSignal() })) as [
    { error?: Error }
  ]
  return { received, reset: event.error !== undefined }
}

async function closed(connection: Connection): Promise<void> {
  if (connection.status !== 'open') return
  await once(connection as unknown as EventTarget, 'close', { signal: timeoutSignal() })
}

test('serves only the join protocol to strangers', async () => {
  await using member = await node('member')
  await using stranger = await node('stranger', { member: false })
  const reached: string[] = []
  member.mesh.serve('join', { allowStrangers: true, maxRequestBytes: 100 }, async (body) => body)
  member.mesh.serve('sync', { maxRequestBytes: 100 }, async (body) => {
    reached.push('sync')
    return body
  })
  member.mesh.serveStream('console', () => reached.push('console'))
  await stranger.mesh.dial(member.mesh.addresses(), timeoutSignal())
  assert.deepEqual([stranger.mesh.members(), member.mesh.members()], [[], []])
  assert.equal(
    text(await stranger.mesh.request(member.id, 'join', bytes('please'), timeoutSignal())),
    'please'
  )
  await assert.rejects(stranger.mesh.request(member.id, 'sync', bytes('x'), timeoutSignal()), refused)
  const duplex = await stranger.mesh.openStream(member.id, 'console', timeoutSignal())
  duplex.write('x')
  await assert.rejects(once(duplex, 'end', { signal: timeoutSignal() }), /reset/)
  assert.deepEqual(reached, [])
})

test('resets streams that a stranger opens for gossip, the DHT or any other protocol', async () => {
  await using member = await node('member', { bounds: { membershipExchangeMs: 2_000 } })
  await using other = await node('other')
  member.mesh.subscribe('records', () => 'accept')
  await join(other, member)
  await using enemy = await rogue()
  const connection = await connect(enemy, member)
  const served = ['/meshsub/1.2.0', '/meshsub/1.1.0', `${prefix}/kad/1`]
  for (const protocol of served) {
    const stream = await connection.newStream(protocol, { signal: timeoutSignal() })
    const ending = outcome(stream)
    // A gossipsub subscription, long enough for a DHT message. Once the membership exchange has timed
    // out, streams are reset at once.
    if (stream.status === 'open') stream.send(Uint8Array.from([11, 10, 9, 8, 1, 18, 5, ...bytes('other')]))
    assert.deepEqual(await ending, { received: 0, reset: true }, protocol)
  }
  assert.deepEqual(member.mesh.topicPeers('records'), [])
})

test('gossip neither reaches strangers nor accepts their messages', async () => {
  await using member = await node('member')
  await using other = await node('other')
  await using stranger = await node('stranger', { member: false })
  const arrived: string[] = []
  const { promise, resolve } = Promise.withResolvers<void>()
  for (const at of [member, other, stranger]) {
    at.mesh.subscribe('records', (data) => {
      arrived.push(`${text(data)} at ${at === stranger ? 'stranger' : 'a member'}`)
      resolve()
      return 'accept'
    })
  }
  await join(other, member)
  await stranger.mesh.dial(member.mesh.addresses(), timeoutSignal())
  await waitForSubscribers(member, 'records', 1)
  await stranger.mesh.publish('records', bytes('lie'))
  await member.mesh.publish('records', bytes('truth'))
  await promise
  assert.deepEqual(arrived, ['truth at a member'])
  assert.deepEqual(stranger.mesh.topicPeers('records'), [])
})

test('a stranger can neither write to the DHT nor read from it', async () => {
  await using member = await node('member')
  await using stranger = await node('stranger', { member: false })
  for (const { mesh } of [member, stranger]) {
    mesh.setDhtValidator(
      () => true,
      () => 0
    )
  }
  await stranger.mesh.dial(member.mesh.addresses(), timeoutSignal())
  await member.mesh.putDhtValue('secret', bytes('s'), timeoutSignal())
  await stranger.mesh.putDhtValue('lie', bytes('l'), timeoutSignal())
  assert.equal(await stranger.mesh.getDhtValue('secret', timeoutSignal()), null)
  assert.equal(await member.mesh.getDhtValue('lie', timeoutSignal()), null)
})

test('a host that joined is verified on its open connection, by presentMembership() or by dialling again', async () => {
  await using member = await node('member')
  for (const again of ['present', 'dial', 'dialled'] as const) {
    await using joiner = await node(`joiner ${again}`, { member: false })
    await joiner.mesh.dial(member.mesh.addresses(), timeoutSignal())
    assert.ok(!member.mesh.members().includes(joiner.id))
    joiner.member = true
    if (again === 'present') await joiner.mesh.presentMembership()
    else if (again === 'dial') await joiner.mesh.dial(member.mesh.addresses(), timeoutSignal())
    else await member.mesh.presentMembership()
    await Promise.all([
      joiner.event('member-connected', member.id),
      member.event('member-connected', joiner.id)
    ])
  }
})

test('gossip and the DHT accept a host that joined on an open connection', async () => {
  await using member = await node('member')
  await using joiner = await node('joiner', { member: false })
  const { promise, resolve } = Promise.withResolvers<string>()
  member.mesh.subscribe('records', (data) => {
    resolve(text(data))
    return 'accept'
  })
  for (const { mesh } of [member, joiner]) {
    mesh.setDhtValidator(
      () => true,
      () => 0
    )
  }
  await joiner.mesh.dial(member.mesh.addresses(), timeoutSignal())
  joiner.member = true
  await joiner.mesh.presentMembership()
  await waitForSubscribers(joiner, 'records', 1)
  await joiner.mesh.publish('records', bytes('news'))
  assert.equal(await promise, 'news')
  await joiner.mesh.putDhtValue('key', bytes('v'), timeoutSignal())
  await found(member, 'key', 'v')
})

test('disconnects an idle stranger after the time-out', async () => {
  await using member = await node('member', { bounds: { strangerIdleMs: 100, membershipExchangeMs: 50 } })
  await using enemy = await rogue()
  const connection = await connect(enemy, member)
  await closed(connection)
  assert.deepEqual(member.mesh.members(), [])
})

test("keeps a stranger's connection while its join is answered, up to the maximum lifetime", async () => {
  await using member = await node('member', { bounds: { strangerIdleMs: 500, strangerLifetimeMs: 5_000 } })
  await using stranger = await node('stranger', { member: false })
  const { promise: over, resolve } = Promise.withResolvers<void>()
  const begun = new Set<string>()
  member.mesh.serve('join', { allowStrangers: true, maxRequestBytes: 100 }, async (body, _from, signal) => {
    begun.add(text(body))
    // Three times the idle time-out.
    if (text(body) === 'slow') await setTimeout(1_500)
    else {
      await once(signal, 'abort')
      resolve()
    }
    return body
  })
  // On a busy machine the connection may reach the idle time-out before the first request arrives.
  const ask = async (what: string): Promise<string> => {
    for (;;) {
      await stranger.mesh.dial(member.mesh.addresses(), timeoutSignal())
      try {
        return text(await stranger.mesh.request(member.id, 'join', bytes(what), timeoutSignal()))
      } catch (error: unknown) {
        if (begun.has(what)) throw error
        // Lets the closing connection end: until then `dial` returns it at once.
        await setTimeout(10)
      }
    }
  }
  assert.equal(await ask('slow'), 'slow')
  await assert.rejects(
    ask('endless'),
    (error: unknown) => error instanceof ViolinError && error.code !== 'timeout'
  )
  await over
})

test('limits the requests of all strangers together, without affecting members', async () => {
  await using member = await node('member')
  await using other = await node('other')
  await using one = await node('one', { member: false })
  await using two = await node('two', { member: false })
  let joins = 0
  member.mesh.serve('join', { allowStrangers: true, maxRequestBytes: 100 }, async (body) => {
    joins++
    return body
  })
  member.mesh.serve('echo', { maxRequestBytes: 100 }, async (body) => body)
  await join(other, member)
  for (const { mesh } of [one, two]) await mesh.dial(member.mesh.addresses(), timeoutSignal())
  const started = performance.now()
  const requests = Array.from({ length: 200 }, (_, i) =>
    (i % 2 === 0 ? one : two).mesh.request(member.id, 'join', bytes('x'), timeoutSignal())
  )
  const refusals = (await Promise.allSettled(requests)).filter(({ status }) => status === 'rejected').length
  const seconds = (performance.now() - started) / 1000
  // On a busy machine enough time may pass for all of them to be allowed.
  const allowed = strangerRequestBurst + strangerRequestsPerSecond * seconds
  assert.ok(refusals > 0 || allowed >= 200, `${refusals} refused in ${seconds} s`)
  assert.equal(joins + refusals, 200)
  assert.ok(joins <= allowed, `${joins}`)
  assert.equal(text(await other.mesh.request(member.id, 'echo', bytes('still'), timeoutSignal())), 'still')
})

test('limits the number of strangers: disconnects the oldest, never members', async () => {
  await using member = await node('member', { bounds: { maxStrangers: 4 } })
  await using other = await node('other')
  await join(other, member)
  const enemies: (Libp2p & AsyncDisposable)[] = []
  try {
    const connections: Connection[] = []
    while (enemies.length < 5) {
      const enemy = await rogue()
      enemies.push(enemy)
      connections.push(await connect(enemy, member))
    }
    await closed(connections[0] as Connection)
    assert.deepEqual(member.mesh.members(), [other.id])
    // The last one is still served.
    const last = connections.at(-1) as Connection
    const stream = await last.newStream('/ipfs/ping/1.0.0', { signal: timeoutSignal() })
    const echo = once(stream as unknown as EventTarget, 'message', { signal: timeoutSignal() })
    stream.send(new Uint8Array(32))
    await echo
  } finally {
    await Promise.all(enemies.map(async (enemy) => enemy.stop()))
  }
})

test('handles invalid presentations safely', async () => {
  await using member = await node('member', { bounds: { membershipExchangeMs: 300 } })
  const frames: readonly [string, Uint8Array][] = [
    ['a length of 2^53', Uint8Array.from([255, 255, 255, 255, 255, 255, 255, 15])],
    ['a length that never ends', new Uint8Array(64).fill(0x80)],
    ['more than is allowed', Uint8Array.from([0x82, 0x80, 0x01, ...new Uint8Array(16_386)])],
    ['another host’s badge', Uint8Array.from([5, ...bytes('badge')])]
  ]
  for (const [name, frame] of frames) {
    await using enemy = await rogue()
    const connection = await connect(enemy, member)
    const stream = await connection.newStream(`${prefix}/member/1`, { signal: timeoutSignal() })
    stream.send(frame)
    // The peer answers only after the verdict that the protocol requires.
    if (name.startsWith('another')) stream.send(Uint8Array.from([1, 1]))
    await closed(connection)
    assert.deepEqual(member.mesh.members(), [], name)
  }
})

test('closes connections that send no libp2p data', async () => {
  await using member = await node('member')
  await using other = await node('other')
  const [, host, port] = /ip4\/([^/]+)\/tcp\/(\d+)/.exec(member.mesh.addresses()[0] ?? '') ?? []
  for (const garbage of [
    new Uint8Array(4096),
    createHash('sha512').update('x').digest(),
    bytes('GET / HTTP/1.1\r\n\r\n')
  ]) {
    const socket = createConnection(Number(port), host)
    await once(socket, 'connect', { signal: timeoutSignal() })
    const { promise: ended, resolve } = Promise.withResolvers<void>()
    socket.on('close', () => resolve())
    // Ends with a reset or regularly, depending on the timing.
    socket.on('error', () => undefined)
    socket.end(garbage)
    socket.resume()
    await ended
  }
  await join(other, member)
})
