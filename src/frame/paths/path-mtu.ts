/**
 * Finds the largest datagram that the path in use carries (RFC 8899, with two sizes). The size starts at the base
 * size, which every path carries. It rises to the full size when the peer answers a padded probe. While full-size
 * datagrams are sent, probes confirm the size, so that a smaller path MTU is noticed without ICMP, which anyone could
 * forge.
 */
import {
  datagramOverheadBytes,
  ipv6HeaderExtraBytes,
  maxDatagramBytes,
  relayKeyBytes
} from '../trunk/datagram.ts'
import { type Nonces, PendingProbes } from './pending-probes.ts'

/** Size that every path is expected to carry: RFC 8899's BASE_PLPMTU. */
export const baseDatagramBytes = 1200
/** Size of a datagram that fits into a relay datagram of the base size. */
export const relayedDatagramBytes: number = baseDatagramBytes - datagramOverheadBytes - relayKeyBytes
/** A padded probe without an answer after this time counts as missed. A late answer is still accepted. */
export const sizeTimeoutMs = 300
/** After this many missed probes in a row, the path carries only the base size. */
export const sizeMaxMissed = 3
/** Time from an answer to the next probe while full-size datagrams are sent. */
export const sizeConfirmMs = 400
/**
 * Probe interval while no full-size datagrams are sent, also for finding out whether the path carries the full size
 * again.
 */
export const sizeReprobeMs = 15_000

export class PathMtu {
  /** Longest datagram to send. */
  bytes: number = baseDatagramBytes
  /** Length of a probe: the full size of a path of 1,500 bytes. */
  probeBytes: number = maxDatagramBytes
  readonly #probes: PendingProbes<null>
  #sentMs = Number.NaN
  #missed = 0
  #nextMs = Infinity
  #answeredMs = -Infinity
  /** While no frames flow, the size is of no use and is not probed again. */
  isResting = false

  constructor(nonces: Nonces) {
    this.#probes = new PendingProbes(nonces)
  }

  /** Starts again for another path. Only a direct path is probed. */
  reset(nowMs: number, path: 'none' | 'direct' | 'relayed', isIpv6: boolean): void {
    this.probeBytes = isIpv6 ? maxDatagramBytes - ipv6HeaderExtraBytes : maxDatagramBytes
    this.bytes = path === 'relayed' ? relayedDatagramBytes : baseDatagramBytes
    this.#probes.clear()
    this.#sentMs = Number.NaN
    this.#missed = 0
    this.#nextMs = path === 'direct' ? nowMs : Infinity
  }

  get deadlineMs(): number {
    if (this.isResting) return Infinity
    return Number.isNaN(this.#sentMs) ? this.#nextMs : this.#sentMs + sizeTimeoutMs
  }

  /** Records that a datagram of `length` bytes is sent; returns whether `deadlineMs` is earlier now. */
  noteSent(length: number): boolean {
    const confirmMs = this.#answeredMs + sizeConfirmMs
    // Ignore datagrams longer than `bytes`: they were started before the size was reduced.
    if (length <= baseDatagramBytes || length > this.bytes || this.#nextMs <= confirmMs) return false
    this.#nextMs = confirmMs
    return true
  }

  /** Returns the body of a probe to pad to the full size and send now; null if none is due. */
  nextProbe(nowMs: number): Uint8Array | null {
    if (this.isResting) return null
    if (nowMs >= this.#sentMs + sizeTimeoutMs) this.#miss(nowMs)
    if (!Number.isNaN(this.#sentMs) || nowMs < this.#nextMs) return null
    this.#sentMs = nowMs
    return this.#probes.add(null, nowMs)
  }

  /** Handles the body of an answer; returns false if it answers none of these probes. */
  handleAnswer(body: Uint8Array, nowMs: number): boolean {
    if (this.#probes.take(body, nowMs) === null) return false
    this.bytes = this.probeBytes
    this.#missed = 0
    this.#sentMs = Number.NaN
    this.#answeredMs = nowMs
    this.#nextMs = nowMs + sizeReprobeMs
    return true
  }

  #miss(nowMs: number): void {
    this.#sentMs = Number.NaN
    this.#missed++
    this.#nextMs = nowMs
    if (this.#missed < sizeMaxMissed) return
    this.#missed = 0
    this.bytes = baseDatagramBytes
    this.#nextMs = nowMs + sizeReprobeMs
  }
}
