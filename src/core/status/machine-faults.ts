/** The faults of a single machine: a paused or killed program, and a stepped clock. */
import { formatDuration, parseDurationMs } from '../base/duration.ts'
import { ViolinError } from '../base/errors.ts'
import { type DriverName, isMachine, isNamespace } from '../spec/drivers.ts'
import { isProgramFault, type ProgramFault, type ProgramReport } from './program.ts'

export const faultActions = ['pause', 'kill', 'resume', 'clock'] as const

export interface MachineFault {
  readonly action: (typeof faultActions)[number]
  /** Only for `clock`: the seconds by which the clock is ahead of its host's clock. It replaces an earlier offset. */
  readonly offsetS?: number
}

export interface MachineFaults {
  /** The program stays so until `resume`. */
  readonly program?: ProgramFault
  /** Seconds by which its clock is ahead of its host's clock; negative: behind. */
  readonly clockOffsetS?: number
}

/** A request of a daemon to the slice of a machine. The standard output of the session is the machine's faults as JSON. */
export interface FaultRequest {
  readonly violin: string
  readonly entity: string
  readonly fault: MachineFault
}

export const maxClockOffsetS: number = 3_650 * 86_400

/** Returns the seconds of an offset such as `+5s`, `-2h` or `0`. Throws ViolinError `usage`. */
export function parseClockOffset(text: string): number {
  const [, sign, duration = ''] = /^([+-]?)(.*)$/.exec(text) ?? []
  const seconds = (duration === '0' ? 0 : (parseDurationMs(duration) ?? NaN)) / 1_000
  if (Number.isInteger(seconds) && seconds <= maxClockOffsetS) return sign === '-' ? 0 - seconds : seconds
  throw new ViolinError(
    'usage',
    `${JSON.stringify(text)} is not a clock offset`,
    `write whole seconds up to ${formatDuration(maxClockOffsetS * 1_000)}, such as +5s, -2h or 0`
  )
}

/** Returns the active faults of a running machine; null: it has none. */
export function activeFaults(program: ProgramReport | null, clockOffsetS: number): MachineFaults | null {
  const faults = {
    ...(program !== null && isProgramFault(program.state) && { program: program.state }),
    ...(clockOffsetS !== 0 && { clockOffsetS })
  }
  return Object.keys(faults).length === 0 ? null : faults
}

/** Throws ViolinError `refused` if a running machine cannot have a fault. */
export function assertFaultApplies(
  machine: { readonly name: string; readonly driver: DriverName },
  program: ProgramReport | undefined,
  { action }: MachineFault
): void {
  const { name } = machine
  if (!isMachine(machine)) throw new ViolinError('refused', `${name} is not a machine`, 'name a machine')
  if (action === 'clock') {
    if (isNamespace(machine))
      throw new ViolinError('refused', `${name} shares the clock of its host`, 'give it `driver: uml`')
  } else if (program === undefined)
    throw new ViolinError('refused', `${name} has no watched program`, 'give it a `command:`')
  else if (program.state === 'exited' && action !== 'resume')
    throw new ViolinError('refused', `the program of ${name} has already ended`, 'restart the machine')
}

/** Returns the requests that end these faults. */
export function healingOf({ program, clockOffsetS }: MachineFaults = {}): MachineFault[] {
  return [
    ...(clockOffsetS === undefined ? [] : [{ action: 'clock', offsetS: 0 } as const]),
    ...(program === undefined ? [] : [{ action: 'resume' } as const])
  ]
}

/** Returns a sentence for each fault, such as `the clock of a is 5s ahead`. */
export function describeFaults(name: string, { program, clockOffsetS }: MachineFaults = {}): string[] {
  const offset = formatDuration(Math.abs(clockOffsetS ?? 0) * 1_000)
  return [
    ...(program === undefined ? [] : [`the program of ${name} is ${program}`]),
    ...(clockOffsetS === undefined
      ? []
      : [`the clock of ${name} is ${offset} ${clockOffsetS > 0 ? 'ahead' : 'behind'}`])
  ]
}

/** Returns each fault of a machine with the command that ends it. */
export function diagnoseFaults(
  violin: string,
  { name, faults }: { readonly name: string; readonly faults?: MachineFaults }
): { readonly detail: string; readonly remedy: string }[] {
  const { program, clockOffsetS } = faults ?? {}
  const target = `${violin}/${name}`
  const withRemedy = (one: MachineFaults, command: string) =>
    describeFaults(name, one).map((detail) => ({ detail, remedy: `violin fault ${command}` }))
  return [
    ...(program === undefined ? [] : withRemedy({ program }, `resume ${target}`)),
    ...(clockOffsetS === undefined ? [] : withRemedy({ clockOffsetS }, `clock ${target} 0`))
  ]
}

export interface FaultEvent {
  readonly kind: 'fault-started' | 'fault-ended'
  readonly text: string
}

/** Returns the events between two reports of a machine. */
export function faultEvents(
  name: string,
  before: MachineFaults = {},
  after: MachineFaults = {},
  isRunning = true
): FaultEvent[] {
  const known = describeFaults(name, before)
  const started = describeFaults(name, after).filter((text) => !known.includes(text))
  const ended = [
    ...(before.program !== undefined && after.program === undefined
      ? [`the program of ${name} is no longer ${before.program}`]
      : []),
    ...(before.clockOffsetS !== undefined && after.clockOffsetS === undefined
      ? [`the clock of ${name} no longer has an offset`]
      : [])
  ]
  const cause = isRunning ? '' : ', because its machine has ended'
  return [
    ...started.map((text): FaultEvent => ({ kind: 'fault-started', text })),
    ...ended.map((text): FaultEvent => ({ kind: 'fault-ended', text: text + cause }))
  ]
}
