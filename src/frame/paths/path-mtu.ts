/**
 * Finds the largest datagram that the path in use carries (RFC 8899, with three sizes). The size starts at the base
 * size, which nearly every path carries. Padded probes try the sizes from the largest one down. While full-size
 * datagrams are sent, probes confirm the size, so that a smaller path MTU is noticed without ICMP, which anyone could
 * forge.
 */
import {
  datagramOverheadBytes,
  ipv6HeaderExtraBytes,
  maxDatagramBytes,
  relayKeyBytes
} from '../trunk/datagram.ts'
import { maxAnswerAgeMs, type Nonces, PendingProbes } from './pending-probes.ts'

/** Size that a path is expected to carry: RFC 8899's BASE_PLPMTU. */
export const baseDatagramBytes = 1200
/** Size of a datagram that fits into a relay datagram of the base size. */
export const relayedDatagramBytes: number = baseDatagramBytes - datagramOverheadBytes - relayKeyBytes
/** Size for a path that drops the base size. The longest frame must still fit into the parts that a receiver joins. */
export const narrowDatagramBytes = 640
/** A padded probe counts as missed after this time, or after two round trips. A late answer is still accepted. */
export const sizeTimeoutMs = 300
/** After this many missed probes in a row, a path does not carry the full size. */
export const sizeMaxMissed = 3
/**
 * The same for the base size, and for a path that has carried it. An outage ends the path sooner, and an overloaded path
 * lets one of the probes pass.
 */
export const baseMaxMissed = 6
export const provenBaseMaxMissed = 30
/** Time from an answer to the next probe while full-size datagrams are sent. */
export const sizeConfirmMs = 400
/** The same on a resting trunk, where a probe after each frame would double the traffic. */
const restingConfirmMs = 5_000
/**
 * Probe interval while no full-size datagrams are sent, also for finding out whether the path carries a larger size
 * again.
 */
export const sizeReprobeMs = 15_000

export class PathMtu {
  /** Longest datagram to send. */
  bytes: number = baseDatagramBytes
  /** Length of the next probe. */
  probeBytes: number = maxDatagramBytes
  /** While few frames flow, the size is probed only after a datagram that a narrow path would drop. */
  isResting = false
  /** The target of a probe is its length. */
  readonly #probes: PendingProbes<number>
  #fullBytes: number = maxDatagramBytes
  #baseBytes: number = baseDatagramBytes
  #timeoutMs: number = sizeTimeoutMs
  #sentMs = Number.NaN
  #missed = 0
  #nextMs = Infinity
  #answeredMs = -Infinity
  /** Whether such a datagram was sent since the size was last decided. */
  #isNeeded = false

  constructor(nonces: Nonces) {
    this.#probes = new PendingProbes(nonces)
  }

  /** Starts again for another path. A relayed path has no size above its base size. */
  reset(nowMs: number, path: 'none' | 'direct' | 'relayed', isIpv6: boolean): void {
    const directBytes = isIpv6 ? maxDatagramBytes - ipv6HeaderExtraBytes : maxDatagramBytes
    this.#fullBytes = path === 'relayed' ? relayedDatagramBytes : directBytes
    this.#baseBytes = path === 'relayed' ? relayedDatagramBytes : baseDatagramBytes
    this.bytes = this.#baseBytes
    this.#probes.clear()
    this.#answeredMs = -Infinity
    this.#probeNext(this.#fullBytes, path === 'none' ? Infinity : nowMs)
  }

  get #isPaused(): boolean {
    return this.isResting && !this.#isNeeded
  }

  get deadlineMs(): number {
    if (this.#isPaused) return Infinity
    return Number.isNaN(this.#sentMs) ? this.#nextMs : this.#sentMs + this.#timeoutMs
  }

  /** Records that a datagram of `length` bytes is sent; returns whether `deadlineMs` is earlier now. */
  noteSent(length: number): boolean {
    const wasPaused = this.#isPaused
    this.#isNeeded ||= length > narrowDatagramBytes
    const confirmMs = this.#answeredMs + (this.isResting ? restingConfirmMs : sizeConfirmMs)
    // Ignore datagrams longer than `bytes`: they were started before the size was reduced.
    if (length <= baseDatagramBytes || length > this.bytes || this.#nextMs <= confirmMs)
      return wasPaused && this.#isNeeded
    this.#nextMs = confirmMs
    return true
  }

  /** Returns the body of a probe to pad to {@link probeBytes} and send now; null if none is due. */
  nextProbe(nowMs: number, rttMs: number = 0): Uint8Array | null {
    if (this.#isPaused) return null
    if (nowMs >= this.#sentMs + this.#timeoutMs) this.#miss(nowMs)
    if (!Number.isNaN(this.#sentMs) || nowMs < this.#nextMs) return null
    this.#sentMs = nowMs
    this.#timeoutMs = Math.min(maxAnswerAgeMs, Math.max(sizeTimeoutMs, 2 * rttMs))
    return this.#probes.add(this.probeBytes, nowMs)
  }

  /** Handles the body of an answer; returns false if it answers none of these probes. */
  handleAnswer(body: Uint8Array, nowMs: number): boolean {
    const probe = this.#probes.take(body, nowMs)
    if (probe === null) return false
    this.bytes = Math.max(this.bytes, probe.target)
    this.#answeredMs = nowMs
    this.#isNeeded = false
    this.#probeNext(this.#fullBytes, nowMs + sizeReprobeMs)
    return true
  }

  #miss(nowMs: number): void {
    this.#sentMs = Number.NaN
    this.#missed++
    this.#nextMs = nowMs
    if (this.#missed < this.#maxMissed()) return
    if (this.probeBytes > this.#baseBytes) {
      this.bytes = Math.min(this.bytes, this.#baseBytes)
      this.#probeNext(this.#baseBytes, nowMs)
    } else {
      this.bytes = narrowDatagramBytes
      this.#isNeeded = false
      this.#probeNext(this.#fullBytes, nowMs + sizeReprobeMs)
    }
  }

  #maxMissed(): number {
    if (this.probeBytes > this.#baseBytes || this.bytes === narrowDatagramBytes) return sizeMaxMissed
    return this.#answeredMs === -Infinity ? baseMaxMissed : provenBaseMaxMissed
  }

  #probeNext(bytes: number, atMs: number): void {
    this.probeBytes = bytes
    this.#sentMs = Number.NaN
    this.#missed = 0
    this.#nextMs = atMs
  }
}
