/** Prints the log of the daemon, from the journal or from its file. */
import { once } from 'node:events'
import { programPath } from '#process/programs.ts'
import { spawn } from '#process/spawn.ts'
import { escapedOutput } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import type { ProgramCommand } from '#client/base/program.ts'
import { logFile } from '../base/log-file.ts'
import { isStartedBySystemd, journalCommand } from '#client/base/systemd.ts'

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
