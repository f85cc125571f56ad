/**
 * Timing and limits of the failure detector. If all watchers notice a death, the mesh learns of it after
 * silence + tick + the shortest suspicion: 2.3 + 0.25 + 0.6 s, plus one gossip message.
 */

/**
 * Watchers of a host on each side of it on the ring. More watchers cost more traffic. With fewer, a host and all its
 * watchers are likelier to die together unnoticed.
 */
export const watchersPerSide = 4
/**
 * Accusations are accepted from this many hosts on each side: a host that has missed some deaths sees nearer
 * neighbours than the accuser does.
 */
export const accusersPerSide = 8
/**
 * Number of connections from each host to distant hosts in the ring. With these, gossip reaches 10,000 hosts in five
 * steps.
 */
export const distantConnections = 8

/** Interval between signs of life to watchers when no other data is sent. */
export const keepaliveMs = 500
/** The same between two quiet hosts (records/quiet.ts). */
export const quietKeepaliveMs = 20_000
/** A quiet host is overdue if its sign of life is this late. */
export const quietGraceMs = 2_000
/** After a sign of trouble, a quiet host watches like any other for this long: enough for a single accuser. */
export const alertMs = 15_000
/** Interval of ticks; nothing here needs a finer clock. */
export const tickMs = 250
/**
 * Silence after which a watcher accuses a host. This is enough for three TCP retransmissions of a lost segment, and for
 * a stall of 300 ms. A shorter time detects deaths sooner, but accuses living hosts more often, which costs eight hosts
 * some traffic.
 */
export const silenceTimeoutMs = 2_300
/**
 * A host with contact this recent is alive, whatever others report. Longer silence counts as lost contact
 * when a host checks whether it is partitioned itself.
 */
export const recentContactMs = 1_000
/** Time for a watched host without any contact yet to start or connect. */
export const firstContactTimeoutMs = 15_000

/**
 * Watchers that must agree before an accusation is published at once; fewer if the host has fewer watchers.
 */
export const requiredAccusers = 3
/** Time to refute an accusation on which {@link requiredAccusers} watchers agree. */
export const minSuspicionMs = 600
/**
 * Time to refute the accusation of a single watcher. It is long, because probably only that watcher's own path is
 * broken.
 */
export const maxSuspicionMs = 8_000

/** A tick that is late by at least this time shows that this host stalled. */
export const minStallMs = 100
/** Maximum extra silence tolerated for a while after a stall. */
export const maxToleranceMs = 1_000
/** Delay of a tick that is normal on an idle computer. */
export const timerJitterMs = 10
/** Time in which the delay of a tick fades to about a third. A longer time steadies the slowdown, and ends it later. */
export const lagMemoryMs = 20_000
/** Recent delays of ticks above which a daemon slows down: it then loses over 5 % of its time. */
export const healthyLagMs = 1_000
/** Maximum factor by which a daemon that is short of processor time slows down; memberlist has the same. */
export const maxSlowdown = 8
/** Tolerated silence of a slow host while its kernel answers. Its connection ends after this time, too. */
export const slowSilenceTimeoutMs = 10_000
/** Time for which a host counts as slow after a silence in which its kernel answered. */
export const slowHostMemoryMs = 120_000
/**
 * Maximum time for which a host holds back accusations after it lost over a third of its watched hosts at
 * once: it is probably partitioned itself.
 */
export const maxSuppressionMs = 10_000

/**
 * After a refutation, a watcher without contact waits this long before it accuses again; the wait doubles each time.
 */
export const muteMs = 5_000
/** Upper limit of that wait. */
export const maxMuteMs = 300_000

/** How long a dead host is still checked for data on connections that may have survived. */
export const recentlyDeadMs = 300_000
/** How long a forwarded accusation is remembered, so that it is forwarded once. */
export const forwardedMemoryMs = 10_000
/** Maximum number of remembered accusations. */
export const maxForwarded = 1_024

/** Highest incarnation: enough for one refutation a second for a century. */
export const maxIncarnation: number = 2 ** 32
/** Maximum number of deaths sent to a starting host: 2 MiB. */
export const maxEvidence = 6_000

/**
 * Returns the time to refute (Lifeguard, DSN 2018): decreases from the longest to the shortest with the
 * logarithm of the confirming watchers, `others` of `expected`.
 */
export function suspicionTimeoutMs(others: number, expected: number): number {
  if (others >= expected) return minSuspicionMs
  const share = Math.log(others + 1) / Math.log(expected + 1)
  return maxSuspicionMs - (maxSuspicionMs - minSuspicionMs) * share
}
