/**
 * The vNIC of a virtual machine as a port of the forwarder: virtio-net over vhost-user (virtio 1.2, 5.1).
 * virtio-net and the forwarder use the same header before each frame (frame/offload.ts).
 *
 * To the machine: `send` copies a frame to the port's queue. `flush` writes the queued frames to the guest's buffers
 * in one call. Frames for which there are no buffers wait for the guest's next kick. From the machine:
 * `receive` copies frames to the arena, also in one call.
 *
 * While much data passes the port, the machine does not kick for its frames, and the loop polls the port instead. So
 * fewer processes have to wake up, and each of them handles several frames at a time. A UML machine also keeps to one
 * processor (machine-placement.ts).
 */
import { type DropIndex, dropReason } from '#frame/drops.ts'
import { ethernetHeaderBytes, maxFrameBytes, parseMac } from '#frame/ethernet.ts'
import { FrameQueue } from '#frame/queues/frame-queue.ts'
import { hasSegments, offloadHeaderBytes } from '#frame/offload.ts'
import type { Mac } from '#core/base/ids.ts'
import { allocate, free, type NativeMemory } from '#syscalls/libc.ts'
import { CopyList } from '#syscalls/shared-memory.ts'
import { type Arena, type Port, type PortEvents, type DescriptorWatcher } from '../forwarder/base/port.ts'
import { Backend, type VhostDevice } from './backend.ts'
import { VhostProtocolError } from './fault.ts'
import { readAll } from './guest-memory.ts'
import { MachinePlacement } from './machine-placement.ts'
import { type FrontEnd, version1Bit } from './protocol.ts'
import { maxSegments, type Ring } from './ring.ts'
import { TrafficRate } from './traffic-rate.ts'

/**
 * Maximum number of frames that wait for a guest's buffers: as many as a ring has entries. A longer queue would add
 * delay (256 frames take 1.5 ms at 2 Gbit/s), a shorter one would lose more frames.
 */
export const queuedFrames = 256
/** Bytes of the queue: eight frames of the longest kind, or 340 of 1,500 bytes. */
const queueBytes = 512 * 1024
/** Two VLAN tags on top of the MTU. */
const tagBytes = 8

/** Number of copies that a ring needs for `publish`. */
const spareCopies = 4

const receiveRing = 0
const transmitRing = 1

const features = {
  mtu: 1n << 3n,
  mac: 1n << 5n,
  /** The machine sends frames with offload: checksums (0), TCP segments of IPv4 and IPv6 (11, 12), with ECN (13). */
  sendsOffload: (1n << 0n) | (7n << 11n),
  /** The machine accepts frames with such offload (bits 1, 7, 8 and 9). */
  takesOffload: (1n << 1n) | (7n << 7n),
  mergeBuffers: 1n << 15n,
  status: 1n << 16n,
  /** LACP aggregates no card without them. */
  speedAndDuplex: 1n << 63n
} as const
/** The part of `sendsOffload` that every driver with offload accepts. */
const sendsChecksums = 1n << 0n
/** struct virtio_net_config: MAC 6, status 2, queue pairs 2, MTU 2, speed 4, duplex 1. */
const configBytes = 17
const statusAt = 6
const mtuAt = 10
const speedAt = 12
const duplexAt = 16
const linkUp = 1
const fullDuplex = 1
/** As that of a veth. It limits no rate. */
const speedMbits = 10_000
/** num_buffers in struct virtio_net_hdr_v1. */
const bufferCountAt = 10

/** Time without much data after which polling ends. */
const settleMs = 100

/** One list of copies for all ports of a thread: each call starts with an empty list. */
const copies = new CopyList()
/** Places the machines of all ports of a thread. */
const placement = new MachinePlacement()

export interface VhostPortOptions {
  /** A listening, non-blocking AF_UNIX stream socket. The port takes ownership of it. */
  readonly listenFd: number
  /** MAC of the machine's interface. */
  readonly mac: Mac
  readonly mtu: number
  /** Default: `uml`. */
  readonly frontEnd?: FrontEnd
  /** False: the machine gets no frame with offloads, whatever its driver accepts. */
  readonly offload?: boolean
}

export interface VhostPort extends Port {
  setCarrier(up: boolean): void
}

/** Waits for a machine on `listenFd`; calls `up` when its driver is ready. Throws SyscallError. */
export function openVhostPort(
  options: VhostPortOptions,
  watcher: DescriptorWatcher,
  events: PortEvents
): VhostPort {
  return new NetPort(options, watcher, events)
}

class NetPort implements VhostPort, VhostDevice {
  takesOffload = false
  isPolled = false
  readonly features: bigint = Object.values(features).reduce((all, bits) => all | bits, 0n)
  readonly rings = 2
  readonly frontEnd: FrontEnd
  readonly config: Uint8Array

  readonly #backend: Backend
  readonly #events: PortEvents
  readonly #offload: boolean
  /** Longest frame without segments, with its header. */
  readonly #maxBytes: number
  /** Frames for the machine that wait for its buffers. */
  #memory: NativeMemory | null
  readonly #queue: FrameQueue
  #receive: Ring | null = null
  #transmit: Ring | null = null
  #merges = false
  readonly #rate = new TrafficRate()
  #isBusy = false
  #lastBusyMs = -Infinity
  /** Whether chains of each ring were used since the last flush. */
  #receiveUsed = false
  #transmitUsed = false

