/**
 * Judges a trial, in which a member sends the same series of probes to all routers of a subnet. A fault of the member's
 * own uplink affects all series alike, and so moves no route.
 */

export const roundProbes = 50
/** A fault must show in this many rounds in a row, unlike a short stall. */
const judgedRounds = 3
export const trialEveryMs = 20
/** Delay above a router's shortest round trip from which its packets wait in a queue. */
const queuedMs = 50
/** A router that carries this rate performs its duty. The transfer itself fills the queue, and a change would end it. */
const workingBitsPerSecond = 5e6
/**
 * Time in which a route avoids a router that it has left for the same fault. The member's own load may cause that fault
 * on every router, and each move ends connections.
 */
const holdDownMs = 600_000

export type RouterFault = 'slow' | 'lossy'

/** A move of a route away from a router. */
export interface Departure {
  readonly fault: RouterFault
  readonly atMs: number
}

export interface RouterHistory {
  /** Its shortest round trip; Infinity: unknown. */
  readonly baseMs: number
  /** The member's highest rate while it used this router, since a route last left it; 0: not measured. */
  readonly peakBitsPerSecond: number
  readonly departures: readonly Departure[]
}

export interface Series extends RouterHistory {
  readonly via: string
  /** The round trips of each round so far; Infinity: the probe was lost. */
  readonly rounds: readonly (readonly number[])[]
}

/** Returns the time after which a probe without an answer is a reason for a trial. */
export function lateAfterMs({ baseMs }: RouterHistory): number {
  return (baseMs === Infinity ? 0 : baseMs) + queuedMs
}

/** Returns whether the latest round shows neither loss nor a queue of this router alone, which ends the trial. */
export function hasRecovered(used: Series, spares: readonly Series[]): boolean {
  const round = used.rounds.at(-1)
  return round !== undefined && lostOf(round) === 0 && !spares.some((spare) => queuesMore(used, spare, -1))
}

/** Returns the departures whose hold-down still lasts. */
export function recentDepartures({ departures }: RouterHistory, nowMs: number): Departure[] {
  return departures.filter(({ atMs }) => nowMs < atMs + holdDownMs)
}

/** Returns the router that replaces the one in use, which carries `bitsPerSecond`; null: the route stays. */
export function judgeTrial(
  used: Series,
  spares: readonly Series[],
  bitsPerSecond: number,
  nowMs: number
): { via: string; fault: RouterFault } | null {
  if (used.rounds.length < judgedRounds || bitsPerSecond >= workingBitsPerSecond) return null
  // A rate far below the peak suggests that this member does not overload the router. That permits only one early
  // return, because the peak may belong to the other direction or to another subnet.
  const earlyReturns = 2 * bitsPerSecond < used.peakBitsPerSecond ? 1 : 0
  for (const spare of spares) {
    const fault = faultBeside(used, spare)
    const departures = recentDepartures(spare, nowMs).filter((departure) => departure.fault === fault)
    if (fault !== null && departures.length <= earlyReturns) return { via: spare.via, fault }
  }
  return null
}

/** Returns a fault that the spare router does not share. */
function faultBeside(used: Series, spare: Series): RouterFault | null {
  if (queuesMore(spare, used, -1) || losesMore(spare, used)) return null
  const rounds = used.rounds.slice(-judgedRounds)
  if (rounds.every((_, index) => queuesMore(used, spare, index - judgedRounds))) return 'slow'
  return losesMore(used, spare) && rounds.every((round) => lostOf(round) > 0) ? 'lossy' : null
}

/** Compares one round of two routers, because a busy member measures a delay to both. */
function queuesMore(one: Series, other: Series, round: number): boolean {
  const queueMs = ({ rounds, baseMs }: Series): number => median(rounds.at(round) ?? []) - baseMs
  return queueMs(one) > 2 * queueMs(other) + queuedMs
}

/** The margin is wide, so that equal rates of loss rarely exceed it by chance. */
function losesMore(one: Series, other: Series): boolean {
  return lostOf(judgedOf(one)) >= 8 + 3 * lostOf(judgedOf(other))
}

function judgedOf({ rounds }: Series): number[] {
  return rounds.slice(-judgedRounds).flat()
}

function lostOf(roundTripsMs: readonly number[]): number {
  return roundTripsMs.filter((ms) => ms === Infinity).length
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Infinity
}
