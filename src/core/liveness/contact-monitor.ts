/**
 * Judges the silence of the watched hosts. Silence does not count against them if this host itself stalled or is
 * partitioned. Between two quiet hosts silence is normal, and counts only from the first sign of trouble.
 */
import type { HostId, Instant } from '../base/ids.ts'
import {
  alertMs,
  firstContactTimeoutMs,
  maxMuteMs,
  maxSuppressionMs,
  maxToleranceMs,
  minStallMs,
  muteMs,
  quietGraceMs,
  quietKeepaliveMs,
  recentContactMs,
  silenceTimeoutMs,
  tickMs
} from './settings.ts'

/** A host that this host watches. */
interface Watch {
  readonly since: Instant
  mutedUntil: number
  muteMs: number
  /** Whether its silence is normal now, and when it last was. */
  isExcused: boolean
  excusedAt: number
}

export class ContactMonitor {
  readonly #lastContactAt: (host: HostId) => Instant | null
  #watches = new Map<HostId, Watch>()
  /** Keys of `#watches`, rebuilt only when they change. */
  #hosts: readonly HostId[] = []
  /** Before this time, no watched host can have been silent for too long, according to the last contacts. */
  #noSilenceUntil = -Infinity
  /** Extra silence tolerated after a stall of this host, which may have caused the silence. */
  #toleranceMs = 0
  #isolatedSince: Instant | null = null
  #suppressesAccusations = false
  /** Silence before this time does not count, because this host itself was isolated or stalled. */
  #reliableSince: Instant
  readonly #isQuiet: (host: HostId) => boolean
  #alertUntil = -Infinity

  constructor(
    lastContactAt: (host: HostId) => Instant | null,
    isQuiet: (host: HostId) => boolean,
    now: Instant
  ) {
    this.#lastContactAt = lastContactAt
    this.#isQuiet = isQuiet
    this.#reliableSince = now
  }

  /** The watched hosts. */
  get hosts(): readonly HostId[] {
    return this.#hosts
  }

  /** Whether this host lost over a third of its watched hosts at once. */
  get isolated(): boolean {
    return this.#isolatedSince !== null
  }

  /** Whether accusations have to wait, because this host is probably partitioned. */
  get suppressesAccusations(): boolean {
    return this.#suppressesAccusations
  }

  isWatched(host: HostId): boolean {
    return this.#watches.has(host)
  }

  /** Replaces the watched hosts; returns false if they are the same. */
  watch(hosts: readonly HostId[], now: Instant): boolean {
    const former = this.#watches
    this.#hosts = hosts
    this.#noSilenceUntil = -Infinity
    this.#watches = new Map(
      hosts.map((host) => [
        host,
        former.get(host) ?? { since: now, mutedUntil: 0, muteMs, isExcused: false, excusedAt: -Infinity }
      ])
    )
    return former.size !== hosts.length || !hosts.every((host) => former.has(host))
  }

  /** Returns whether rare signs of life are enough from a host. */
  isExcused(host: HostId, now: Instant): boolean {
    return now >= this.#alertUntil && (this.#watches.get(host)?.isExcused ?? this.#isQuiet(host))
  }

  /** Expects frequent signs of life from all hosts for a while. */
  alert(now: Instant): void {
    this.#alertUntil = now + alertMs
  }

  /** Excuses the silence of the quiet hosts. If one is overdue, this host may be cut off itself, and checks all. */
  excuseQuietHosts(now: Instant): void {
    for (const [host, watch] of this.#watches) {
      const isInTime = now - (this.#lastContactAt(host) ?? -Infinity) < quietKeepaliveMs + quietGraceMs
      if (watch.isExcused && !isInTime) this.alert(now)
      // The silence counts from the tick in which the excuse ends.
      const isExcused = isInTime && now >= this.#alertUntil && this.#isQuiet(host)
      if (watch.isExcused || isExcused) watch.excusedAt = now
      watch.isExcused = isExcused
    }
  }

  /** Returns how long this host has had no contact with a host; null: it has contact. */
  lostForMs(host: HostId, now: Instant): number | null {
    const contactAt = this.#lastContactAt(host)
    if (contactAt !== null && now - contactAt < silenceTimeoutMs) return null
    return now - Math.max(contactAt ?? -Infinity, this.#reliableSince)
  }

  /** Returns whether a watched host has been silent for too long. */
  isSilent(host: HostId, now: Instant): boolean {
    const watch = this.#watches.get(host)
    if (watch === undefined || now < watch.mutedUntil) return false
    const contactAt = this.#silentSince(host, watch)
    return contactAt === null || precedesWatch(contactAt, watch)
      ? now - watch.since >= firstContactTimeoutMs
      : now - contactAt >= silenceTimeoutMs + this.#toleranceMs
  }

  /** Ignores the silence of a host for a while, because it refuted this host's accusation. */
  mute(host: HostId, now: Instant): void {
    const watch = this.#watches.get(host)
    if (watch === undefined) return
    watch.mutedUntil = now + watch.muteMs
    watch.muteMs = Math.min(maxMuteMs, 2 * watch.muteMs)
  }

  unmute(host: HostId): void {
    const watch = this.#watches.get(host)
    if (watch !== undefined) Object.assign(watch, { mutedUntil: 0, muteMs })
  }

  /** Tolerates more silence after a stall of this host. */
  compensateStall(stallMs: number, now: Instant): void {
    if (stallMs >= silenceTimeoutMs) this.#reliableSince = now
    this.#toleranceMs =
      stallMs > minStallMs
        ? Math.min(maxToleranceMs, this.#toleranceMs + stallMs)
        : Math.max(0, this.#toleranceMs - tickMs / 2)
  }

  /**
   * Detects whether this host is partitioned: many watched hosts fell silent at once. Returns true if none is
   * silent.
   */
  checkIsolation(now: Instant): boolean {
    if (now <= this.#noSilenceUntil) return true
    let inContact = 0
    let lost = 0
    let earliest = Infinity
    for (const [host, watch] of this.#watches) {
      const contactAt = this.#silentSince(host, watch)
      if (contactAt === null || precedesWatch(contactAt, watch)) continue
      inContact++
      if (now - contactAt > recentContactMs) lost++
      else if (contactAt < earliest) earliest = contactAt
    }
    const manyLost = lost > Math.max(1, inContact / 3)
    const wasIsolated = this.isolated
    if (manyLost) this.#isolatedSince ??= now
    // Few lost hosts are not enough to end the isolation: once declared dead, lost hosts are no longer watched and
    // counted.
    else if (inContact > lost) this.#isolatedSince = null
    this.#suppressesAccusations = manyLost && now - (this.#isolatedSince ?? now) < maxSuppressionMs
    if (wasIsolated && !this.isolated) this.#reliableSince = now
    const nothingSilent = lost === 0 && inContact === this.#watches.size
    this.#noSilenceUntil = nothingSilent ? earliest + recentContactMs : -Infinity
    return nothingSilent
  }

  #silentSince(host: HostId, { excusedAt }: Watch): Instant | null {
    const contactAt = this.#lastContactAt(host)
    return contactAt === null ? null : (Math.max(contactAt, excusedAt) as Instant)
  }
}

/**
 * Returns whether the last contact was long before the watch began: a newly watched host gets time to
 * connect.
 */
function precedesWatch(contactAt: Instant, watch: Watch): boolean {
  return contactAt < watch.since - silenceTimeoutMs
}
