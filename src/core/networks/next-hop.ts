/**
 * Chooses the next hop of a route: a router of a subnet, or an exit. A move ends the connections that pass its NAT. So a
 * route moves only when its offer ends, or when its next hop has stopped forwarding while another one forwarded.
 */
import { ownAddress } from '../layout/networks.ts'
import type { Spec } from '../spec/spec.ts'

/** Time without an answer after which a test has failed. */
export const probeTimeoutMs = 3_500
/** The silence of one failed test. Its timer can fire a little early. */
const leastSilenceMs = probeTimeoutMs - 100
/** Time for which a spare must answer while the next hop is silent, if the spare has had no interruption or others confirm the death. */
const quickEvidenceMs = 2_000
/** The same time in all other cases. After an outage of this host's own line, its paths return seconds apart. */
export const slowEvidenceMs = 15_000
/** A later answer, or a longer pause between two tests, can hide a short outage of this host. */
const promptAnswerMs = 900
const longestPauseMs = 3_000
/** Two results that are further apart prove nothing about the time between them: this host was suspended. */
const longestGapMs = 8_000

/** One test of a next hop. Its times must include the time in which this host is suspended. */
export interface ProbeResult {
  readonly forwards: boolean
  readonly beganMs: number
  readonly endedMs: number
  /** The probes that it sent; 0: the result comes from another source, which cannot notice a short outage. */
  readonly probes: number
  /** Whether other members have reported during a failed test that the host is dead. */
  readonly isDeathConfirmed?: boolean
}

/** The latest results of a next hop that agree with each other. They prove its state from `sinceMs` to `untilMs`. */
export type ProbeHistory = { readonly sinceMs: number; readonly untilMs: number } & (
  | { readonly forwards: true; readonly answeredMs: number; readonly promptSinceMs: number }
  | { readonly forwards: false; readonly lostProbes: number; readonly isDeathConfirmed?: boolean }
)

export interface NextHop {
  /** Its IPv4 address in the private network. */
  readonly via: string
  /** Null: it is not being tested, or has no result yet. */
  readonly history: ProbeHistory | null
  /** Whether its daemon is dead. That moves no route, because its kernel may still forward. */
  readonly isDead?: boolean
}

/** A change from one next hop to another, by their addresses. */
export interface Move {
  readonly from: string
  readonly to: string
  readonly reason: 'offer-ended' | 'stopped-forwarding' | 'returned'
}

/** Returns the result of a test that needs no probe. */
export function knownResult(forwards: boolean, nowMs: number): ProbeResult {
  return { forwards, beganMs: nowMs, endedMs: nowMs, probes: 0 }
}

/** Returns the history after another test. */
export function withResult(history: ProbeHistory | null, result: ProbeResult): ProbeHistory {
  const { beganMs, endedMs, probes, isDeathConfirmed = false } = result
  if (!result.forwards) {
    const silence = history?.forwards === false ? history : { sinceMs: beganMs, lostProbes: 0 }
    const lostProbes = silence.lostProbes + probes
    return { forwards: false, sinceMs: silence.sinceMs, untilMs: endedMs, lostProbes, isDeathConfirmed }
  }
  const answered = { forwards: true, untilMs: beganMs, answeredMs: endedMs } as const
  if (history?.forwards !== true || endedMs - history.answeredMs > longestGapMs)
    return { ...answered, sinceMs: endedMs, promptSinceMs: endedMs }
  const isPrompt =
    probes > 0 && endedMs - beganMs < promptAnswerMs && beganMs - history.answeredMs < longestPauseMs
  return { ...answered, sinceMs: history.sinceMs, promptSinceMs: isPrompt ? history.promptSinceMs : endedMs }
}

/** Returns whether the next hop in use has stopped forwarding while a spare forwarded. */
export function canReplace(spare: ProbeHistory | null, used: ProbeHistory | null): boolean {
  if (spare?.forwards !== true || used?.forwards !== false) return false
  const evidenceMs = Math.min(spare.untilMs, used.untilMs) - Math.max(spare.sinceMs, used.sinceMs)
  // A lossy line can drop a single probe together with its retransmissions.
  const isSilent = used.untilMs - used.sinceMs >= leastSilenceMs && used.lostProbes > 1
  const isQuick = isSilent && (spare.promptSinceMs < used.sinceMs || used.isDeathConfirmed === true)
  return evidenceMs >= (isQuick ? quickEvidenceMs : slowEvidenceMs)
}

/**
 * Returns the next hop to use among those on offer, which are in order of preference; undefined: there is none.
 * `current` is the address of the one in use; null: the route is new.
 */
export function chooseNextHop<Hop extends NextHop>(
  offered: readonly Hop[],
  current: string | null
): { readonly hop: Hop | undefined; readonly move: Move | null } {
  const used = offered.find(({ via }) => via === current)
  const hop =
    used === undefined
      ? (offered.find(({ history, isDead }) => history?.forwards ?? isDead !== true) ?? offered[0])
      : (offered.find(({ history }) => canReplace(history, used.history)) ?? used)
  if (current === null || hop === undefined || hop === used) return { hop, move: null }
  const reason = used === undefined ? 'offer-ended' : 'stopped-forwarding'
  return { hop, move: { from: current, to: hop.via, reason } }
}

/** Returns the text of the event for a move. A host that has left the network appears with its address. */
export function describeMove(subject: string, move: Move, { entities }: Pick<Spec, 'entities'>): string {
  const nameOf = (address: string): string =>
    entities.find((entity) => ownAddress(entity) === address)?.name ?? address
  const from = nameOf(move.from)
  const to = nameOf(move.to)
  const reasons = {
    'offer-ended': `the offer of ${from} ended`,
    'stopped-forwarding': `${from} stopped forwarding`,
    returned: `${to} forwards again, and no connection uses the route`
  }
  return `${subject} moved from ${from} to ${to}, because ${reasons[move.reason]}`
}
