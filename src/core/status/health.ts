/** The health of a program, as a function of its checks and their times. The rules and defaults are Docker's. */
import { parseDurationMs } from '../base/duration.ts'
import type { HealthSettings } from '../spec/service-words.ts'
import type { HealthState } from './program.ts'

export interface Timings {
  readonly intervalMs: number
  readonly timeoutMs: number
  readonly startPeriodMs: number
  readonly startIntervalMs: number
  readonly retries: number
  /**
   * Until a check succeeds, *probes* run between the checks for at most this time, so that commands need not wait for a whole
   * interval. A probe never changes the state.
   */
  readonly probingMs: number
}

export interface Health {
  readonly state: HealthState
  readonly failures: number
  /** Commands still wait for the first success. */
  readonly isPending: boolean
  /** The start of the program, and the time of the next check. */
  readonly beganAt: number
  readonly dueAt: number
}

export interface Attempt {
  readonly at: number
  readonly isProbe: boolean
}

const usualTimeoutMs = 30_000
const minProbePauseMs = 300
const maxProbePauseMs = 2_000
/** The check of an image may not fit the command of the service, and then never succeeds. */
const imageProbingMs = 30_000

/** Returns the timings of a check that has only probes, as `ready:` does. Without a limit, they continue until one succeeds. */
export function probeTimings(limitSeconds?: number): Timings {
  return {
    intervalMs: Infinity,
    timeoutMs: Math.max(usualTimeoutMs, (limitSeconds ?? 0) * 1_000),
    startPeriodMs: 0,
    startIntervalMs: Infinity,
    retries: 1,
    probingMs: (limitSeconds ?? Infinity) * 1_000
  }
}

/** As in Docker, a time of 0 counts as absent. */
export function timingsOf(own: HealthSettings, ofImage: HealthSettings): Timings {
  const ms = (key: 'interval' | 'timeout' | 'startPeriod' | 'startInterval'): number | null =>
    parseDurationMs(own[key] ?? '') || parseDurationMs(ofImage[key] ?? '') || null
  return {
    intervalMs: ms('interval') ?? 30_000,
    timeoutMs: ms('timeout') ?? usualTimeoutMs,
    startPeriodMs: ms('startPeriod') ?? 0,
    startIntervalMs: ms('startInterval') ?? 5_000,
    retries: own.retries ?? ofImage.retries ?? 3,
    probingMs: own.test === undefined ? imageProbingMs : Infinity
  }
}

/** Returns the health of a program that starts now. `before`: that of its previous run in this machine. */
export function healthAtStart(timings: Timings, now: number, before?: Health): Health {
  const health = {
    state: 'starting',
    failures: 0,
    isPending: before?.isPending ?? true,
    beganAt: now
  } as const
  return { ...health, dueAt: now + intervalAt(timings, health, now) }
}

/** `last` is the previous attempt of this run; undefined: there was none. */
export function nextAttempt({ isPending, beganAt, dueAt }: Health, now: number, last?: Attempt): Attempt {
  const pauseMs = Math.min(Math.max(minProbePauseMs, (now - beganAt) / 20), maxProbePauseMs)
  const probeAt = last === undefined ? now : now + pauseMs
  return isPending && probeAt < dueAt ? { at: probeAt, isProbe: true } : { at: dueAt, isProbe: false }
}

export function healthAfter(
  timings: Timings,
  health: Health,
  { at, isProbe }: Attempt,
  isPassed: boolean,
  now: number
): Health {
  const isPending = health.isPending && !isPassed && now - health.beganAt < timings.probingMs
  if (isProbe) return { ...health, isPending }
  const failures = isPassed ? 0 : health.failures + (isInStartPeriod(timings, health, at) ? 0 : 1)
  const state = isPassed ? 'healthy' : failures >= timings.retries ? 'unhealthy' : health.state
  const next = { ...health, state, failures, isPending: isPending && state === 'starting' }
  return { ...next, dueAt: now + intervalAt(timings, next, now) }
}

type Phase = Pick<Health, 'state' | 'beganAt'>

function isInStartPeriod({ startPeriodMs }: Timings, { state, beganAt }: Phase, now: number): boolean {
  return state === 'starting' && now - beganAt < startPeriodMs
}

function intervalAt(timings: Timings, phase: Phase, now: number): number {
  if (!isInStartPeriod(timings, phase, now)) return timings.intervalMs
  // Releases of Docker before 25 have no start interval, so a shorter interval also applies.
  return Math.min(timings.startIntervalMs, timings.intervalMs)
}
