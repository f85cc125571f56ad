/**
 * The suspicion against one host: its accusers, the accused incarnation, and the time left to refute.
 */
import type { HostId, Instant } from '../base/ids.ts'
import type { Accusation } from './message.ts'
import { suspicionTimeoutMs } from './settings.ts'

export class Suspicion {
  readonly incarnation: number
  readonly beganAt: Instant
  /** First accusation received; sent to the accused as the reason to refute. */
  readonly evidence: Accusation
  /** This host's own accusation; null: it is no watcher, or still has contact. */
  ownEvidence: Accusation | null = null
  /** Whether any host has published an accusation to the mesh. */
  isPublished = false
  /** Whether this host has published its own accusation. */
  hasPublished = false
  readonly #accusers = new Set<HostId>()
  /** Time that does not count, because this host stalled or considered itself partitioned. */
  #pausedMs = 0

  constructor(evidence: Accusation, now: Instant) {
    this.incarnation = evidence.refutation?.incarnation ?? 0
    this.beganAt = now
    this.evidence = evidence
    this.#accusers.add(evidence.accuser)
  }

  get accusers(): number {
    return this.#accusers.size
  }

  /** Adds an accuser; returns false if it was counted before. */
  confirm(accuser: HostId): boolean {
    if (this.#accusers.has(accuser)) return false
    this.#accusers.add(accuser)
    return true
  }

  pause(ms: number): void {
    this.#pausedMs += ms
  }

  /** Returns whether the time to refute is over. The time is shortest with `neededAccusers` accusers. */
  hasExpired(now: Instant, neededAccusers: number, slowdown: number): boolean {
    const timeoutMs = suspicionTimeoutMs(this.accusers - 1, neededAccusers - 1)
    return now - this.beganAt - this.#pausedMs >= timeoutMs * slowdown
  }
}
