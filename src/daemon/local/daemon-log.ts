/** Writes the daemon's log to standard error: the journal, a terminal, or `daemon.log` in the host's folder. */
import { copyFileSync, fstatSync, ftruncateSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { createLog, type Log, type LogLevel } from '#core/base/log.ts'

const stderr = 2
/** Size at which `daemon.log` moves to `daemon.log.1`. */
const maxLogBytes: number = 8 * 1024 * 1024
/** The journal takes the level from this prefix (sd-daemon(3)), and adds the time itself. */
const journalPrefixes: Readonly<Record<LogLevel, string>> = { debug: '<7>', info: '<6>', warn: '<4>' }

/** Returns whether systemd started this process and connected its standard error to the journal. */
export function logsToJournal(): boolean {
  const { dev, ino } = fstatSync(stderr, { bigint: true })
  return process.env['JOURNAL_STREAM'] === `${dev}:${ino}`
}

export function openDaemonLog(dir: string, hasDebug: boolean): Log {
  const isJournal = logsToJournal()
  return createLog((level, line) => {
    const prefix = isJournal ? journalPrefixes[level] : `${new Date().toISOString()} ${level.padEnd(5)} `
    try {
      rotate(join(dir, 'daemon.log'))
      writeSync(stderr, `${prefix}${line}\n`)
    } catch {
      // A full disk or a closed terminal must not stop the daemon.
    }
  }, hasDebug)
}

/** Copies and truncates the file if it is standard error, which cannot be reopened. */
function rotate(path: string): void {
  const { size, dev, ino } = fstatSync(stderr)
  if (size < maxLogBytes) return
  const file = statSync(path, { throwIfNoEntry: false })
  if (file?.dev !== dev || file.ino !== ino) return
  try {
    copyFileSync(path, `${path}.1`)
  } finally {
    ftruncateSync(stderr)
  }
}
