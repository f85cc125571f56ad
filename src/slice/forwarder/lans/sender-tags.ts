/**
 * Lets the receivers on a partitioned vLAN know the port that sent a frame. Its source MAC does not say that if a machine has
 * added the MAC, as for a macvlan or VRRP. Such a frame travels inside another one, whose source is the MAC of the port:
 *
 *     0 destination │ 6 MAC of the port │ 12 type │ 14 the frame
 *
 * Both sides of a partition can use one added MAC, so a frame for an added MAC goes to all ports.
 */
import type { Mac } from '#core/base/ids.ts'
import { ethernetHeaderBytes, isGroup, macAt, macHigh, macNumber, maxFrameBytes } from '#frame/ethernet.ts'
import { dropReason } from '#frame/drops.ts'
import { hasOffload, offloadHeaderBytes } from '#frame/offload.ts'
import type { Buffers } from '../base/buffers.ts'

/** Local Experimental Ethertype 2 of IEEE 802. */
const tagType = 0x88b6

export class SenderTags {
  readonly #buffers: Buffers
  /** Those of the topology. */
  readonly #macs: ReadonlySet<number>

  constructor(buffers: Buffers, macs: Iterable<Mac>) {
    this.#buffers = buffers
    this.#macs = new Set(Array.from(macs, macNumber))
  }

  /** Returns whether the frame at `at` from the port with the MAC `sender` needs a tag. */
  needsTag(at: number, sender: number): boolean {
    const { view } = this.#buffers.memory
    // No machine may pass off a frame of its own as a tagged one.
    if (view.getUint16(at + 12) === tagType) return true
    const source = macAt(view, at + 6)
    // The fabric judges a frame with the MAC of another vNIC.
    return source === sender ? this.#isForAddedMac(at) : !this.#macs.has(source)
  }

  /** Yields a tagged copy of each segment of a frame. A copy is valid until the next one. */
  *tagged(
    at: number,
    length: number,
    sender: number
  ): Generator<{ readonly at: number; readonly length: number }> {
    const { memory, tagSplitter: splitter, drops } = this.#buffers
    const start = at - offloadHeaderBytes
    if (hasOffload(memory.bytes, start)) {
      splitter.start(start, length + offloadHeaderBytes)
      while (splitter.next())
        yield* this.tagged(splitter.at + offloadHeaderBytes, splitter.length - offloadHeaderBytes, sender)
    } else if (length + ethernetHeaderBytes > maxFrameBytes) drops.add(dropReason['bad-frame'])
    else yield { at: this.#add(at, length, sender), length: length + ethernetHeaderBytes }
  }

  #add(at: number, length: number, sender: number): number {
    const { memory, taggedAt } = this.#buffers
    const tag = taggedAt + offloadHeaderBytes
    memory.bytes.fill(0, taggedAt, tag)
    if (this.#isForAddedMac(at)) memory.bytes.fill(0xff, tag, tag + 6)
    else memory.bytes.copyWithin(tag, at, at + 6)
    memory.view.setUint16(tag + 6, sender / 2 ** 32)
    memory.view.setUint32(tag + 8, sender % 2 ** 32)
    memory.view.setUint16(tag + 12, tagType)
    memory.bytes.copyWithin(tag + ethernetHeaderBytes, at, at + length)
    return tag
  }

  hasTag(at: number, length: number): boolean {
    return length >= 2 * ethernetHeaderBytes && this.#buffers.memory.view.getUint16(at + 12) === tagType
  }

  /** Copies the frame out of its tag, because other ports may get the same bytes. Returns where the copy begins. */
  remove(at: number, length: number): number {
    const { memory, untaggedAt } = this.#buffers
    const frame = untaggedAt + offloadHeaderBytes
    memory.bytes.fill(0, untaggedAt, frame)
    memory.bytes.copyWithin(frame, at + ethernetHeaderBytes, at + length)
    return frame
  }

  #isForAddedMac(at: number): boolean {
    const { bytes, view } = this.#buffers.memory
    return !isGroup(macHigh(bytes, at)) && !this.#macs.has(macAt(view, at))
  }
}
