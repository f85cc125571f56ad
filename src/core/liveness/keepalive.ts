/**
 * Decides what a quiet host does with its silent connections. Look-ups and commands open connections to any member. In a
 * large mesh their pings would cost more than all other traffic, so a quiet host keeps only a limited number.
 */
import type { HostId } from '../base/ids.ts'
import { quietKeepaliveMs } from './settings.ts'

/**
 * With this number of connections, a host stops dialling known peers automatically, and a quiet host lets further ones
 * end. Both still keep the hosts that they need.
 */
export const enoughConnections = 64

/** Silences after which a connection is pinged. */
export interface KeepaliveTimes {
  readonly watchedMs: number
  readonly keptMs: number
}

/** The NATs of clouds forget a silent TCP connection after 4 minutes. */
export const quietKeepaliveTimes: KeepaliveTimes = { watchedMs: quietKeepaliveMs, keptMs: 200_000 }

/** A spare connection ends this much later than the peer would have pinged it. */
const spareFactor = 1.15

/**
 * Returns what to do with a connection. A ping of the peer ends the silence, too. So only one of the two hosts pings, and a
 * connection ends only if it is spare for both. `isSpare` is called only after a long silence.
 */
export function keepaliveStep(
  connection: { readonly silenceMs: number; readonly isWatched: boolean; readonly isSpare: () => boolean },
  { watchedMs, keptMs }: KeepaliveTimes
): 'wait' | 'ping' | 'leave' | 'close' {
  const { silenceMs, isWatched, isSpare } = connection
  if (silenceMs < Math.min(keptMs, isWatched ? watchedMs : Infinity)) return 'wait'
  if (isWatched || !isSpare()) return 'ping'
  return silenceMs < spareFactor * keptMs ? 'leave' : 'close'
}

/** Returns the connected hosts that are neither needed nor among the oldest. `connected`: oldest first. */
export function spareHosts(
  connected: readonly HostId[],
  needed: ReadonlySet<HostId>,
  enough: number = enoughConnections
): ReadonlySet<HostId> {
  const others = connected.filter((host) => !needed.has(host))
  return new Set(others.slice(Math.max(0, enough - (connected.length - others.length))))
}