  constructor(options: VhostPortOptions, watcher: DescriptorWatcher, events: PortEvents) {
    this.frontEnd = options.frontEnd ?? 'uml'
    this.config = configuration(options)
    this.#maxBytes = offloadHeaderBytes + ethernetHeaderBytes + tagBytes + options.mtu
    const memory = allocate(queueBytes)
    this.#memory = memory
    this.#queue = new FrameQueue(memory.bytes, queuedFrames)
    this.#events = events
    this.#offload = options.offload ?? true
    this.#backend = new Backend(options.listenFd, this, watcher, copies)
  }

  setCarrier(up: boolean): void {
    if (this.frontEnd === 'qemu') return this.#events.carrier(up)
    this.config[statusAt] = up ? linkUp : 0
    this.#backend.configChanged()
  }

  receive(arena: Arena, max: number): number {
    const ring = this.#transmit
    if (ring === null) return 0
    const before = arena.count
    const end = arena.end
    this.#backend.guard(() => this.#readFrames(ring, arena, max))
    if (this.#transmit === null) {
      arena.count = before
      return 0
    }
    this.#rate.add(arena.end - end)
    this.#adapt(performance.now())
    return arena.count - before
  }

  send(arena: Arena, offset: number, length: number): boolean {
    if (length > this.#maxBytes && !hasSegments(arena.bytes, offset))
      return this.#drop(dropReason['too-long'])
    if (this.#push(arena, offset, length)) return true
    this.#backend.guard(() => this.#writeQueue())
    if (this.#push(arena, offset, length)) return true
    return this.#drop(dropReason[this.#receive === null ? 'interface-down' : 'interface-busy'])
  }

  /** Adapts to the rate of the port, as described at the top of this file. */
  #adapt(nowMs: number): void {
    const isBusy = this.#rate.isHigh(nowMs)
    if (isBusy) this.#lastBusyMs = nowMs
    if (isBusy !== this.#isBusy) {
      this.#isBusy = isBusy
      this.#backend.guard(() => this.#transmit?.setKicks(!isBusy))
      if (this.#transmit === null) return
    }
    if (nowMs - this.#lastBusyMs >= settleMs) this.#endPolling()
    else if (this.frontEnd === 'qemu') this.isPolled = true
    else if (this.isPolled) placement.check(this.#backend.peerPid, nowMs)
    else this.#beginPolling(nowMs)
  }

  #beginPolling(nowMs: number): void {
    this.isPolled = true
    placement.begin(this.#backend.peerPid, nowMs)
  }

  #endPolling(): void {
    if (this.isPolled && this.frontEnd === 'uml') placement.end(this.#backend.peerPid)
    this.isPolled = false
  }

  #push(arena: Arena, offset: number, length: number): boolean {
    const isOpen = this.#memory !== null && this.#receive !== null
    if (!isOpen || !this.#queue.push(arena.bytes, offset, offset + length)) return false
    this.#rate.add(length)
    return true
  }

  flush(): void {
    this.#backend.guard(() => {
      if (this.#queue.count > 0) this.#writeQueue()
      if (this.#receiveUsed && (this.#receive?.wantsInterrupt() ?? false))
        this.#backend.interrupt(receiveRing)
      if (this.#transmitUsed && (this.#transmit?.wantsInterrupt() ?? false))
        this.#backend.interrupt(transmitRing)
      this.#receiveUsed = this.#transmitUsed = false
    })
  }

  close(): void {
    this.#backend.close()
    this.#freeQueue()
  }

  // VhostDevice, for the back end.

  started(index: number, ring: Ring): void {
    // With neither feature, the header before each frame is two bytes shorter.
    if (!this.#backend.accepted(version1Bit) && !this.#backend.accepted(features.mergeBuffers))
      throw new VhostProtocolError('its virtio driver is too old; choose the model e1000')
    if (index === receiveRing) {
      this.#receive = ring
    } else {
      this.#transmit = ring
      // The port may have been busy before the ring was stopped.
      this.#isBusy = false
      ring.setKicks(true)
    }
    if (this.#receive === null || this.#transmit === null) return
    this.#merges = this.#backend.accepted(features.mergeBuffers)
    this.takesOffload = this.#offload && this.#merges && this.#backend.accepted(features.takesOffload)
    this.#events.up()
  }

  stopped(index: number): void {
    if (index === receiveRing) {
      this.#receive = null
    } else {
      this.#transmit = null
      this.#endPolling()
    }
    if (this.#queue.count > 0) this.#events.dropped(dropReason['interface-down'], this.#queue.count)
    this.#queue.clear()
    this.#receiveUsed = this.#transmitUsed = false
  }

  kicked(index: number): void {
    if (index === transmitRing) {
      this.#events.readable()
      return
    }
    if (this.#queue.count > 0) this.flush()
  }

  ended(reason: string): void {
    this.#freeQueue()
    this.#events.down(reason)
  }

  /** Copies frames of the guest to the arena. */
  #readFrames(ring: Ring, arena: Arena, max: number): void {
    ring.fetch()
    const hasOffload = this.#backend.accepted(sendsChecksums)
    const longest = hasOffload ? offloadHeaderBytes + maxFrameBytes : this.#maxBytes
    const first = arena.count
    const end = arena.end
    copies.clear()
    // Invalid frames count towards `max` too, so that a guest cannot block the loop with them.
    for (let taken = 0; taken < max; taken++) {
      const fits = arena.bytes.length - arena.end >= longest && copies.free >= maxSegments + spareCopies
      if (!fits || !ring.take(false)) break
      if (ring.total <= longest && ring.total >= offloadHeaderBytes + ethernetHeaderBytes)
        this.#addFrame(ring, arena)
      else this.#events.dropped(dropReason['bad-frame'])
      ring.complete(0)
    }
    if (ring.staged === 0) return
    try {
      readAll(copies)
    } catch (error: unknown) {
      arena.count = first
      arena.end = end
      throw error
    }
    for (let i = first; i < arena.count; i++) {
      const at = arena.offset[i] as number
      // Without offload, headers have no meaning.
      if (!hasOffload) arena.bytes.fill(0, at, at + offloadHeaderBytes)
      // A frame of length 0 is invalid.
      if ((arena.length[i] as number) > this.#maxBytes && !hasSegments(arena.bytes, at)) arena.length[i] = 0
    }
    copies.clear()
    ring.publish()
    this.#transmitUsed = true
    // The guest will not kick again for the remaining frames, so schedule them for the next turn.
    if (ring.waiting > 0) this.#events.readable()
    // The loop flushes only ports with valid frames.
    if (arena.count === first) this.flush()
  }

  #addFrame(ring: Ring, arena: Arena): void {
    let target = arena.address + arena.end
    for (let i = 0; i < ring.segments; i++) {
      const length = ring.segmentLength[i] as number
      copies.add(ring.segmentAt[i] as number, target, length)
      target += length
    }
    arena.offset[arena.count] = arena.end
    arena.length[arena.count] = ring.total
    arena.count++
    // Aligned frames make checksums faster.
    arena.end = (arena.end + ring.total + 7) & ~7
  }

  /** Writes queued frames to the guest's buffers until no buffer is free. */
  #writeQueue(): void {
    const ring = this.#receive
    const memory = this.#memory
    if (ring === null || memory === null) return
    ring.fetch()
    copies.clear()
    while (this.#queue.count > 0) {
      if (copies.free < 2 * maxSegments) this.#publishReceive(ring)
      if (!this.#writeFrame(ring, memory)) break
      this.#queue.shift()
    }
    this.#publishReceive(ring)
  }

  #publishReceive(ring: Ring): void {
    if (ring.staged > 0) this.#receiveUsed = true
    ring.publish()
  }

  /** Writes the first queued frame. If there are too few buffers, uses none and returns false. */
  #writeFrame(ring: Ring, memory: NativeMemory): boolean {
    const { at, length } = this.#queue
    const mark = copies.count
    let written = 0
    let chains = 0
    while (written < length) {
      if (!ring.take(true)) {
        ring.undo(chains)
        copies.rewind(mark)
        return false
      }
      if (!this.#merges && ring.total < length) {
        // The frame does not fit into one of the driver's buffers, for example because of a second VLAN tag.
        ring.undoTake()
        this.#events.dropped(dropReason['too-long'])
        return true
      }
      const part = Math.min(ring.total, length - written)
      addPart(ring, memory.address + at + written, part)
      ring.complete(part)
      written += part
      chains++
    }
    memory.view.setUint16(at + bufferCountAt, chains, true)
    return true
  }

  #drop(reason: DropIndex): false {
    this.#events.dropped(reason)
    return false
  }

  #freeQueue(): void {
    if (this.#memory !== null) free(this.#memory)
    this.#memory = null
  }
}

/** Adds to the list the copies of `length` bytes at `privateAddress` to the buffers of the last taken chain. */
function addPart(ring: Ring, privateAddress: number, length: number): void {
  let copied = 0
  for (let i = 0; copied < length; i++) {
    // The caller has reserved enough copies for a frame in buffers of normal size.
    if (copies.free < spareCopies) throw new VhostProtocolError('frame in too many buffers')
    const part = Math.min(ring.segmentLength[i] as number, length - copied)
    copies.add(ring.segmentAt[i] as number, privateAddress + copied, part)
    copied += part
  }
}

function configuration({ mac, mtu }: VhostPortOptions): Uint8Array {
  const parts = parseMac(mac)
  if (parts === null) throw new RangeError(`"${mac}" is not a MAC`)
  const config = new Uint8Array(configBytes)
  const view = new DataView(config.buffer)
  view.setUint16(0, parts.high)
  view.setUint32(2, parts.low)
  view.setUint16(statusAt, linkUp, true)
  view.setUint16(mtuAt, mtu, true)
  view.setUint32(speedAt, speedMbits, true)
  view.setUint8(duplexAt, fullDuplex)
  return config
}
