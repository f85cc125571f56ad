/** The faults of a single machine: a paused or killed program, a stepped clock, a faulty disk, and a power cut. */
import { formatDuration } from '../base/duration.ts'
import { ViolinError } from '../base/errors.ts'
import { type DriverName, isMachine, isNamespace } from '../spec/drivers.ts'

export const faultActions = ['pause', 'kill', 'crash', 'resume', 'clock', 'disk'] as const
/** The states of a program that a fault causes. */
export const programFaults = ['paused', 'killed'] as const
export type ProgramFault = (typeof programFaults)[number]
export const diskModes = ['slow', 'stalled', 'failing', 'full'] as const
export type DiskMode = (typeof diskModes)[number]

export interface DiskFault {
  readonly mode: DiskMode
  /** Only for `slow`: the delay of each request. */
  readonly delayMs?: number
}

export interface MachineFault {
  readonly action: (typeof faultActions)[number]
  /** Only for `clock`: the seconds by which the clock is ahead of its host's clock. It replaces an earlier offset. */
  readonly offsetS?: number
  /** Only for `disk`. It replaces an earlier fault; absent: the disk works again. */
  readonly disk?: DiskFault
  /** The host of the machine ends the fault after this time. */
  readonly forMs?: number
}

/** Each part of a machine has at most one fault. */
export const faultyParts = ['power', 'program', 'clock', 'disk'] as const
export type FaultyPart = (typeof faultyParts)[number]

export interface MachineFaults {
  /** The program stays so until `resume`. */
  readonly program?: ProgramFault
  /** Seconds by which its clock is ahead of its host's clock; negative: behind. */
  readonly clockOffsetS?: number
  readonly disk?: DiskFault
  /** Its power is cut until `resume`. */
  readonly isCrashed?: true
  /** When these faults end by themselves, in milliseconds since 1970. */
  readonly endsAt?: Readonly<Partial<Record<FaultyPart, number>>>
}

/**
 * A request of a daemon to the slice of a machine. The standard output of the session is the machine's faults as JSON. Before a
 * crash, the slice prints an empty line and waits for input.
 */
export interface FaultRequest {
  readonly violin: string
  readonly entity: string
  readonly fault: MachineFault
}

export const maxClockOffsetS: number = 3_650 * 86_400

/** Returns the parts whose fault a request begins or ends. */
export function partsOf({ action }: MachineFault): FaultyPart[] {
  if (action === 'resume') return ['power', 'program']
  if (action === 'pause' || action === 'kill') return ['program']
  return [action === 'crash' ? 'power' : action]
}

/**
 * Returns whether a machine must boot again when the fault of its disk changes; undefined: it has none. After I/O errors, Linux
 * does not use a file system again until it is mounted anew. A full disk image causes such errors, too.
 */
export function needsBoot(
  former: DiskMode | undefined,
  next: DiskMode | undefined,
  isImage: boolean
): boolean {
  const hasErrors = (mode?: DiskMode): boolean => mode === 'failing' || (mode === 'full' && isImage)
  return hasErrors(former) && !hasErrors(next)
}

interface Machine {
  readonly name: string
  readonly driver: DriverName
  /** A topology has the first, and a record the second. */
  readonly keep?: unknown
  readonly keptSince?: unknown
}

/** Throws ViolinError `refused` if a machine of this kind can never have a fault. */
export function assertMachineAllows(machine: Machine, { action }: MachineFault): void {
  const { name, keep, keptSince } = machine
  if (!isMachine(machine)) throw new ViolinError('refused', `${name} is not a machine`, 'name a machine')
  if (action !== 'clock' && action !== 'crash' && action !== 'disk') return
  const shared = { clock: 'clock', crash: 'page cache', disk: 'disk' }[action]
  if (isNamespace(machine))
    throw new ViolinError('refused', `${name} shares the ${shared} of its host`, 'give it `driver: uml`')
  if (action !== 'clock' && (keep ?? keptSince) === undefined)
    throw new ViolinError('refused', `${name} has its files only in memory`, 'give it `keep: true`')
}

