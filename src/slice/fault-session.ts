/** Serves the sessions that pause, kill or resume the program of a machine, or step its clock. */
import { type Duplex, Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { assertFaultApplies, type MachineFault, type MachineFaults } from '#core/status/machine-faults.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { runAfterPause } from './entity-session.ts'
import type { EntityEntry } from './entity-state.ts'
import { stepClockScript } from './machines/clock.ts'
import type { Hold } from './machines/hold.ts'
import { programScriptPath } from './machines/program-script.ts'

const scriptTimeoutMs = 25_000
const maxOutputLength = 200

/** Returns the function that serves the session of a `FaultRequest`. */
export function faultSession(entry: EntityEntry, hold: Hold, fault: MachineFault): (stream: Duplex) => void {
  return (stream) => {
    stream.on('error', () => stream.destroy()).resume()
    // The wait for earlier faults counts, so that no fault begins after its caller has given up.
    const late = AbortSignal.timeout(scriptTimeoutMs)
    entry.lastFault = entry.lastFault
      .then(() => applyFault(entry, hold, fault, late))
      .then((faults) => sendOutput(stream, Readable.from([Buffer.from(JSON.stringify(faults))])))
      .catch((error: unknown) => failSession(stream, error))
  }
}

async function applyFault(
  entry: EntityEntry,
  hold: Hold,
  fault: MachineFault,
  late: AbortSignal
): Promise<MachineFaults> {
  const { name, run, health, state } = entry
  if (run === null || health === null || state !== 'running')
    throw new ViolinError('not-running-here', `${name} is ${state}`, 'wait for it: violin wait')
  assertFaultApplies(run.spec, health.status.program, fault)
  const { action, offsetS = 0 } = fault
  const args = action === 'clock' ? ['-c', stepClockScript(run.spec)] : [programScriptPath(run.spec), action]
  const options = { signal: late, ...(action === 'clock' && { reply: () => nextSecond(offsetS) }) }
  const { status, stderr } = await runAfterPause(entry, hold, run, ['/bin/sh', ...args], options)
  if (status === 0 && action === 'clock') health.clockOffsetS = offsetS
  run.machine.checkProgram?.()
  health.reportNow()
  if (status === 0) return health.faults ?? {}
  const reason = late.aborted
    ? `no answer within ${scriptTimeoutMs / 1_000} s`
    : printable(stderr.trim(), maxOutputLength) || 'it was interrupted'
  throw new ViolinError(
    'refused',
    `\`${action}\` failed in ${name}: ${reason}`,
    'see `violin show`, and try again'
  )
}

/** Busybox sets only whole seconds, so this waits for the next one. Errors then do not add up over many steps. */
async function nextSecond(offsetS: number): Promise<string> {
  const second = Math.ceil(Date.now() / 1_000)
  await sleep(Math.max(0, second * 1_000 - Date.now()))
  return `${second + offsetS}\n`
}
