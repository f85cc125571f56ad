/**
 * Frames that one forwarding thread gives to another. If a slice has threads without vLANs, these encrypt and decrypt
 * frames of the vLANs of others. All frames of a flow take the same way, so they stay in order.
 *
 *     0 peer, 8 bytes │ 8 tag u16 │ 10 thread u8 │ 11 direction u8 │ 12 source i32 │ 16 length u32 │ 20 zero u32
 *     24 offload header and Ethernet frame, padded to a multiple of 8
 */
import type { HostKey } from '#core/base/ids.ts'
import { maxFrameBytes } from '#frame/ethernet.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { allocate } from '#syscalls/libc.ts'
import { readKey, writeKey } from '../base/host-key.ts'

const headerBytes = 24

export interface PassedFrame {
  /** The host at the other end of the trunk. */
  readonly peer: HostKey
  /** The tag in the trunk of the thread to which the frame's vLAN belongs. */
  readonly tag: number
  /** The thread to which the vLAN belongs. */
  readonly thread: number
  /** Whether the frame came from the peer. Otherwise it is for the peer. */
  readonly isReceived: boolean
  /** The port or trunk that the frame comes from, numbered as in the fabric. */
  readonly source: number
}

/** The frames of one message. */
export class PassedFrames {
  bytes = 0
  readonly #memory

  constructor(maxBytes: number) {
    this.#memory = allocate(maxBytes)
  }

  get address(): number {
    return this.#memory.address
  }

  /** Returns whether a frame of `length` bytes fits, its offload header included. */
  hasRoom(length: number): boolean {
    return this.bytes + headerBytes + align(length) <= this.#memory.bytes.length
  }

  /** Adds the frame of `length` bytes at `start` in `memory`. */
  add(
    { peer, tag, thread, isReceived, source }: PassedFrame,
    memory: Uint8Array,
    start: number,
    length: number
  ): void {
    const { bytes, view } = this.#memory
    const at = this.bytes
    writeKey(view, at, peer)
    view.setUint16(at + 8, tag)
    view.setUint8(at + 10, thread)
    view.setUint8(at + 11, isReceived ? 1 : 0)
    view.setInt32(at + 12, source)
    view.setUint32(at + 16, length)
    bytes.set(memory.subarray(start, start + length), at + headerBytes)
    this.bytes = at + headerBytes + align(length)
  }

  clear(): void {
    this.bytes = 0
  }
}

/** Calls `handle` for each frame between `from` and `end`, with the offset and length of its Ethernet frame. */
export function readFrames(
  view: DataView,
  from: number,
  end: number,
  handle: (frame: PassedFrame, at: number, length: number) => void
): void {
  for (let at = from; at + headerBytes <= end;) {
    const length = view.getUint32(at + 16)
    if (length > offloadHeaderBytes + maxFrameBytes) return
    const frame = {
      peer: readKey(view, at),
      tag: view.getUint16(at + 8),
      thread: view.getUint8(at + 10),
      isReceived: view.getUint8(at + 11) === 1,
      source: view.getInt32(at + 12)
    }
    handle(frame, at + headerBytes + offloadHeaderBytes, length - offloadHeaderBytes)
    at += headerBytes + align(length)
  }
}

function align(bytes: number): number {
  return Math.ceil(bytes / 8) * 8
}