/** Throws ViolinError `refused` if a running machine cannot have a fault. */
export function assertFaultApplies(
  machine: Machine,
  program: { readonly state: string } | undefined,
  fault: MachineFault
): void {
  const { name } = machine
  assertMachineAllows(machine, fault)
  if (!partsOf(fault).includes('program') || (fault.action === 'resume' && program !== undefined)) return
  if (program === undefined)
    throw new ViolinError('refused', `${name} has no watched program`, 'give it a `command:`')
  if (program.state === 'exited')
    throw new ViolinError('refused', `the program of ${name} has already ended`, 'restart the machine')
}

export interface SingleFault {
  readonly id: string
  readonly part: FaultyPart
  /** Such as `the clock of a is 5s ahead`. */
  readonly description: string
  /** Describes its end. */
  readonly ending: string
  readonly healing: MachineFault
  readonly endsAt: number | undefined
}

export function machineFaultId(action: MachineFault['action'], name: string): string {
  return `${action}-${name}`
}

export function singleFaults(name: string, faults: MachineFaults = {}): SingleFault[] {
  const { isCrashed, program, clockOffsetS, disk, endsAt } = faults
  const single = (
    action: MachineFault['action'],
    state: string,
    healing: MachineFault,
    end = `is no longer ${state}`
  ): SingleFault => {
    const [part] = partsOf({ action }) as [FaultyPart]
    const subject = `the ${part} of ${name}`
    const texts = { description: `${subject} is ${state}`, ending: `${subject} ${end}` }
    return { id: machineFaultId(action, name), part, ...texts, healing, endsAt: endsAt?.[part] }
  }
  const resume = { action: 'resume' } as const
  const reset = { action: 'clock', offsetS: 0 } as const
  // A faulty disk could delay the other requests, so it is healed first.
  return [
    disk && single('disk', describeDisk(disk), { action: 'disk' }),
    isCrashed && single('crash', 'cut', resume),
    program && single(program === 'paused' ? 'pause' : 'kill', program, resume),
    clockOffsetS && single('clock', describeOffset(clockOffsetS), reset, 'no longer has an offset')
  ].filter((fault) => typeof fault === 'object')
}

function describeDisk({ mode, delayMs }: DiskFault): string {
  return delayMs === undefined ? mode : `${mode} by ${formatDuration(delayMs)}`
}

function describeOffset(seconds: number): string {
  return `${formatDuration(Math.round(Math.abs(seconds) * 1_000))} ${seconds > 0 ? 'ahead' : 'behind'}`
}

export function describeFaults(name: string, faults?: MachineFaults): string[] {
  return singleFaults(name, faults).map(({ description }) => description)
}

/** Returns each fault of a machine with the command that ends it. */
export function diagnoseFaults(
  violin: string,
  { name, faults }: { readonly name: string; readonly faults?: MachineFaults }
): { readonly detail: string; readonly remedy: string }[] {
  return singleFaults(name, faults).map(({ id, part, description }) => {
    const target = `${violin}/${name}`
    const resume = `resume ${target}`
    const commands = {
      power: resume,
      program: resume,
      clock: `clock ${target} 0`,
      disk: `heal ${violin} ${id}`
    }
    return { detail: description, remedy: `violin fault ${commands[part]}` }
  })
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
  const former = singleFaults(name, before)
  const current = singleFaults(name, after)
  const started = current.filter(
    (fault) => !former.some(({ description }) => description === fault.description)
  )
  const ended = former.filter((fault) => !current.some(({ part }) => part === fault.part))
  return [
    ...started.map(({ description }): FaultEvent => ({ kind: 'fault-started', text: description })),
    ...ended.map(({ part, ending }): FaultEvent => {
      const cause = isRunning || part === 'power' ? '' : ', because its machine has ended'
      return { kind: 'fault-ended', text: ending + cause }
    })
  ]
}
