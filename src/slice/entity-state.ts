/** The state that a slice keeps for each of its entities, and the status derived from it. */
import type { Diagnosis } from '#core/base/diagnosis.ts'
import type { HostId, Mac } from '#core/base/ids.ts'
import { maxWarnings } from '#core/spec/limits.ts'
import type { SliceEntity } from './contract.ts'
import type { EntityRun, EntityState, EntityStatus } from './status.ts'
import type { MachineOutput } from './logs/machine-output.ts'
import type { MirrorWait } from './machines/binds/mirror-wait.ts'
import { type IncomingCopy, type Machine, warningsFrom } from './machines/contract.ts'
import type { RunHealth } from './run-health.ts'
import { bindStoreName } from './shared-name.ts'
import type { ImageProgram } from '#images/container/program.ts'
import type { RunChecks } from './run-checks.ts'
import { ViolinError } from '#core/base/errors.ts'
import {
  type DiskFault,
  type FaultyPart,
  type MachineFaults,
  singleFaults
} from '#core/faults/machine-faults.ts'
import { isProgramFault } from '#core/status/program.ts'

/** The time in which the programs of a machine stand still for a copy (copies/outgoing.ts). */
interface Freeze {
  readonly id: string
  readonly movesTo: HostId | undefined
  readonly cancel: () => void
  /** Never rejects. */
  readonly ended: Promise<void>
}

/** A machine, from its start to its end. */
export interface MachineRun {
  hasBindStore?: boolean
  spec: SliceEntity
  readonly machine: Machine
  readonly output: MachineOutput
  readonly checks: RunChecks
  /** Returns that of its image, with the settings of the machine. */
  readonly program: () => ImageProgram | null
  readonly identity: EntityRun
  readonly copy: IncomingCopy | undefined
  freeze: Freeze | null
  /** Absent: its programs do not wait for the mirror now. */
  mirrorWait?: MirrorWait
  readonly startedAt: number
  /** Whether it started from the memory of a checkpoint. */
  readonly isRestored: boolean
  readonly ports: Map<string, number>
  /** Ports whose vNICs are being removed: their disconnection is no failure. */
  readonly removedPorts: Set<number>
  /** Whether the machine's network is configured, so that its ports may open. */
  isNetworkUp: boolean
  runningSince: number | null
  hasFailedScript: boolean
  /** `end` never rejects. Absent: its disks work. */
  diskFault?: DiskFault & { readonly end: () => Promise<void> }
  openSessions: number
  /** Those of its driver. */
  warnings: readonly string[]
  /** Those in its output, at the end of its start. */
  outputWarnings: readonly string[]
  /** Programs that the kernel killed for lack of memory, and the machine's own limit; null: none were killed. */
  killed: { readonly programs: number; readonly limitMiB: number | null } | null
}

/** The state of one entity. */
export interface EntityEntry {
  readonly name: string
  desired: SliceEntity | null
  /** Version of the spec with which the entity failed for good. A newer version starts the entity again. */
  failedVersion: number | null
  run: MachineRun | null
  /** Whether the machine in `run` has failed. */
  hasFailed: boolean
  /** Whether that machine stays up, so that its user can mend its script. */
  canEnter: boolean
  /** Ends with the start that follows a failed script. Sessions wait for it. */
  nextStart: PromiseWithResolvers<void> | null
  isReconciling: boolean
  /** Whether a running machine got a new spec, and neither runs with it yet nor has failed. */
  isChanging: boolean
  /** Warning about the failed live change that ended the former machine; null: none did. */
  failedChange: string | null
  /** A higher claim of another host. */
  superseded: EntityStatus['superseded']
  state: EntityState
  reason: string
  /** The two parts of the reason of a failure; null: it has no remedy. */
  failure: Diagnosis | null
  /** The reports of its latest machine, which explain a failure after the end of that machine, too. */
  health: RunHealth | null
  /** `violin fault crash` has cut its power. */
  isCrashed: boolean
  /** Ends with the latest action of `violin fault`, for which the next one waits. Never rejects. */
  lastFault: Promise<void>
  /** The faults that end by themselves. An entry can outlast its fault. */
  readonly faultEnds: Map<FaultyPart, { readonly at: number; readonly timer: NodeJS.Timeout }>
  bootMs: number | null
  failures: number
  retryTimer: NodeJS.Timeout | null
  /** Progress of its `wait:`. */
  wait: 'ahead' | 'running' | 'over'
}

/** Returns the state of an entity that has not started. */
export function createEntry(name: string): EntityEntry {
  return {
    name,
    desired: null,
    failedVersion: null,
    run: null,
    hasFailed: false,
    canEnter: false,
    nextStart: null,
    isReconciling: false,
    isChanging: false,
    failedChange: null,
    superseded: null,
    state: 'pending',
    reason: '',
    failure: null,
    health: null,
    isCrashed: false,
    lastFault: Promise.resolve(),
    faultEnds: new Map(),
    bootMs: null,
    failures: 0,
    retryTimer: null,
    wait: 'ahead'
  }
}

