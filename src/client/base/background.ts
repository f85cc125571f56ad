/** Starts the daemon in the background and waits until it answers. */
import { closeSync, existsSync, fstatSync, openSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { isServing } from '#api/client.ts'
import { errorData, noHostRemedy, ViolinError } from '#core/base/errors.ts'
import { spawn } from '#process/spawn.ts'
import type { ProgramCommand } from './program.ts'
import { assertWritable } from '#process/files/writable.ts'

const pollIntervalMs = 100

/** Returns the path of the log once the daemon answers. Throws the log's last line if the daemon ends before that. */
export async function startInBackground(dir: string, command: ProgramCommand): Promise<string> {
  if (await isServing(dir))
    throw new ViolinError(
      'already-running',
      `a daemon already runs for ${dir}`,
      'end it with `violin daemon --stop`, or use another --dir'
    )
  assertWritable(dir)
  const path = join(dir, 'daemon.log')
  const log = openLog(path, dir)
  const start = fstatSync(log).size
  const child = spawn(command.program, command.args, {
    stdio: ['ignore', log, log],
    detached: true,
    env: process.env
  })
  closeSync(log)
  if (!(await waitUntilServing(dir, () => child.exitCode !== null || child.signalCode !== null)))
    throw startupError(
      existsSync(path) ? readFileSync(path).subarray(start).toString() : 'the disk is full',
      path
    )
  child.unref()
  return path
}

/** Resolves with true when the daemon of a folder answers, and with false if it has failed before that. */
export async function waitUntilServing(dir: string, hasFailed: () => boolean): Promise<boolean> {
  while (!(await isServing(dir))) {
    if (hasFailed()) return false
    await setTimeout(pollIntervalMs)
  }
  return true
}

/** Returns whether a process has opened the store of a folder (proc_locks(5)). */
export function isStoreLocked(dir: string): boolean {
  try {
    const { ino } = statSync(join(dir, 'store', 'LOCK'), { bigint: true })
    const holders = readFileSync('/proc/locks', 'latin1').matchAll(
      new RegExp(` (\\d+) \\w+:\\w+:${ino} `, 'g')
    )
    // Another file system can have the same inode number.
    return [...holders].some(([, pid]) =>
      readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(`\0${dir}\0`)
    )
  } catch {
    return false
  }
}

/** Returns the daemon's own error, which it wrote last: `violin: MESSAGE; REMEDY`. */
function startupError(output: string, log: string): ViolinError {
  const line = output.trim().split('\n').at(-1) ?? ''
  const [, message, remedy] = /^violin: (.+); (.+)$/.exec(line) ?? []
  return new ViolinError('not-running', message ?? `the daemon ended: ${line}`, remedy ?? `see ${log}`)
}

function openLog(path: string, dir: string): number {
  try {
    return openSync(path, 'a', 0o600)
  } catch (error: unknown) {
    // A daemon without a log is better than none.
    if (errorData(error).code === 'disk-full') return openSync('/dev/null', 'a')
    throw new ViolinError('not-initialised', `there is no host in ${dir} yet`, noHostRemedy, { cause: error })
  }
}
