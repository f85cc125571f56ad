/** A trunk's socket survives all errors that the network can cause, and errors of one peer do not affect others. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { execFileSync } from 'node:child_process'
import { after, test } from 'node:test'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { onesComplement } from '#frame/checksum.ts'
import { Epoll, epollEvents } from '#syscalls/epoll.ts'
import { allocate, check, close, free, libc, SyscallError } from '#syscalls/libc.ts'
import { ReceiveBatch, SendBatch } from '#syscalls/sockets/mmsg.ts'
import { inNetworkNamespaceFd, newNetworkNamespace } from '#syscalls/netns.ts'
import { supportsSegmentation, enableCoalescing, ErrorQueue, openUdp } from '#syscalls/sockets/udp.ts'
import { writeSockaddr } from '#syscalls/sockets/socket-address.ts'
import { needs } from '../../support/abilities.ts'

const options = needs('root')
/** Linux 7 has no UDP-Lite. */
const hasUdpLite = /^UDP-?Lite /im.test(readFileSync('/proc/net/protocols', 'utf8'))
const udpLiteOptions = { skip: options.skip || (hasUdpLite ? false : 'this kernel has no UDP-Lite') }
const ip = (text: string): number => parseIpv4(text) ?? assert.fail(text)
const loopback = ip('127.0.0.1')
const memory = allocate(1 << 20)
const slotBytes = 2048
const runLength = 20
const received = new ReceiveBatch(memory, 64 * slotBytes, 8, 65_536)
const errors = new ErrorQueue()
after(() => free(memory))

const socketCall = libc.func('int socket(int domain, int type, int protocol)')
const bindCall = libc.func('int bind(int fd, uint64_t address, uint32_t length)')
const sendCall = libc.func(
  'int64_t sendto(int fd, uint64_t buffer, uint64_t length, int flags, uint64_t to, uint32_t toLength)'
)
const AF_INET = 2
const SOCK_DGRAM = 2
const SOCK_RAW = 3
const IPPROTO_ICMP = 1
const IPPROTO_UDP = 17
const IPPROTO_UDPLITE = 136

/** A namespace with sockets of two ends in it, and a raw one that plays the routers between them. */
class Net implements Disposable {
  readonly #namespace = newNetworkNamespace()
  readonly #epoll = new Epoll()
  readonly #fds: number[] = []

  constructor() {
    this.run('ip link set lo up')
  }

  /** Runs a shell script in the namespace. */
  run(script: string): void {
    this.inside(() => execFileSync('sh', ['-ec', script]))
  }

