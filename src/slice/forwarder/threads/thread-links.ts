/**
 * Connects the forwarding threads of a slice. Each message has a header of 32 bytes:
 *
 *     0 struct sockaddr │ 28 length of each datagram u32 │ 32 datagrams
 *     0 zero │ 32 frames
 *
 * - **Datagrams:** the kernel may combine datagrams of several threads to one message, which one of them receives
 *   (UDP_GRO). This thread passes them on. A message without datagrams means that its source refused one, which the
 *   kernel also reports to any thread.
 * - **Frames:** a thread with vLANs can let others encrypt and decrypt its frames (passed-frames.ts).
 */
import { threadShift, phaseAt } from '#frame/trunk/datagram.ts'
import { flowOf } from '#frame/queues/flow.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { allocate, type NativeMemory, readInto } from '#syscalls/libc.ts'
import { type Ip, readIp, readPort, sockaddrBytes, writeSockaddr } from '#syscalls/sockets/socket-address.ts'
import { sendMessage } from '#syscalls/sockets/socket-pair.ts'
import { passedBytes } from '../base/buffers.ts'
import type { ThreadDescriptors } from '../base/contract.ts'
import { type PassedFrame, PassedFrames, readFrames } from './passed-frames.ts'

const lengthAt = sockaddrBytes
const headerBytes = 32

/** Several datagrams of one source, one after the other in memory. */
export interface DatagramRun {
  readonly at: number
  readonly bytes: number
  /** Length of each datagram; the last one may be shorter. */
  readonly segment: number
  readonly ip: Ip
  readonly port: number
}

export interface MessageHandler {
  /** Without datagrams: the host at this address refused one. */
  datagrams(run: DatagramRun): void
  frame(frame: PassedFrame, at: number, length: number): void
}

export class ThreadLinks {
  readonly inbox: number
  readonly #threads: ThreadDescriptors
  readonly #memory: NativeMemory
  /** Area of the memory for a received message. */
  readonly #messageAt: number
  readonly #header = allocate(headerBytes)
  /** Header of a message with frames. */
  readonly #noSource = allocate(headerBytes)
  /** Frames that wait until this turn ends, by their thread. */
  readonly #frames = new Map<number, PassedFrames>()

  constructor(threads: ThreadDescriptors, memory: NativeMemory, messageAt: number) {
    this.inbox = threads.inbox
    this.#threads = threads
    this.#memory = memory
    this.#messageAt = messageAt
  }

  /** Number of this thread. */
  get own(): number {
    return this.#threads.own
  }

  /** Returns whether the datagram at `at` belongs to another thread. */
  isForeign(at: number): boolean {
    return this.#threadOf(at) !== this.own
  }

  /** Sends the datagrams of other threads to these threads. */
  passOn({ at: start, bytes, segment, ip, port }: DatagramRun): void {
    const end = start + bytes
    for (let at = start; at < end;) {
      const thread = this.#threadOf(at)
      const from = at
      while (at < end && this.#threadOf(at) === thread) at += segment
      if (thread !== this.own)
        this.#send(thread, { at: from, bytes: Math.min(at, end) - from, segment, ip, port })
    }
  }

  /** Tells all other threads that the host at an address refused a datagram. */
  passOnRefusal(ip: Ip, port: number): void {
    for (const thread of this.#threads.outboxes.keys())
      if (thread !== this.own) this.#send(thread, { at: 0, bytes: 0, segment: 0, ip, port })
  }

  /**
   * Lets one of these threads send a frame, the same one for all frames of a flow. Returns false if it is this thread,
   * which must then send the frame itself.
   */
  passToSender(
    threads: readonly number[],
    frame: Pick<PassedFrame, 'peer' | 'tag' | 'source'>,
    at: number,
    length: number
  ): boolean {
    const flow = flowOf(this.#memory.view, at, length) >>> 0
    const sender = threads[flow % threads.length] as number
    if (sender === this.own) return false
    this.#pass(sender, { ...frame, thread: this.own, isReceived: false }, at, length)
    return true
  }

  /** Gives a received frame to the thread to which its vLAN belongs. */
  passToOwner(thread: number, frame: Pick<PassedFrame, 'peer' | 'tag'>, at: number, length: number): void {
    this.#pass(thread, { ...frame, thread, isReceived: true, source: 0 }, at, length)
  }

  /** Keeps a frame for another thread until the end of this turn. */
  #pass(to: number, frame: PassedFrame, at: number, length: number): void {
    // A hostile peer can name a thread that does not exist.
    if (this.#threads.outboxes[to] === undefined) return
    const bytes = length + offloadHeaderBytes
    const frames = this.#frames.get(to) ?? new PassedFrames(passedBytes - headerBytes)
    this.#frames.set(to, frames)
    if (!frames.hasRoom(bytes)) this.#flush(to, frames)
    frames.add(frame, this.#memory.bytes, at - offloadHeaderBytes, bytes)
  }

  /** Ends a turn: sends the passed frames. */
  flush(): void {
    for (const [thread, frames] of this.#frames) this.#flush(thread, frames)
  }

  /** Handles the next message from another thread; returns false if there is none. The next call overwrites it. */
  receive(handler: MessageHandler): boolean {
    const { address, view } = this.#memory
    const at = this.#messageAt
    const length = readInto(this.inbox, address + at, passedBytes)
    if (length < headerBytes) return false
    if (view.getUint16(at, true) === 0)
      readFrames(view, at + headerBytes, at + length, (...frame) => handler.frame(...frame))
    else
      handler.datagrams({
        at: at + headerBytes,
        bytes: length - headerBytes,
        segment: view.getUint32(at + lengthAt, true),
        ip: readIp(view, at),
        port: readPort(view, at)
      })
    return true
  }

  #threadOf(at: number): number {
    return (this.#memory.bytes[at + phaseAt] as number) >>> threadShift
  }

  #flush(thread: number, frames: PassedFrames): void {
    const outbox = this.#threads.outboxes[thread]
    if (frames.bytes > 0 && outbox !== undefined)
      sendMessage(outbox, this.#noSource.address, headerBytes, frames.address, frames.bytes)
    frames.clear()
  }

  /** Sends a message. It is lost if the other thread has not received earlier ones in time. */
  #send(thread: number, { at, bytes, segment, ip, port }: DatagramRun): void {
    const outbox = this.#threads.outboxes[thread]
    if (outbox === undefined) return
    const { view, address } = this.#header
    writeSockaddr(view, 0, ip, port)
    view.setUint32(lengthAt, segment, true)
    sendMessage(outbox, address, headerBytes, this.#memory.address + at, bytes)
  }
}
