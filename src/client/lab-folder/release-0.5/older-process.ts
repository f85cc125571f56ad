/** The background process of release 0.5.0 outlives an upgrade. It would store its base in the machine's folder again. */
import { readdirSync, readFileSync } from 'node:fs'
import { codeOf, ignoring } from '#core/base/errors.ts'

const programPattern = /\/lab-folder(?:\.js|\/main\.ts)$/

/** Needs the lock of the lab's folder, so that it interrupts no pass. Throws Error if the process belongs to another user. */
export function endOlderProcess(violin: string, lab: string): void {
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const line = ignoring(['ENOENT', 'ESRCH', 'EACCES', 'EPERM'], () =>
      readFileSync(`/proc/${pid}/cmdline`, 'utf8')
    )
    // This release passes the folder before the VIOLIN.
    const [program = '', , name, folder] = line?.split('\0').slice(-5) ?? []
    if (!programPattern.test(program) || name !== violin || folder !== lab) continue
    try {
      process.kill(Number(pid), 'SIGKILL')
    } catch (error: unknown) {
      if (codeOf(error) !== 'ESRCH')
        throw new Error(`another user's process of an earlier release syncs it; end it: sudo kill ${pid}`, {
          cause: error
        })
    }
  }
}
