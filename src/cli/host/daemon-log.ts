/** Prints the log of the daemon, from the journal or from its file. */
import { once } from 'node:events'
import { existsSync, readlinkSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'
import { escapedOutput } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import type { ProgramCommand } from '#client/base/program.ts'
import { findDaemon } from '../base/setup.ts'
import { daemonRemedies, isStartedBySystemd, journalCommand } from '#client/base/systemd.ts'

export interface LogOptions {
  /** Number of lines from the end. */
  readonly lines: number
  readonly follow: boolean
  /** Ends the output. */
  readonly signal: AbortSignal
}

/** Returns the exit status of the program that reads the log. Throws ViolinError if there is no log. */
export async function printDaemonLog(
  context: Context,
  { lines, follow, signal }: LogOptions
): Promise<number> {
  const { program, args }: ProgramCommand = isStartedBySystemd(context.dir)
    ? journalCommand('--no-pager', '--lines', String(lines), ...(follow ? ['--follow'] : []))
    : {
        program: programPath('tail'),
        args: ['-n', String(lines), ...(follow ? ['-F'] : []), await logFile(context)]
      }
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  signal.addEventListener('abort', () => child.kill(), { once: true })
  child.stdout.pipe(escapedOutput(process.stdout))
  const [status] = (await once(child, 'close')) as [number | null]
  return status ?? 0
}

/** Returns the file to which the daemon writes, or else the one of the last detached daemon. */
async function logFile(context: Context): Promise<string> {
  // The log matters most when the daemon does not answer.
  const daemon = await findDaemon(context).catch(() => null)
  const errors = daemon === null ? null : `/proc/${daemon.pid}/fd/2`
  if (errors !== null && existsSync(errors)) {
    if (statSync(errors).isFile()) return readlinkSync(errors)
    throw new ViolinError(
      'refused',
      'the daemon runs in the foreground, and logs to its standard error',
      'look where it was started, or see `violin events`'
    )
  }
  const path = join(context.dir, 'daemon.log')
  if (existsSync(path)) return path
  throw new ViolinError('not-running', `there is no ${path}`, daemonRemedies(context.dir).start)
}
