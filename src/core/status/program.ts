/** The state of the watched program of a machine. */

import { type ProgramFault, programFaults } from '../faults/machine-faults.ts'

export const programStates = ['running', 'restarting', 'exited', 'paused', 'killed'] as const

export function isProgramFault(state: ProgramReport['state']): state is ProgramFault {
  return programFaults.some((one) => one === state)
}

/** What the watcher in a machine reports. */
export interface ProgramReport {
  /**
   * `restarting`: it has ended, and starts again after a pause. `exited`: it has ended, and does not start again. `paused` and
   * `killed`: it has a fault, until `violin fault resume`.
   */
  readonly state: (typeof programStates)[number]
  /** The status of its last end. After a signal, that is 128 plus the signal's number. Null: it has never ended. */
  readonly exitStatus: number | null
  /** Its starts after the first one, since the start of the machine, without those after `violin fault kill`. */
  readonly restarts: number
}

export function hasEnded({ state }: ProgramReport): boolean {
  return state === 'exited' || state === 'restarting'
}

export const healthStates = ['starting', 'healthy', 'unhealthy'] as const
export type HealthState = (typeof healthStates)[number]

export interface ProgramStatus extends ProgramReport {
  /** Of a service with a health check, until its program has ended for good. */
  readonly health?: HealthState
  /** The last lines of the check that has made it unhealthy. */
  readonly checkOutput?: string
  /** Its health check has not succeeded yet, and commands still wait for that. */
  readonly isPending?: true
  /** Its restarts since it last ran for {@link settledMs}, without those during the start of the machine; absent: none. */
  readonly recentRestarts?: number
  /** It has failed during the start of its machine, which stays `booting` until the program stays up and is ready. */
  readonly cannotStart?: true
}

/** The start of a machine waits until its `command:` or `click:` has run for this time. */
export const provenSeconds = 2
/** A program that keeps failing for this time after `run:` cannot start. Until then it may be waiting for another machine. */
const patienceMs = 15_000
/** After a program has run for this time, its earlier restarts need no attention. */
export const settledMs = 60_000
/** This many recent restarts are a loop. */
export const loopRestarts = 3

/** The checks for which the start of a machine waits. `health` is that of its image. */
export type StartCheck = 'health' | 'stability'

/** Judges two reports that are {@link provenSeconds} apart. A program that has ended for good is stable, too. */
export function stabilityOf(
  first: ProgramReport | null,
  second: ProgramReport | null,
  waitedMs: number
): 'stable' | 'waiting' | 'failing' {
  const isRestarting = first?.state === 'restarting' || second?.state === 'restarting'
  if (!isRestarting && first?.restarts === second?.restarts) return 'stable'
  return waitedMs < patienceMs ? 'waiting' : 'failing'
}

/** Reads a line of process/services/watcher.sh, such as `restarting 1 0`; null: it is not valid. */
export function parseProgramReport(line: string): ProgramReport | null {
  const [, word, status, restarts] = /^(\w+) (-|\d{1,3}) (\d{1,9})\s*$/.exec(line) ?? []
  const state = programStates.find((one) => one === word)
  if (state === undefined || Number(status) > 255) return null
  return { state, exitStatus: status === '-' ? null : Number(status), restarts: Number(restarts) }
}
