/** Serves the sessions that begin or end the fault of a machine, and ends a fault when its time is up. */
import { type Duplex, Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import {
  assertFaultApplies,
  type FaultyPart,
  type MachineFault,
  machineFaultId,
  type MachineFaults,
  needsBoot,
  partsOf,
  singleFaults
} from '#core/faults/machine-faults.ts'
import { waitsForPrograms } from '#core/status/reasons.ts'
import { describeState } from '#core/status/state-words.ts'
import { toolsOf } from '#images/layout.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { runAfterPause } from './entity-session.ts'
import { type EntityEntry, faultsOf, type MachineRun } from './entity-state.ts'
import { beginDiskFault } from './fault-disk.ts'
import { awaitCue, cutPower, restorePower } from './fault-power.ts'
import { assertNotCopied, failure, type FaultParts, scriptTimeoutMs, type Turn } from './fault-turn.ts'
import { stepClockScript } from './machines/clock.ts'
import { programScriptPath } from './machines/program-script.ts'

const retryMs = 1_000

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
    const fail = (error: unknown): void => failSession(stream, error)
    const enqueue = (): void => {
      entry.lastFault = entry.lastFault
        .then(() => change(turn, fault))
        .then((faults) => sendOutput(stream, Readable.from([Buffer.from(JSON.stringify(faults))])))
        .catch(fail)
    }
    // A crash waits outside the queue, or two groups could wait for each other.
    if (fault.action === 'crash') prepareCrash(turn, stream).then(enqueue, fail)
    else enqueue()
  }
}

async function prepareCrash(turn: Turn, stream: Duplex): Promise<void> {
  await turn.entry.lastFault
  if (!turn.entry.isCrashed) assertNotCopied(turn, runFor(turn.entry, { action: 'crash' }).run)
  await awaitCue(turn, stream)
}

/** Throws ViolinError if the machine cannot have the fault now. */
function runFor(
  { name, run, health, state, reason }: EntityEntry,
  fault: MachineFault
): { readonly run: MachineRun; readonly health: NonNullable<EntityEntry['health']> } {
  // After a crash, the check of `ready:` may wait for machines that have further faults.
  const isUp = state === 'running' || (state === 'booting' && waitsForPrograms(reason))
  if (run === null || health === null || !isUp)
    throw new ViolinError('not-running-here', `${name} ${describeState(state)}`, 'wait for it: violin wait')
  assertFaultApplies(run.spec, health.status.program, fault)
  return { run, health }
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
  const { isCrashed } = entry
  const { action, offsetS = 0 } = fault
  if (isCrashed && action === 'resume') return restorePower(turn)
  // Its program has ended already.
  if (isCrashed && action !== 'clock' && action !== 'disk') return
  const { run, health } = runFor(entry, fault)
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

async function changeDisk(turn: Turn, run: MachineRun, fault: MachineFault['disk']): Promise<void> {
  if (needsBoot(run.diskFault?.mode, fault?.mode, run.machine.outsideDisk !== undefined)) {
    await cutPower(turn, run)
    await restorePower(turn)
    return fault === undefined ? undefined : apply(turn, { action: 'disk', disk: fault })
  }
  await run.diskFault?.end()
  if (fault !== undefined) await beginDiskFault(turn, run, fault)
}

/** Busybox sets only whole seconds, so this waits until the stepped clock would show one. */
async function nextSecond(offsetS: number): Promise<string> {
  const second = Math.ceil(Date.now() / 1_000 + offsetS)
  await sleep(Math.max(0, (second - offsetS) * 1_000 - Date.now()))
  return `${second}\n`
}
