/** Real worker threads and UDP sockets on loopback; the mesh between the daemons is in memory. */
import assert from 'node:assert/strict'
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket as TcpSocket } from 'node:net'
import { duplexPair, type Duplex } from 'node:stream'
import { test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { HostId } from '#core/base/ids.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { silentLog } from '#core/base/log.ts'
import type { Mesh } from '#mesh/contract.ts'
import { DatagramRelay } from '#daemon/relay/datagram-relay.ts'
import { allocate, close } from '#syscalls/libc.ts'
import { SendBatch } from '#syscalls/sockets/mmsg.ts'
import { openUdp } from '#syscalls/sockets/udp.ts'
import { FakeNetwork } from '../fake-mesh.ts'

const home = 'home' as HostId
const cafe = 'cafe' as HostId
const office = 'office' as HostId
const loopback = parseIpv4('127.0.0.1') as number
const anyPort = [{ first: 0, last: 0 }]

/** Daemons that are all connected. */
class Daemons {
  readonly #network = new FakeNetwork()
  readonly #accept = new Map<HostId, (stream: Duplex, from: HostId) => void>()
  readonly #test: TestContext
  readonly #streams: Duplex[] = []
  #isCut = false
  readonly #acceptPlain = new Map<HostId, (socket: TcpSocket, from: HostId) => void>()
  /** Whether the daemons can open plain connections. */
  hasPlain = false

  constructor(t: TestContext) {
    this.#test = t
  }

  cutStreams(): void {
    this.#isCut = true
    for (const stream of this.#streams) stream.destroy()
  }

  start(self: HostId, isPermitted = true): DatagramRelay {
    const mesh = Object.assign(this.#network.join(self), {
      isMember: () => true,
      relayOf: () => null,
      isInTrunk: () => false,
      serveStream: (_: string, accept: (stream: Duplex, from: HostId) => void) =>
        this.#accept.set(self, accept),
      openStream: (peer: HostId) => {
        if (this.#isCut) return Promise.reject(new Error('cut'))
        const [near, far] = duplexPair()
        this.#streams.push(near, far)
        this.#accept.get(peer)?.(far, self)
        return Promise.resolve(near)
      },
      servePlainSockets: (accept: (socket: TcpSocket, from: HostId) => void) =>
        this.#acceptPlain.set(self, accept),
      openPlainSocket: async (peer: HostId) => {
        if (!this.hasPlain) return null
        const server = createServer().listen(0, '127.0.0.1')
        await once(server, 'listening')
        const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
        const [accepted] = (await once(server, 'connection')) as [TcpSocket]
        server.close()
        this.#acceptPlain.get(peer)?.(accepted, self)
        return socket
      }
    }) as unknown as Mesh
    const relay = new DatagramRelay({
      mesh,
      ports: anyPort,
      isPermitted: () => isPermitted,
      log: silentLog
    })
    this.#test.after(() => relay.close())
    return relay
  }
}

/** Stands for a slice: its datagrams have the receiver index of the other end. */
async function openSlice(t: TestContext, ip = '127.0.0.1'): Promise<Socket> {
  const socket = createSocket(ip === '::1' ? 'udp6' : 'udp4')
  t.after(() => socket.close())
  socket.bind(0, ip)
  await once(socket, 'listening')
  return socket
}

function datagram(receiver: number, text: string): Buffer {
  const bytes = Buffer.alloc(100)
  bytes.writeUInt32BE(receiver, 4)
  bytes.write(text, 16)
  return bytes
}

/** Returns whether a thread other than this one runs or waits for a processor. */
function isThreadRunning(): boolean {
  const threads = readdirSync('/proc/self/task').filter((id) => id !== String(process.pid))
  return threads.some((id) => /\) R /.test(readFileSync(`/proc/self/task/${id}/stat`, 'utf8')))
}

interface End {
  readonly slice: Socket
  /** The port to which the slice sends. */
  readonly port: number
  readonly index: number
}

/** Sends in both directions until datagrams arrive in both: the first ones only tell where their sender is. */
async function exchange(t: TestContext, one: End, other: End): Promise<void> {
  const there = datagram(other.index, 'there')
  const back = datagram(one.index, 'back')
  const timer = setInterval(() => {
    one.slice.send(there, one.port, one.slice.address().address)
    other.slice.send(back, other.port, other.slice.address().address)
  }, 20)
  t.after(() => clearInterval(timer))
  const signal = AbortSignal.timeout(5_000)
  const received = await Promise.all([other, one].map(({ slice }) => once(slice, 'message', { signal })))
  clearInterval(timer)
  assert.deepEqual(
    received.map(([bytes]) => bytes as Buffer),
    [there, back]
  )
}

test('a member relays between two slices, and tells each end the address of the other', async (t) => {
  const daemons = new Daemons(t)
  const one = daemons.start(home)
  const other = daemons.start(cafe)
  daemons.start(office)
  const near = await openSlice(t)
  const far = await openSlice(t)
  const { port } = await one.ask(office, 7, 8, false)
  assert.equal((await other.ask(office, 8, 7, false)).port, port)
  await exchange(t, { slice: near, port, index: 7 }, { slice: far, port, index: 8 })
  assert.deepEqual((await one.ask(office, 7, 8, true)).address, { ip: '127.0.0.1', port: far.address().port })
})

test('a member forwards datagrams that the kernel delivers together', async (t) => {
  const daemons = new Daemons(t)
  const one = daemons.start(home)
  const other = daemons.start(cafe)
  daemons.start(office)
  const near = openUdp(0, 0, loopback)
  const far = await openSlice(t)
  t.after(() => close(near.fd))
  const { port } = await one.ask(office, 7, 8, false)
  await other.ask(office, 8, 7, false)
  const memory = allocate(64 * 2048)
  const batch = new SendBatch(memory, 0, 64, 2048, { segmented: true })
  const received: number[] = []
  far.on('message', (bytes: Buffer) => received.push(bytes.readUInt32BE(16)))
  // The last goes to an unknown receiver, so that the others cannot be forwarded as one.
  for (const receivers of [Array<number>(40).fill(8), [...Array<number>(40).fill(8), 9]]) {
    received.length = 0
    while (received.length === 0) {
      far.send(datagram(7, 'here'), port, '127.0.0.1')
      await setTimeout(50)
      for (const [number, receiver] of receivers.entries()) {
        const slot = batch.acquire()
        memory.view.setUint32(batch.at(slot) + 4, receiver)
        memory.view.setUint32(batch.at(slot) + 16, number)
        batch.commit(slot, 1_400, loopback, port)
      }
      batch.flush(near.fd)
      for (let waits = 0; waits < 20 && received.length < 40; waits++) await setTimeout(50)
    }
    assert.deepEqual(
      received,
      Array.from({ length: 40 }, (_, number) => number)
    )
  }
})

test('a member without permission tells addresses only', async (t) => {
  const daemons = new Daemons(t)
  const one = daemons.start(home)
  const other = daemons.start(cafe)
  daemons.start(office, false)
  const near = await openSlice(t)
  const far = await openSlice(t)
  const { port } = await one.ask(office, 7, 8, false)
  await other.ask(office, 8, 7, false)
  far.on('message', () => assert.fail('it relays'))
  const timer = setInterval(() => {
    far.send(datagram(7, 'here'), port, '127.0.0.1')
    near.send(datagram(8, 'here'), port, '127.0.0.1')
  }, 20)
  const { address } = await one.ask(office, 7, 8, true)
  clearInterval(timer)
  assert.equal(address?.port, far.address().port)
})

for (const [what, end] of [
  ['their own connection', null],
  ['their connections to a relay', office]
] as const)
  test(`two daemons carry the datagrams of their slices over ${what}`, async (t) => {
    const daemons = new Daemons(t)
    const one = daemons.start(home)
    const other = daemons.start(cafe)
    daemons.start(office)
    const near = await openSlice(t)
    const far = await openSlice(t)
    if (end !== null) {
      await one.ask(end, 7, 8, false)
      await other.ask(end, 8, 7, false)
    }
    const { port } = one.openTunnel(end ?? cafe, { index: 7, port: near.address().port }, 8)
    const { port: otherPort } = other.openTunnel(end ?? home, { index: 8, port: far.address().port }, 7)
    await exchange(t, { slice: near, port, index: 7 }, { slice: far, port: otherPort, index: 8 })
  })

test('a relay is idle after a slice has closed its port', async (t) => {
  const daemons = new Daemons(t)
  const one = daemons.start(home)
  const other = daemons.start(cafe)
  const gone = createSocket('udp4').bind(0, '127.0.0.1')
  await once(gone, 'listening')
  const far = await openSlice(t)
  one.openTunnel(cafe, { index: 7, port: gone.address().port }, 8)
  const { port } = other.openTunnel(home, { index: 8, port: far.address().port }, 7)
  const timer = setInterval(() => far.send(datagram(7, 'here'), port, '127.0.0.1'), 20)
  await once(gone, 'message')
  gone.close()
  await setTimeout(200)
  clearInterval(timer)
  let busySamples = 0
  for (let sample = 0; sample < 20; sample++) {
    await setTimeout(20)
    if (isThreadRunning()) busySamples++
  }
  assert.ok(busySamples < 15, `a thread ran in ${busySamples} of 20 samples`)
})

for (const [what, end] of [
  ['two daemons', null],
  ['two daemons and the relay between them', office]
] as const)
  test(`plain connections carry the datagrams of ${what} without their streams`, async (t) => {
    const daemons = new Daemons(t)
    daemons.hasPlain = true
    const one = daemons.start(home)
    const other = daemons.start(cafe)
    daemons.start(office)
    const near = await openSlice(t)
    const far = await openSlice(t)
    if (end !== null) {
      await one.ask(end, 7, 8, false)
      await other.ask(end, 8, 7, false)
    }
    const { port } = one.openTunnel(end ?? cafe, { index: 7, port: near.address().port }, 8)
    const { port: otherPort } = other.openTunnel(end ?? home, { index: 8, port: far.address().port }, 7)
    const ends = [
      { slice: near, port, index: 7 },
      { slice: far, port: otherPort, index: 8 }
    ] as const
    await exchange(t, ...ends)
    await setTimeout(100)
    daemons.cutStreams()
    await exchange(t, ...ends)
  })

test('a member relays between a slice with IPv4 only and one with IPv6 only', async (t) => {
  const daemons = new Daemons(t)
  const one = daemons.start(home)
  const other = daemons.start(cafe)
  daemons.start(office)
  const near = await openSlice(t)
  const far = await openSlice(t, '::1')
  const { port } = await one.ask(office, 7, 8, false)
  await other.ask(office, 8, 7, false)
  await exchange(t, { slice: near, port, index: 7 }, { slice: far, port, index: 8 })
  assert.deepEqual((await one.ask(office, 7, 8, true)).address, { ip: '::1', port: far.address().port })
})