  inside<T>(make: () => T): T {
    return inNetworkNamespaceFd(this.#namespace, make)
  }

  open(address = loopback): { readonly fd: number; readonly port: number } {
    const socket = this.inside(() => openUdp(0, 0, address))
    this.own(socket.fd)
    enableCoalescing(socket.fd)
    return socket
  }

  own(fd: number): number {
    this.#fds.push(fd)
    return fd
  }

  /** Waits until a socket has something to report. */
  wait(fd: number): void {
    this.#epoll.add(fd, epollEvents.in)
    assert.equal(this.#epoll.wait(5_000), 1)
    this.#epoll.remove(fd)
  }

  [Symbol.dispose](): void {
    this.#epoll.close()
    for (const fd of [...this.#fds, this.#namespace]) close(fd)
  }
}

/** Adds datagrams of equal length to one address to a batch. */
function fill(batch: SendBatch, to: string, port: number, length = 1_000): void {
  for (let i = 0; i < runLength; i++) batch.commit(batch.acquire(), length, ip(to), port)
}

/** Sends an ICMP message about a datagram from port `from` to port `to` of the loopback address. */
function answer(raw: number, type: number, code: number, from: number, to: number): void {
  const length = 8 + 20 + 8
  const { view, bytes, address } = memory
  bytes.fill(0, 0, length + 16)
  view.setUint8(0, type)
  view.setUint8(1, code)
  // Next-hop MTU, for "fragmentation needed".
  view.setUint16(6, 1_300)
  const header = 8
  view.setUint8(header, 0x45)
  view.setUint16(header + 2, 1_028)
  view.setUint8(header + 9, IPPROTO_UDP)
  view.setUint32(header + 12, loopback)
  view.setUint32(header + 16, loopback)
  view.setUint16(header + 20, from)
  view.setUint16(header + 22, to)
  view.setUint16(2, onesComplement(bytes, 0, length))
  writeSockaddr(view, length, loopback, 0)
  check(sendCall(raw, address, length, 0, address + length, 16) as number, 'sendto')
}

/** Destination unreachable with each of its codes, time exceeded, parameter problem. */
const answers: readonly (readonly [type: number, code: number])[] = [
  ...Array.from({ length: 16 }, (_, code) => [3, code] as const),
  [11, 0],
  [12, 0]
]

test('no ICMP message stops a socket, loses a datagram or disables segmentation', options, () => {
  using net = new Net()
  const left = net.open()
  const right = net.open()
  const raw = net.own(
    net.inside(() => check(socketCall(AF_INET, SOCK_RAW, IPPROTO_ICMP) as number, 'socket'))
  )
  const batch = new SendBatch(memory, 0, 64, slotBytes, { segmented: true })
  const seen = new Set<number>()
  for (const [type, code] of answers) {
    const what = `ICMP type ${type}, code ${code}`
    // It stands before what waits to be read.
    batch.commit(batch.acquire(), 100, loopback, left.port)
    batch.flush(right.fd)
    answer(raw, type, code, left.port, right.port)
    net.wait(left.fd)
    assert.equal(received.receive(left.fd), 1, what)
    while (errors.next(left.fd)) seen.add(errors.error)
    // And before what is to be sent.
    answer(raw, type, code, left.port, right.port)
    net.wait(left.fd)
    fill(batch, '127.0.0.1', right.port)
    batch.flush(left.fd)
    net.wait(right.fd)
    assert.equal(received.receive(right.fd), 1, what)
    assert.equal(received.length(0), runLength * 1_000, what)
    while (errors.next(left.fd));
  }
  assert.equal(batch.dropped, 0)
  // ENETUNREACH, EHOSTUNREACH, ENOPROTOOPT, ECONNREFUSED, EMSGSIZE, EOPNOTSUPP, EHOSTDOWN, ENONET, EPROTO
  assert.deepEqual(
    [...seen].toSorted((a, b) => a - b),
    [64, 71, 90, 92, 95, 101, 111, 112, 113]
  )
})

test('a refused datagram to one peer does not affect others', options, () => {
  using net = new Net()
  net.run(`
    ip link add narrow mtu 1300 type veth peer name far
    ip addr add 10.9.0.1/24 dev narrow; ip link set narrow up; ip link set far up
    ip neigh add 10.9.0.2 lladdr 02:00:00:00:00:02 dev narrow
    ip link add full type veth peer name behind
    ip addr add 10.9.6.1/24 dev full; ip link set full up; ip link set behind up
    ip neigh add 10.9.6.2 lladdr 02:00:00:00:00:02 dev full
    tc qdisc add dev full root tbf rate 1kbit burst 100 limit 100
    ip route add blackhole 10.9.1.0/24
    ip route add unreachable 10.9.2.0/24
    ip route add prohibit 10.9.3.0/24
    ip addr add 10.9.4.1/32 dev lo
    nft 'add table ip t; add chain ip t o { type filter hook output priority 0; }; add rule ip t o ip daddr 10.9.4.1 drop'`)
  const left = net.open(0)
  const right = net.open(0)
  const batch = new SendBatch(memory, 0, 64, slotBytes, { segmented: true })
  // Too large for the device, a black hole, an unreachable and a prohibited route, a firewall, no route at all, a full queue.
  for (const bad of ['10.9.0.2', '10.9.1.1', '10.9.2.1', '10.9.3.1', '10.9.4.1', '10.9.5.1', '10.9.6.2']) {
    const before = batch.dropped
    fill(batch, bad, right.port, 1_400)
    fill(batch, '127.0.0.1', right.port)
    batch.flush(left.fd)
    assert.equal(batch.dropped - before, runLength, bad)
    net.wait(right.fd)
    assert.equal(received.receive(right.fd), 1, bad)
    assert.equal(received.length(0), runLength * 1_000, bad)
  }
})

test('sends datagrams one by one only on routes without segmentation', udpLiteOptions, () => {
  using net = new Net()
  const right = net.open(0)
  // UDP-Lite has the kernel answer as an IPsec route does: EIO.
  const [sender, receiver] = [0, 1].map(() =>
    net.own(net.inside(() => check(socketCall(AF_INET, SOCK_DGRAM, IPPROTO_UDPLITE) as number, 'socket')))
  ) as [number, number]
  writeSockaddr(memory.view, 0, loopback, 4_790)
  check(bindCall(receiver, memory.address, 16) as number, 'bind')
  const batch = new SendBatch(memory, 0, 64, slotBytes, { segmented: true })
  const slots = (fd: number): number => {
    net.wait(fd)
    let count = 0
    for (let more = received.receive(fd); more > 0; more = received.receive(fd)) count += more
    return count
  }
  fill(batch, '127.0.0.1', 4_790)
  batch.flush(sender)
  assert.equal(slots(receiver), runLength)
  const left = net.open(0)
  fill(batch, '127.0.0.1', right.port)
  batch.flush(left.fd)
  assert.equal(slots(right.fd), runLength)
  fill(batch, '127.0.0.2', right.port)
  batch.flush(left.fd)
  assert.equal(slots(right.fd), 1)
  assert.equal(batch.dropped, 0)
})

test('a call on an invalid socket throws', () => {
  assert.throws(
    () => received.receive(-1),
    (error: unknown) => error instanceof SyscallError && error.code === 'EBADF'
  )
  assert.equal(supportsSegmentation(-1), false)
})
