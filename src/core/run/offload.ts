/** Decides which vNICs leave checksums and segmentation to the receiver. */
import type { SpecEntity, SpecNic } from '../spec/spec.ts'

/**
 * Returns whether a vNIC has offloads. They suit only a kernel: a program that reads raw frames would get long ones without
 * checksums. So a machine has them only where the topology configures its kernel to handle the packets.
 */
export function hasOffloads({ driver, click, routing }: SpecEntity, { ips }: SpecNic): boolean {
  return driver === 'tap' || (ips.length > 0 && click === undefined && routing !== 'none')
}

/** Returns whether /proc/net/packet lists a socket that gets the whole frames of IP packets. src/guest/requests has the same test. */
export function listsRawReader(sockets: string): boolean {
  return /^\S+ +\d+ +(3|10) +(0003|0800|86dd) /m.test(sockets)
}

export const readerCheckMs = 1_000

/**
 * Tracks whether the machine of a port reads raw frames. No event reports a new socket, so the forwarder asks while frames
 * arrive, and an idle machine costs nothing. After a pause the answer is unknown, and frames go without offloads until the next one.
 */
export class RawReader {
  /** Null: unknown. */
  isPresent: boolean | null = false
  /** A machine that has never answered cannot, and is not asked. */
  #askAtMs = Infinity

  answer(isPresent: boolean): void {
    this.isPresent = isPresent
    if (this.#askAtMs === Infinity) this.#askAtMs = -Infinity
  }

  /** Notes traffic to the port, and returns whether to ask its machine now. */
  noteTraffic(nowMs: number): boolean {
    if (nowMs < this.#askAtMs) return false
    if (this.isPresent === false && nowMs > this.#askAtMs + readerCheckMs) this.isPresent = null
    this.#askAtMs = nowMs + readerCheckMs
    return true
  }
}
