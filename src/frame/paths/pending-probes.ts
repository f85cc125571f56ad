/**
 * Probes that wait for an answer. Each has a fresh random nonce, which the peer returns: so an answer proves that the
 * peer received this very probe, and measures its round trip.
 */
import { probeBytes } from '../trunk/control.ts'

/** Returns the body of a probe: `probeBytes` bytes that the peer cannot guess. */
export type Nonces = () => Uint8Array

/**
 * Maximum age of a probe whose answer is accepted. A later answer shows that the peer was stalled; it does not measure
 * the round trip.
 */
export const maxAnswerAgeMs = 2_000
/** Above this number the oldest probes are forgotten. */
const maxPending = 512

interface PendingProbe<T> {
  readonly target: T
  readonly sentMs: number
}

export class PendingProbes<T> {
  /** By nonce, in the order of sending. */
  readonly #pending = new Map<string, PendingProbe<T>>()
  readonly #nonces: Nonces

  constructor(nonces: Nonces) {
    this.#nonces = nonces
  }

  /** Returns the body of a new probe. */
  add(target: T, nowMs: number): Uint8Array {
    for (const [nonce, { sentMs }] of this.#pending) {
      if (sentMs + maxAnswerAgeMs >= nowMs && this.#pending.size < maxPending) break
      this.#pending.delete(nonce)
    }
    const body = this.#nonces()
    this.#pending.set(nonceOf(body), { target, sentMs: nowMs })
    return body
  }

  /** Returns the probe that `body` answers; null if there is none, and for a second answer. */
  take(body: Uint8Array, nowMs: number): PendingProbe<T> | null {
    const nonce = nonceOf(body)
    const probe = this.#pending.get(nonce)
    if (probe === undefined || nowMs > probe.sentMs + maxAnswerAgeMs) return null
    this.#pending.delete(nonce)
    return probe
  }

  clear(): void {
    this.#pending.clear()
  }
}

function nonceOf(body: Uint8Array): string {
  return String.fromCharCode(...body.subarray(0, probeBytes + 1))
}
