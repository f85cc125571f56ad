/** Watches the disk space of a machine with `keep:`. A folder has no quota, and a sparse disk can fill the host's. */
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { growthSlackMiB, reservedDiskMiB, usageProblem } from '#core/run/kept-files.ts'
import { freeBytes, usedBytes } from '#process/folder-jail.ts'

/** Interval at which the free space of the disk is read. */
const checkMs = 1_000
/** Measuring the files takes long. It is done when the free space has shrunk enough, and at least at this interval. */
const measureMs = 60_000

export interface KeptUsage {
  readonly folder: string
  readonly name: string
  readonly path: string
  readonly limitMiB: number
  /** Size of the files when the machine started. */
  readonly atStartMiB: number
}

/** Measures the files of a machine that is about to start. Throws an error with the reason if it must not. */
export async function measureAtStart(folder: string, name: string, limitMiB: number): Promise<KeptUsage> {
  const usedMiB = mib(await usedBytes(folder, name))
  const problem = usageProblem({ usedMiB, freeMiB: Infinity }, usedMiB, limitMiB)
  if (problem !== null) throw new ViolinError('too-large', problem, 'see docs/guides/files.md')
  return { folder, name, path: join(folder, name), limitMiB, atStartMiB: usedMiB }
}

/** Resolves with the reason when the machine must stop; with null when `isRunning` returns false. */
export async function watchUsage(
  { folder, name, limitMiB, atStartMiB }: KeptUsage,
  isRunning: () => boolean,
  log: Log
): Promise<string | null> {
  let measuredAt = performance.now()
  /** The most free space since the last measurement. */
  let mostFreeMiB = 0
  let usedMiB = atStartMiB
  for (; isRunning(); await setTimeout(checkMs, undefined, { ref: false }))
    try {
      const freeMiB = mib(await freeBytes(folder))
      mostFreeMiB = Math.max(mostFreeMiB, freeMiB)
      const roomMiB = Math.max(growthSlackMiB, freeMiB < reservedDiskMiB ? 0 : limitMiB - usedMiB)
      if (mostFreeMiB - freeMiB < roomMiB && performance.now() - measuredAt < measureMs) continue
      mostFreeMiB = freeMiB
      measuredAt = performance.now()
      usedMiB = mib(await usedBytes(folder, name))
      const problem = usageProblem({ usedMiB, freeMiB }, atStartMiB, limitMiB)
      if (problem !== null) return problem
    } catch (error: unknown) {
      log.warn('files not measured', { name, error: errorData(error).message })
    }
  return null
}

function mib(bytes: number): number {
  return Math.floor(bytes / 2 ** 20)
}
