import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { allocateBuffers } from '#slice/forwarder/base/buffers.ts'
import { TrunkSocket } from '#slice/forwarder/trunks/trunk-socket.ts'
import { UplinkQueue } from '#slice/forwarder/trunks/uplink-queue.ts'
import { close } from '#syscalls/libc.ts'
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { openUdp, unsentBytes } from '#syscalls/sockets/udp.ts'
import { needs, program } from '../../support/abilities.ts'
import { inNamespace, Underlay } from '../../slice/forwarder/underlay.ts'

const frameBytes = 1_400
const flood = 1
const other = 2

/** A forwarder's way to an uplink of 16 Mb/s, and a peer behind it. */
class BusyUplink implements Disposable {
  readonly fd: number
  readonly wire: TrunkSocket
  readonly queue: UplinkQueue
  /** Sources of the frames that were sent, by their tag. */
  readonly sent: number[] = []
  readonly #underlay = new Underlay('vu-')
  readonly #buffers = allocateBuffers()
  readonly #peer = parseIpv4('10.99.0.2') as number

  constructor() {
    const { host } = this.#underlay.site(1)
    const filter = 'root tbf rate 16mbit burst 1600 limit 64mb'.split(' ')
    inNamespace(host, 'tc', 'qdisc', 'add', 'dev', 'eth0', ...filter)
    inNamespace(host, 'ip', 'neigh', 'add', '10.99.0.2', 'lladdr', '02:00:00:00:00:02', 'dev', 'eth0')
    this.fd = inNetworkNamespace(`/run/netns/${host}`, () => openUdp(0, 0)).fd
    this.wire = new TrunkSocket(this.fd, this.#buffers)
    this.queue = new UplinkQueue(this.fd, this.#buffers)
  }

  /** Sends or queues frames of a source. */
  push(source: number, frames: number): void {
    for (let frame = 0; frame < frames; frame++) {
      if (this.queue.hasRoom(frameBytes)) this.#send(source)
      else this.queue.push(source, 0, source, this.#buffers.arenaAt, frameBytes)
    }
  }

  /** Ends a turn, as the forwarder does. */
  turn(): void {
    this.queue.release((_trunk, source) => this.#send(source))
    this.wire.flush()
    this.queue.remeasure()
    this.queue.endTurn()
    this.queue.nowMs = performance.now()
  }

  #send(source: number): void {
    this.sent.push(source)
    this.queue.take(frameBytes)
    this.wire.commitData(this.wire.acquireData(), frameBytes, this.#peer, 4_790)
  }

  [Symbol.dispose](): void {
    close(this.fd)
    this.#underlay[Symbol.dispose]()
  }
}

test(
  'beside a flood, frames of other machines and control datagrams wait for some milliseconds',
  needs('root', program('tc', 'iproute2')),
  () => {
    using uplink = new BusyUplink()
    const endMs = performance.now() + 1_000
    for (let nextMs = 0; performance.now() < endMs;) {
      if (performance.now() < nextMs) continue
      nextMs = performance.now() + 1
      uplink.push(flood, 10)
      uplink.turn()
    }
    // 16 Mb/s are 10 KB in 5 ms, which take twice as much kernel memory.
    assert.ok(unsentBytes(uplink.fd) < 80_000, `${unsentBytes(uplink.fd)} bytes wait in the kernel`)
    assert.ok(uplink.queue.isWaiting)
    uplink.push(other, 1)
    uplink.sent.length = 0
    while (uplink.sent.length === 0) uplink.turn()
    assert.equal(uplink.sent[0], other, 'a frame of another source is the next')
    // The device may send a frame at the same moment.
    const isQueued = Array.from({ length: 20 }, () => {
      const before = unsentBytes(uplink.fd)
      uplink.wire.commitControl(uplink.wire.acquireControl(), 100, parseIpv4('10.99.0.2') as number, 4_790)
      uplink.wire.flush()
      return unsentBytes(uplink.fd) > before
    })
    assert.ok(isQueued.includes(true), 'control datagrams do not wait')
  }
)