/** Returns whether the machine of an entity has booted and still works. */
export function isAlive({ state, canEnter }: EntityEntry): boolean {
  return state === 'running' || canEnter
}

/** Reports the end of a program that no poll has found yet. The end of its machine would hide it. */
export function reportProgram({ run, health, state }: EntityEntry): void {
  if (state === 'running' && health?.report != null) run?.machine.checkProgram?.()
  health?.flush()
}

/** Returns null if it has none. */
export function faultsOf(entry: EntityEntry): MachineFaults | null {
  const faults = entry.isCrashed ? ({ isCrashed: true } as const) : faultsOfMachine(entry)
  const parts = singleFaults(entry.name, faults).map(({ part }) => part)
  const ends = [...entry.faultEnds].flatMap(([part, { at }]) =>
    parts.includes(part) ? [[part, at] as const] : []
  )
  if (parts.length === 0) return null
  return ends.length === 0 ? faults : { ...faults, endsAt: Object.fromEntries(ends) }
}

function faultsOfMachine({ state, health, run }: EntityEntry): MachineFaults {
  if (health === null || (state !== 'running' && state !== 'booting')) return {}
  const { report, clockOffsetS } = health
  const { end: _, ...disk } = run?.diskFault ?? {}
  return {
    ...(report !== null && isProgramFault(report.state) && { program: report.state }),
    ...(clockOffsetS !== 0 && { clockOffsetS }),
    ...('mode' in disk && { disk })
  }
}

/** Throws ViolinError `refused` if the files of a machine cannot be copied now. A copy syncs them. */
export function assertDiskWorks({ name, run }: EntityEntry): void {
  if (run?.diskFault !== undefined)
    throw new ViolinError(
      'refused',
      `the disk of ${name} is ${run.diskFault.mode}`,
      'end that first: violin fault heal'
    )
}

/** Returns the status of an entity for the daemon. `isUp` returns whether a machine is connected to a port. */
export function statusOf(
  entry: EntityEntry,
  {
    macOf,
    isUp
  }: { readonly macOf: (entity: string, nic: string) => Mac; readonly isUp: (port: number) => boolean }
): EntityStatus {
  const { name, run, desired, state, reason, superseded, bootMs } = entry
  const spec = run?.spec ?? desired
  const nics = (spec?.nics ?? []).map((nic) => {
    const port = run?.ports.get(nic.name)
    const up = port !== undefined && isUp(port) && !entry.canEnter
    return { name: nic.name, lan: nic.lan, mac: macOf(name, nic.name), up }
  })
  const claim = desired?.claim ?? run?.spec.claim ?? 0
  const restart = entry.failedChange === null ? [] : [entry.failedChange]
  const warnings = run === null ? [] : [...restart, ...warningsOf(run)].slice(0, maxWarnings)
  const faults = faultsOf(entry)
  const firstProcess = run?.machine.firstProcess ?? null
  return {
    name,
    state,
    reason,
    claim,
    superseded,
    again: entry.retryTimer !== null,
    bootMs,
    nics,
    ...entry.health?.status,
    ...(faults && { faults }),
    ...(entry.failure === null ? {} : { failure: entry.failure }),
    ...(entry.canEnter ? { canEnter: true } : {}),
    ...(firstProcess === null ? {} : { firstProcess }),
    ...(run === null ? {} : { run: reportedRun(run) }),
    ...(run?.isRestored === true ? { isRestored: true } : {}),
    ...(entry.isChanging && desired !== null ? { isChanging: true } : {}),
    ...(warnings.length === 0 ? {} : { warnings })
  }
}

function reportedRun({ identity, freeze }: MachineRun): EntityRun {
  return freeze?.movesTo === undefined
    ? identity
    : { ...identity, freeze: { id: freeze.id, movesTo: freeze.movesTo } }
}

function warningsOf(run: MachineRun): string[] {
  const ofStart = warningsFrom([...run.warnings, ...run.outputWarnings].join('\n'))
  return [...killWarnings(run), ...bindWarnings(run), ...ofStart]
}

function bindWarnings({ hasBindStore, spec }: MachineRun): string[] {
  if (hasBindStore !== false || bindStoreName(spec) === null) return []
  return [
    'its bound folders are in memory, so a crash loses recent changes; its host needs jails, mke2fs, and room within `keptMiB`'
  ]
}

function killWarnings({ killed }: MachineRun): string[] {
  if (killed === null) return []
  const { programs, limitMiB } = killed
  const remedy =
    limitMiB === null
      ? 'raise `ownerMemoryMiB` in the settings of its host'
      : `set \`memory:\` above ${limitMiB}M`
  return [
    `${programs === 1 ? 'a program was' : `${programs} programs were`} killed for lack of memory; ${remedy}`
  ]
}
