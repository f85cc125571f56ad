/**
 * An emulated NIC of QEMU as a port. QEMU's `-netdev stream` sends each frame after its length in four bytes, big
 * endian, without offload. The sender may be a compromised machine.
 */
import { dropReason } from '#frame/drops.ts'
import { ethernetHeaderBytes, maxFrameBytes } from '#frame/ethernet.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { epollEvents } from '#syscalls/epoll.ts'
import { allocate, close, errno, free, lastErrno, readInto } from '#syscalls/libc.ts'
import { acceptUnix, sendFrom } from '#syscalls/sockets/unix-socket.ts'
import type { Arena, DescriptorWatcher, Port, PortEvents } from '../base/port.ts'

const lengthBytes = 4
/** Two VLAN tags on top of the MTU. */
const tagBytes = 8
/** Bytes of the buffer for each direction: two frames of the longest kind, or 86 of 1,500 bytes. */
const bufferBytes = 2 * (lengthBytes + maxFrameBytes)

export interface StreamPortOptions {
  /** A listening, non-blocking AF_UNIX stream socket. The port takes ownership of it. */
  readonly listenFd: number
  readonly mtu: number
}

/** Waits for a machine on `listenFd`; calls `up` when it has connected. Throws SyscallError. */
export function openStreamPort(
  options: StreamPortOptions,
  watcher: DescriptorWatcher,
  events: PortEvents
): Port {
  return new StreamPort(options, watcher, events)
}

class StreamPort implements Port {
  readonly takesOffload = false
  readonly #watcher: DescriptorWatcher
  readonly #events: PortEvents
  readonly #maxBytes: number
  /** The listening socket, and then the connection. */
  #fd: number
  #state: 'listening' | 'connected' | 'down' | 'closed' = 'listening'
  /** Bytes from the machine; those before `#inputAt` are handled. */
  readonly #input = allocate(bufferBytes)
  #inputAt = 0
  #inputEnd = 0
  /** Bytes for which the socket had no room yet. */
  readonly #output = allocate(bufferBytes)
  #outputEnd = 0
  #waitsForRoom = false

  constructor({ listenFd, mtu }: StreamPortOptions, watcher: DescriptorWatcher, events: PortEvents) {
    this.#fd = listenFd
    this.#maxBytes = ethernetHeaderBytes + tagBytes + mtu
    this.#watcher = watcher
    this.#events = events
    watcher.watch(listenFd, epollEvents.in, () => this.#accept())
  }

  receive(arena: Arena, max: number): number {
    if (this.#state !== 'connected') return 0
    if (this.#nextLength() < 0) this.#read()
    const before = arena.count
    // Invalid frames count towards `max` too, so that a machine cannot block the loop with them.
    for (let taken = 0; taken < max; taken++) {
      const length = this.#nextLength()
      if (length < 0 || arena.end + offloadHeaderBytes + length > arena.bytes.length) break
      const at = this.#inputAt + lengthBytes
      this.#inputAt = at + length
      if (length < ethernetHeaderBytes || length > this.#maxBytes)
        this.#events.dropped(dropReason['bad-frame'])
      else addFrame(arena, this.#input.bytes.subarray(at, at + length))
    }
    // The socket does not announce frames that are read already.
    if (this.#nextLength() >= 0) this.#events.readable()
    return arena.count - before
  }

  send(arena: Arena, offset: number, length: number): boolean {
    const frameBytes = length - offloadHeaderBytes
    const fits = (): boolean => this.#outputEnd + lengthBytes + frameBytes <= bufferBytes
    if (!fits()) this.flush()
    if (this.#state !== 'connected') return this.#drop('interface-down')
    if (frameBytes > this.#maxBytes) return this.#drop('too-long')
    if (!fits()) return this.#drop('interface-busy')
    const { bytes, view } = this.#output
    view.setUint32(this.#outputEnd, frameBytes)
    bytes.set(
      arena.bytes.subarray(offset + offloadHeaderBytes, offset + length),
      this.#outputEnd + lengthBytes
    )
    this.#outputEnd += lengthBytes + frameBytes
    return true
  }

  setCarrier(up: boolean): void {
    this.#events.carrier(up)
  }

  flush(): void {
    if (this.#state === 'connected' && this.#outputEnd > 0 && !this.#waitsForRoom) this.#write()
  }

  close(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#watcher.unwatch(this.#fd)
    close(this.#fd)
    free(this.#input)
    free(this.#output)
  }

  #accept(): void {
    const fd = acceptUnix(this.#fd)
    if (fd < 0) return
    this.#watcher.unwatch(this.#fd)
    close(this.#fd)
    this.#fd = fd
    this.#state = 'connected'
    this.#watcher.watch(fd, epollEvents.in, (ready) => {
      if ((ready & epollEvents.out) !== 0) this.#write()
      if ((ready & ~epollEvents.out) !== 0) this.#events.readable()
    })
    this.#events.up()
  }

  /** Returns the length of the next frame from the machine; -1 until all of it is read. */
  #nextLength(): number {
    const bytes = this.#inputEnd - this.#inputAt - lengthBytes
    if (bytes < 0) return -1
    const length = this.#input.view.getUint32(this.#inputAt)
    return length <= bytes ? length : -1
  }

  #read(): void {
    const { address, bytes } = this.#input
    bytes.copyWithin(0, this.#inputAt, this.#inputEnd)
    this.#inputEnd -= this.#inputAt
    this.#inputAt = 0
    if (this.#inputEnd === bufferBytes) return this.#end('frame is too long')
    const count = readInto(this.#fd, address + this.#inputEnd, bufferBytes - this.#inputEnd)
    if (count > 0) this.#inputEnd += count
    else if (count === 0 || lastErrno() !== errno.EAGAIN) this.#end('the machine closed the device')
  }

  #write(): void {
    const count = sendFrom(this.#fd, this.#output.address, this.#outputEnd)
    if (count < 0 && lastErrno() !== errno.EAGAIN) return this.#end('the machine closed the device')
    if (count > 0) {
      this.#output.bytes.copyWithin(0, count, this.#outputEnd)
      this.#outputEnd -= count
    }
    if (this.#waitsForRoom === this.#outputEnd > 0) return
    this.#waitsForRoom = this.#outputEnd > 0
    this.#watcher.change(this.#fd, epollEvents.in | (this.#waitsForRoom ? epollEvents.out : 0))
  }

  #drop(reason: keyof typeof dropReason): false {
    this.#events.dropped(dropReason[reason])
    return false
  }

  #end(reason: string): void {
    this.#state = 'down'
    this.#watcher.unwatch(this.#fd)
    this.#events.down(reason)
  }
}

function addFrame(arena: Arena, frame: Uint8Array): void {
  const at = arena.end
  arena.bytes.fill(0, at, at + offloadHeaderBytes)
  arena.bytes.set(frame, at + offloadHeaderBytes)
  arena.offset[arena.count] = at
  arena.length[arena.count++] = offloadHeaderBytes + frame.length
  arena.end = (at + offloadHeaderBytes + frame.length + 7) & ~7
}
