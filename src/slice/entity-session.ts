/** Passes a session to the machine of an entity, after a short pause or restart if necessary. */
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import type { SessionCommand, SessionRequest } from '#core/base/session.ts'
import { waitsForPrograms } from '#core/status/reasons.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import type { ProgramResult, RunOptions } from '#process/sessions/program-result.ts'
import { type EntityEntry, isAlive, type MachineRun } from './entity-state.ts'
import type { Hold } from './machines/hold.ts'
import { launchCommand } from './machines/launch.ts'
import { isOneOff } from '#core/spec/service-words.ts'
import { oneOffPidPath } from '#core/routing/config-paths.ts'
import { describeState } from '#core/status/state-words.ts'
import { toolsOf } from '#images/layout.ts'

/** Returns the function that serves a session over a stream. Throws ViolinError. */
export function sessionOf(entry: EntityEntry, hold: Hold, request: SessionRequest): (stream: Duplex) => void {
  if (request.freezeId !== undefined) return sessionWhileFrozen(entry, request)
  const { run, nextStart } = entry
  if (nextStart !== null)
    return (stream) => serveAfter(nextStart.promise, stream, () => sessionOf(entry, hold, request)(stream))
  if (run === null || !servesSessions(entry))
    throw new ViolinError(
      'not-running-here',
      `${request.entity} ${describeState(entry.state)}${entry.reason === '' ? '' : `: ${entry.reason}`}`,
      'wait for it: violin wait'
    )
  assertNotHeld(entry, hold, run)
  const serve = (stream: Duplex): void => {
    const end = endOfPause(hold, run)
    if (end !== undefined) serveAfter(end, stream, () => serve(stream))
    else if (entry.run !== run || !servesSessions(entry)) failSession(stream, endedError(entry))
    else if (!stream.destroyed) {
      run.openSessions++
      stream.once('close', () => run.openSessions--)
      run.machine.session(commandOf(run, request), stream)
    }
  }
  return serve
}

function commandOf({ spec, program }: MachineRun, request: SessionRequest): SessionCommand {
  const { user, asService, argv, terminal } = request
  if (user === undefined && asService !== true) return request
  const options = { user, hasTerminal: terminal !== undefined }
  const launch = (words: readonly string[]): string[] => launchCommand(spec, program(), words, options)
  if (argv.length > 0 || !isOneOff(spec))
    return { ...request, argv: launch(argv.length > 0 ? argv : ['sh', '-l']) }
  const storingId = [`${toolsOf(spec)}/sh`, '-c', `echo $$ >${oneOffPidPath}; exec "$@"`, 'sh']
  return { ...request, argv: [...storingId, ...launch(program()?.argv ?? [])] }
}

/** Runs a check. Returns null if the machine stands still before or during that. Throws ViolinError. */
export async function runCheck(
  entry: EntityEntry,
  hold: Hold,
  argv: readonly string[],
  signal: AbortSignal
): Promise<ProgramResult | null> {
  const { run } = entry
  const standsStill = (): boolean =>
    run === null || run.freeze !== null || hold.includes(entry) || hold.isPaused(run)
  if (run === null || standsStill()) return null
  const result = await run.machine.run(argv, { signal })
  return result.status !== 0 && standsStill() ? null : result
}

/** Runs a program when the machine is no longer paused. Throws ViolinError, also if the machine has ended meanwhile. */
export async function runAfterPause(
  entry: EntityEntry,
  hold: Hold,
  run: MachineRun,
  argv: readonly string[],
  options: RunOptions
): Promise<ProgramResult> {
  assertNotHeld(entry, hold, run)
  for (let end = endOfPause(hold, run); end !== undefined; end = endOfPause(hold, run)) await end
  if (entry.run !== run || !servesSessions(entry)) throw endedError(entry)
  if (options.signal.aborted) return { status: null, stdout: '', stderr: '' }
  const result = await run.machine.run(argv, options)
  if (entry.run !== run) throw endedError(entry)
  return result
}

function endOfPause(hold: Hold, run: MachineRun): Promise<unknown> | undefined {
  return hold.measurementOf(run) ?? run.freeze?.ended
}

function assertNotHeld(entry: EntityEntry, hold: Hold, run: MachineRun): void {
  if (hold.includes(entry) || (hold.isPaused(run) && endOfPause(hold, run) === undefined))
    throw new ViolinError('refused', `${entry.name} is held for a checkpoint or a rollback`, 'try again')
}

function endedError({ name }: EntityEntry): ViolinError {
  return new ViolinError('not-running-here', `${name} has ended here`, 'try again')
}

/** The user of a machine that boots for long needs its log. */
function servesSessions(entry: EntityEntry): boolean {
  return isAlive(entry) || (entry.state === 'booting' && waitsForPrograms(entry.reason))
}

/** Returns the function that delays the programs of a starting machine until its session ends. Throws ViolinError. */
export function holdStart({ name, run }: EntityEntry): (stream: Duplex) => void {
  if (run?.mirrorWait === undefined) throw new ViolinError('refused', `${name} does not wait`, 'try again')
  return run.mirrorWait.openHold()
}

function sessionWhileFrozen({ name, run }: EntityEntry, request: SessionRequest): (stream: Duplex) => void {
  const freeze = run?.freeze?.movesTo === undefined ? (run?.freeze ?? run?.mirrorWait) : undefined
  if (run === null || freeze === undefined || freeze.id !== request.freezeId)
    throw new ViolinError('refused', `${name} is no longer frozen`, 'try again')
  return (stream) => run.machine.session(request, stream)
}

function serveAfter(end: Promise<unknown>, stream: Duplex, serve: () => void): void {
  // The input waits, too.
  stream.pause()
  end
    .then(() => {
      stream.resume()
      serve()
    })
    .catch((error: unknown) => failSession(stream, error))
}
