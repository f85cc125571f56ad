/** The newest packets of a capture that arrives as pcapng. */
import { blockType, type CapturedFrame, parseBlocks, parseFrame, parseStatistics } from '#frame/pcapng.ts'
import { decodePacket, type Packet } from './decode.ts'

/** Most packets in the list. */
export const maxListedPackets = 10_000

export interface ListedPacket extends Packet {
  /** Place in the capture, from 1. */
  readonly number: number
  /** Microseconds since 1970. */
  readonly atUs: number
  readonly length: number
  /** Fewer than `length` if the capture has cut the frame. */
  readonly bytes: Uint8Array
}

export class PacketList {
  /** Frames are decoded only when they are read, so a flood costs little more than its bytes. */
  #waiting: CapturedFrame[] = []
  #listed: readonly ListedPacket[] = []
  /** Frames that arrived. */
  count = 0
  /** Frames that the hosts dropped from the capture. They report them at its end. */
  dropped = 0

  /** Adds the section header, or other complete blocks. Throws RangeError for invalid ones. */
  add(bytes: Uint8Array): void {
    if (new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(0) === blockType.section) return
    for (const block of parseBlocks(bytes)) {
      if (block.type === blockType.statistics) this.dropped += parseStatistics(block).dropped
      if (block.type !== blockType.frame) continue
      this.#waiting.push(parseFrame(block))
      this.count++
    }
    if (this.#waiting.length > 2 * maxListedPackets) this.#waiting = this.#waiting.slice(-maxListedPackets)
  }

  /** Returns the packets in the order of their times, because each host sends its frames in batches. */
  read(): readonly ListedPacket[] {
    if (this.#waiting.length === 0) return this.#listed
    const added = this.#waiting.slice(-maxListedPackets).map(({ atUs, length, bytes }, place, all) => ({
      ...decodePacket(bytes),
      number: this.count - all.length + place + 1,
      atUs,
      length,
      bytes
    }))
    this.#waiting = []
    const kept = this.#listed.filter(({ number }) => number > this.count - maxListedPackets)
    this.#listed = [...kept, ...added].toSorted((a, b) => a.atUs - b.atUs)
    return this.#listed
  }
}
