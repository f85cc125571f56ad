/** Serves the sessions that begin or end the fault of a machine, and ends a fault when its time is up. */
import { addAbortListener } from 'node:events'
import { type Duplex, Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import {
  assertFaultApplies,
  type DiskFault,
  type FaultyPart,
  type MachineFault,
  machineFaultId,
  type MachineFaults,
  partsOf,
  singleFaults
} from '#core/faults/machine-faults.ts'
import { waitsForPrograms } from '#core/status/reasons.ts'
import { toolsOf } from '#images/layout.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import type { ProgramResult } from '#process/sessions/program-result.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { runAfterPause } from './entity-session.ts'
import { type EntityEntry, faultsOf, type MachineRun, reportProgram } from './entity-state.ts'
import { stepClockScript } from './machines/clock.ts'
import type { Hold } from './machines/hold.ts'
import { programScriptPath } from './machines/program-script.ts'
import { diskFaultCommand } from './machines/virtual/disk-fault.ts'
import { bindStoreName } from './shared-name.ts'

const scriptTimeoutMs = 25_000
const pollMs = 10
const retryMs = 1_000
const maxOutputLength = 200

export interface FaultParts {
  readonly hold: Hold
  /** Cuts or restores the power of the machine, and returns before the machine has ended or booted. */
  readonly setCrashed: (isCrashed: boolean) => void
  /** Reports the status of the machine. */
  readonly report: () => void
}

/** One request, with the time after which it fails. */
interface Turn extends FaultParts {
  readonly entry: EntityEntry
  readonly late: AbortSignal
}

/** Returns the function that serves the session of a `FaultRequest`. */
export function faultSession(
  entry: EntityEntry,
  parts: FaultParts,
  fault: MachineFault
): (stream: Duplex) => void {
  return (stream) => {
    stream.on('error', () => stream.destroy()).resume()
    // The wait for earlier faults counts, so that no fault begins after its caller has given up.
    const turn = { ...parts, entry, late: AbortSignal.timeout(scriptTimeoutMs) }
    entry.lastFault = entry.lastFault
      .then(() => change(turn, fault))
      .then((faults) => sendOutput(stream, Readable.from([Buffer.from(JSON.stringify(faults))])))
      .catch((error: unknown) => failSession(stream, error))
  }
}

/** Returns the faults that the machine has afterwards. */
async function change(turn: Turn, fault: MachineFault): Promise<MachineFaults> {
  const { entry } = turn
  await apply(turn, fault)
  // A pause leaves a killed program killed.
  const isOverruled = (part: FaultyPart): boolean =>
    singleFaults(entry.name, faultsOf(entry) ?? {}).some(
      (one) => one.part === part && one.id !== machineFaultId(fault.action, entry.name)
    )
  for (const part of partsOf(fault).filter((one) => !isOverruled(one))) {
    clearTimeout(entry.faultEnds.get(part)?.timer)
    entry.faultEnds.delete(part)
    if (fault.forMs !== undefined)
      entry.faultEnds.set(part, { at: Date.now() + fault.forMs, timer: healAfter(turn, part, fault.forMs) })
  }
  turn.report()
  return faultsOf(entry) ?? {}
}

/** A machine that is paused for a copy refuses, so this tries until the fault has ended. */
function healAfter(turn: Turn, part: FaultyPart, afterMs: number): NodeJS.Timeout {
  const { entry } = turn
  const heal = async (): Promise<void> => {
    const end = entry.faultEnds.get(part)
    const fault = singleFaults(entry.name, faultsOf(entry) ?? {}).find((one) => one.part === part)
    if (end?.timer !== timer || fault === undefined) return
    await change({ ...turn, late: AbortSignal.timeout(scriptTimeoutMs) }, fault.healing).catch(() =>
      entry.faultEnds.set(part, { ...end, timer: healAfter(turn, part, retryMs) })
    )
  }
  const timer = setTimeout(() => void (entry.lastFault = entry.lastFault.then(heal)), afterMs).unref()
  return timer
}

async function apply(turn: Turn, fault: MachineFault): Promise<void> {
  const { entry } = turn
  const { name, run, health, state, isCrashed } = entry
  const { action, offsetS = 0 } = fault
  if (isCrashed && action === 'resume') return restorePower(turn)
  // Its program has ended already.
  if (isCrashed && action !== 'clock' && action !== 'disk') return
  // After a crash, the check of `ready:` may wait for machines that have further faults.
  const isUp = state === 'running' || (state === 'booting' && waitsForPrograms(entry.reason))
  if (run === null || health === null || !isUp)
    throw new ViolinError('not-running-here', `${name} is ${state}`, 'wait for it: violin wait')
  assertFaultApplies(run.spec, health.status.program, fault)
  if (action === 'crash') return cutPower(turn, run)
  if (action === 'disk') return changeDisk(turn, run, fault.disk)
  // The image's own shell can be dash, which cannot read the limit that marks the processes of the program.
  const argv =
    action === 'clock'
      ? ['/bin/sh', '-c', stepClockScript(run.spec)]
      : [`${toolsOf(run.spec)}/sh`, programScriptPath(run.spec), action]
  const options = { signal: turn.late, ...(action === 'clock' && { reply: () => nextSecond(offsetS) }) }
  const result = await runAfterPause(entry, turn.hold, run, argv, options)
  if (result.status === 0 && action === 'clock') health.clockOffsetS = offsetS
  run.machine.checkProgram?.()
  health.reportNow()
  if (result.status !== 0) throw failure(turn, action, result)
}

function assertNotCopied({ entry, hold }: Turn, run: MachineRun): void {
  if (hold.isPaused(run) || hold.includes(entry))
    throw new ViolinError('refused', `the files of ${entry.name} are being copied`, 'try again')
}

async function cutPower(turn: Turn, run: MachineRun): Promise<void> {
  assertNotCopied(turn, run)
  reportProgram(turn.entry)
  turn.setCrashed(true)
  await until(() => turn.entry.run !== run, turn.late)
}

async function restorePower({ entry, setCrashed, late }: Turn): Promise<void> {
  setCrashed(false)
  await until(() => !['pending', 'booting'].includes(entry.state) || waitsForPrograms(entry.reason), late)
}

async function changeDisk(turn: Turn, run: MachineRun, fault: DiskFault | undefined): Promise<void> {
  const { entry } = turn
  if (bindStoreName(run.spec) !== null)
    throw new ViolinError(
      'refused',
      `${entry.name} mirrors folders of a lab`,
      'choose a machine without `binds:`'
    )
  if (run.diskFault?.mode === 'failing' && fault?.mode !== 'failing') {
    // After write errors, Linux does not use a file system again until it is mounted anew.
    await cutPower(turn, run)
    await restorePower(turn)
    return fault === undefined ? undefined : apply(turn, { action: 'disk', disk: fault })
  }
  await run.diskFault?.end()
  if (fault !== undefined) await beginDiskFault(turn, run, fault)
}

async function beginDiskFault(turn: Turn, run: MachineRun, fault: DiskFault): Promise<void> {
  assertNotCopied(turn, run)
  const begun = Promise.withResolvers<null>()
  const healed = Promise.withResolvers<string>()
  const abort = new AbortController()
  const reply = (): Promise<string> => {
    begun.resolve(null)
    return healed.promise
  }
  const argv = diskFaultCommand(run.spec, fault)
  const session = runAfterPause(turn.entry, turn.hold, run, argv, { signal: abort.signal, reply })
  const end = async (): Promise<void> => {
    using _limit = setTimeout(() => abort.abort(), scriptTimeoutMs)
    healed.resolve('\n')
    await session.catch(() => undefined)
    delete run.diskFault
  }
  run.diskFault = { ...fault, end }
  try {
    using _limit = addAbortListener(turn.late, () => abort.abort())
    const result = await Promise.race([begun.promise, session])
    if (result !== null) throw failure(turn, 'disk', result)
  } catch (error: unknown) {
    delete run.diskFault
    throw error
  }
}

function failure({ entry, late }: Turn, action: string, { stderr }: ProgramResult): ViolinError {
  const reason = late.aborted
    ? `no answer within ${scriptTimeoutMs / 1_000} s`
    : printable(stderr.trim(), maxOutputLength) || 'it was interrupted'
  return new ViolinError(
    'refused',
    `\`${action}\` failed in ${entry.name}: ${reason}`,
    'see `violin show`, and try again'
  )
}

async function until(isReached: () => boolean, late: AbortSignal): Promise<void> {
  while (!isReached() && !late.aborted) await sleep(pollMs)
}

/** Busybox sets only whole seconds, so this waits until the stepped clock would show one. */
async function nextSecond(offsetS: number): Promise<string> {
  const second = Math.ceil(Date.now() / 1_000 + offsetS)
  await sleep(Math.max(0, (second - offsetS) * 1_000 - Date.now()))
  return `${second}\n`
}
