/** Finds the log of a daemon that systemd did not start. */
import { existsSync, readlinkSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { daemonRemedies } from '#client/base/systemd.ts'
import type { Context } from './context.ts'
import { findDaemon } from './setup.ts'

/** Returns the file to which the daemon writes, or else the one of the last detached daemon. */
export async function logFile(context: Context): Promise<string> {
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
