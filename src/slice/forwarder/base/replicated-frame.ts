/**
 * A broadcast or multicast frame for several hosts of a site. It has the tag 0, which no vSwitch assigns, and a trailer
 * after the Ethernet frame, big-endian:
 *
 *     Ethernet frame │ count × (host 8 │ tag u16) │ vSwitch 8 │ tag u16 │ count u8
 *
 * The last tag is the receiver's own one on its trunk to the vSwitch. The receiver sends the frame on to the listed hosts,
 * with their tags and an empty list. So a frame is sent on once, and becomes invalid with the term of its vSwitch.
 */
import type { HostKey } from '#core/base/ids.ts'
import { maxNeighbours } from '#core/layout/replication.ts'
import { ethernetHeaderBytes, maxFrameBytes } from '#frame/ethernet.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { hostKeyBytes, readKey, writeKey } from './host-key.ts'

export const replicatedTag = 0
const receiverBytes: number = hostKeyBytes + 2

export interface Receiver {
  readonly host: HostKey
  /** The vSwitch's tag for this host. */
  readonly tag: number
}

export interface ReplicatedFrame {
  readonly vswitch: HostKey
  readonly tag: number
  readonly receivers: readonly Receiver[]
  /** Length of the Ethernet frame. */
  readonly length: number
}

export function trailerBytes(receivers: number): number {
  return (receivers + 1) * receiverBytes + 1
}

/** Bytes for one frame with the longest trailer, after an offload header. */
export const replicationAreaBytes: number = offloadHeaderBytes + maxFrameBytes + trailerBytes(maxNeighbours)

/** Writes the trailer at `at`, the end of the Ethernet frame; returns its length. */
export function writeTrailer(
  view: DataView,
  at: number,
  vswitch: HostKey,
  tag: number,
  receivers: readonly Receiver[]
): number {
  let next = at
  for (const receiver of [...receivers, { host: vswitch, tag }]) {
    writeKey(view, next, receiver.host)
    view.setUint16(next + hostKeyBytes, receiver.tag)
    next += receiverBytes
  }
  view.setUint8(next, receivers.length)
  return next + 1 - at
}

/** Reads the trailer of the `length` bytes at `at`; returns null if no Ethernet frame fits before it. */
export function readReplicatedFrame(view: DataView, at: number, length: number): ReplicatedFrame | null {
  if (length === 0) return null
  const count = view.getUint8(at + length - 1)
  const frameBytes = length - trailerBytes(count)
  if (frameBytes < ethernetHeaderBytes) return null
  const entry = (index: number): Receiver => {
    const next = at + frameBytes + index * receiverBytes
    return { host: readKey(view, next), tag: view.getUint16(next + hostKeyBytes) }
  }
  const { host, tag } = entry(count)
  const receivers = Array.from({ length: count }, (_, index) => entry(index))
  return { vswitch: host, tag, receivers, length: frameBytes }
}
