/** Reads the state of a machine's program and disk from outside. */
import { statfsSync } from 'node:fs'
import { ignoring } from '#core/base/errors.ts'
import { watcherPath } from '#process/services/watcher.ts'
import { parseProgramReport } from '#core/status/program.ts'
import type { MachineEvents } from '../contract.ts'
import { leastFree } from '../full-disk.ts'
import { readEnd } from './files.ts'
import type { Jail } from './inside.ts'

const programEveryMs = 500
const diskEveryMs = 5_000
const maxReportBytes = 64

export function reportProgram(jail: Jail, events: MachineEvents): void {
  const report = parseProgramReport(readEnd(jail, watcherPath('program', 'state'), maxReportBytes))
  if (report !== null) events.program(report)
}

export function watchProgram(jail: Jail, events: MachineEvents): void {
  repeatUntilEnd(jail, programEveryMs, () => reportProgram(jail, events))
}

export function watchDisk(jail: Jail, events: MachineEvents): void {
  repeatUntilEnd(jail, diskEveryMs, () => events.diskFull(hasNoRoom(jail)))
}

function hasNoRoom({ pid }: Jail): boolean {
  const disk = ignoring(['ENOENT', 'ESRCH', 'EACCES', 'EPERM'], () => statfsSync(`/proc/${pid}/root`))
  if (disk == null) return false
  return disk.bavail * disk.bsize < leastFree.bytes && disk.bavail * 100 < disk.blocks * leastFree.percent
}

function repeatUntilEnd({ ended }: Jail, everyMs: number, check: () => void): void {
  const timer = setInterval(check, everyMs).unref()
  void ended.then(() => clearInterval(timer))
}
