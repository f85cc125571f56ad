/**
 * Judges the silence of the watched hosts. Silence does not count against them if this host itself stalled or is
 * partitioned. Between two quiet hosts silence is normal, and counts only from the first sign of trouble.
 *
 * More silence is tolerated while this daemon is short of processor time, and from a host that seems to be: its daemon
 * was late before, and its kernel answers. The kernel of a dead host is silent or closes the connection.
 */
import type { HostId, Instant } from '../base/ids.ts'
import { LocalHealth } from './local-health.ts'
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
  slowHostMemoryMs,
  slowSilenceTimeoutMs,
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
  /** Start of the current silence, if the host's kernel answered in it; null: there is no such silence. */
  busySince: Instant | null
  slowUntil: number
}

/** The evidence of contact with other hosts. */
export interface Contacts {
  /** Returns when the last byte from a host arrived; null: none since this process started. */
  readonly lastContactAt: (host: HostId) => Instant | null
  /** Returns whether this host and another one are both quiet; absent: no host is. */
  readonly isQuiet?: (host: HostId) => boolean
  /** Returns whether a host's kernel acknowledges the data of a connection; absent: that is unknown. */
  readonly isAcknowledged?: (host: HostId) => boolean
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
  readonly #isAcknowledged: (host: HostId) => boolean
  readonly #health = new LocalHealth()
  #alertUntil = -Infinity

  constructor(contacts: Contacts, now: Instant) {
    this.#lastContactAt = contacts.lastContactAt
    this.#isQuiet = contacts.isQuiet ?? (() => false)
    this.#isAcknowledged = contacts.isAcknowledged ?? (() => false)
    this.#reliableSince = now
  }

  /** See {@link LocalHealth.slowdown}. */
  get slowdown(): number {
    return this.#health.slowdown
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
    this.#watches = new Map(hosts.map((host) => [host, former.get(host) ?? newWatch(now)]))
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
    const overdueMs = quietKeepaliveMs + quietGraceMs * this.slowdown
    for (const [host, watch] of this.#watches) {
      const isInTime = now - (this.#lastContactAt(host) ?? -Infinity) < overdueMs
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
    if (contactAt !== null && now - contactAt < silenceTimeoutMs * this.slowdown) return null
    return now - Math.max(contactAt ?? -Infinity, this.#reliableSince)
  }

  /** Returns whether this host has recent contact with a host, which outweighs the reports of others. */
  hasContact(host: HostId, now: Instant): boolean {
    return !this.#exceeds(host, now - (this.#lastContactAt(host) ?? -Infinity), recentContactMs, now)
  }

  /** Returns whether a watched host has been silent for too long. */
  isSilent(host: HostId, now: Instant): boolean {
    const watch = this.#watches.get(host)
    if (watch === undefined || now < watch.mutedUntil) return false
    const contactAt = this.#silentSince(host, watch)
    return contactAt === null || precedesWatch(contactAt, watch)
      ? now - watch.since >= firstContactTimeoutMs * this.slowdown
      : this.#exceeds(host, now - contactAt - this.#toleranceMs, silenceTimeoutMs, now)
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

  /** Records how late a tick is. Tolerates more silence after a stall of this host. */
  compensateStall(stallMs: number, now: Instant): void {
    this.#health.tick(tickMs + stallMs, stallMs)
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
      this.#noteSlowness(host, watch, contactAt, now)
      if (now - contactAt > recentContactMs && this.#exceeds(host, now - contactAt, recentContactMs, now))
        lost++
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

  /** Marks a host as slow when it ends a silence in which its kernel answered. */
  #noteSlowness(host: HostId, watch: Watch, contactAt: Instant, now: Instant): void {
    if (watch.busySince !== null && contactAt > watch.busySince) {
      watch.busySince = null
      watch.slowUntil = now + slowHostMemoryMs
    }
    if (now - contactAt > recentContactMs) watch.busySince = this.#isAcknowledged(host) ? contactAt : null
  }

  /** Returns whether the silence of a host has reached a limit, which grows if either daemon is slow. */
  #exceeds(host: HostId, silenceMs: number, limitMs: number, now: Instant): boolean {
    if (silenceMs < limitMs * this.slowdown) return false
    const isSlow = now < (this.#watches.get(host)?.slowUntil ?? -Infinity)
    return !isSlow || silenceMs >= slowSilenceTimeoutMs || !this.#isAcknowledged(host)
  }

  #silentSince(host: HostId, { excusedAt }: Watch): Instant | null {
    const contactAt = this.#lastContactAt(host)
    return contactAt === null ? null : (Math.max(contactAt, excusedAt) as Instant)
  }
}

function newWatch(since: Instant): Watch {
  return {
    since,
    mutedUntil: 0,
    muteMs,
    isExcused: false,
    excusedAt: -Infinity,
    busySince: null,
    slowUntil: -Infinity
  }
}

/**
 * Returns whether the last contact was long before the watch began: a newly watched host gets time to
 * connect.
 */
function precedesWatch(contactAt: Instant, watch: Watch): boolean {
  return contactAt < watch.since - silenceTimeoutMs
}
