/** Connects a TAP to the worker as a port. */
import { dropReason } from '#frame/drops.ts'
import { maxFrameBytes } from '#frame/ethernet.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { epollEvents } from '#syscalls/epoll.ts'
import { openNetlinkSocket } from '#syscalls/jails/enter.ts'
import { indexOf, unsentFrames } from '#syscalls/jails/rtnetlink.ts'
import { close, errno, lastErrno, SyscallError, writeFrom } from '#syscalls/libc.ts'
import { frameLengths, readFrames } from '#syscalls/read-frames.ts'
import {
  isTapUp,
  openTapNetwork,
  setTapCarrier,
  supportsLongUdp,
  tapHeaderBytes,
  tapName
} from '#syscalls/tap.ts'
import { type Arena, type Port, type PortEvents, type DescriptorWatcher } from '../base/port.ts'

/** Length of the longest frame, offload header included. */
const longestBytes = offloadHeaderBytes + maxFrameBytes

/** Opens a port on the TAP descriptor `fd` (non-blocking, IFF_NO_PI), which is closed with the port. */
export function openTapPort(fd: number, watcher: DescriptorWatcher, events: PortEvents): Port {
  return new TapPort(fd, watcher, events)
}

export class TapPort implements Port {
  readonly takesOffload: boolean
  readonly takesLongUdp: boolean
  /** Length of the offload header that frames need in the arena but lack on the TAP: the whole header, or 0. */
  readonly #missing: number
  readonly #fd: number
  readonly #watcher: DescriptorWatcher
  readonly #events: PortEvents
  /** Whether a batch was full since the last count. Otherwise the queue has not overflowed. */
  #hadBacklog = false
  #overflows = 0

  constructor(fd: number, watcher: DescriptorWatcher, events: PortEvents) {
    this.#fd = fd
    this.#watcher = watcher
    this.#events = events
    this.takesOffload = tapHeaderBytes(fd) === offloadHeaderBytes
    this.takesLongUdp = this.takesOffload && supportsLongUdp(fd)
    this.#missing = this.takesOffload ? 0 : offloadHeaderBytes
    watcher.watch(fd, epollEvents.in, (ready) => this.#ready(ready))
    events.up()
  }

  receive(arena: Arena, max: number): number {
    const missing = this.#missing
    const start = arena.address + arena.end
    const end = arena.address + arena.bytes.length
    const count = readFrames(this.#fd, start, end, missing, longestBytes - missing, max)
    for (let i = 0; i < count; i++) {
      const at = arena.end
      const length = missing + (frameLengths[i] as number)
      if (missing > 0) arena.bytes.fill(0, at, at + missing)
      arena.offset[arena.count] = at
      arena.length[arena.count++] = length
      arena.end = (at + length + 7) & ~7
    }
    this.#hadBacklog ||= count === max
    return count
  }

  countOverflows(): void {
    if (!this.#hadBacklog) return
    this.#hadBacklog = false
    try {
      const total = this.readOverflows()
      if (total > this.#overflows) this.#events.dropped(dropReason['forwarder-busy'], total - this.#overflows)
      this.#overflows = total
    } catch (error: unknown) {
      // The TAP is gone, or in a namespace of the host.
      if (!(error instanceof SyscallError)) throw error
    }
  }

  /** Throws SyscallError. */
  protected readOverflows(): number {
    using descriptors = new DisposableStack()
    const network = descriptors.adopt(openTapNetwork(this.#fd), close)
    const socket = descriptors.adopt(openNetlinkSocket(network), close)
    return unsentFrames(socket, indexOf(socket, tapName(this.#fd)))
  }

  send(arena: Arena, offset: number, length: number): boolean {
    const frame = arena.address + offset + this.#missing
    if (writeFrom(this.#fd, frame, length - this.#missing) >= 0) return true
    // EIO: the interface is down.
    const isDown = lastErrno() === errno.EIO
    this.#events.dropped(dropReason[isDown ? 'interface-down' : 'interface-busy'])
    return false
  }

  setCarrier(up: boolean): void {
    setTapCarrier(this.#fd, up)
  }

  isInterfaceUp(): boolean {
    return isTapUp(this.#fd)
  }

  flush(): void {
    // Every frame was written at once.
  }

  close(): void {
    this.#watcher.unwatch(this.#fd)
    close(this.#fd)
  }

  #ready(ready: number): void {
    if ((ready & epollEvents.in) !== 0) this.#events.readable()
    else if ((ready & epollEvents.error) !== 0) this.#events.down('the TAP device is gone')
  }
}
