/** Watches the disk space of a machine with `keep:`. A folder has no quota, and a sparse disk can fill the host's. */
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { growthSlackMiB, reservedDiskMiB, usageProblem } from '#core/run/kept-files.ts'
import { freeBytes } from '#process/folder-jail.ts'
import { usedBytes } from '#process/trees/guest-files.ts'

/** Interval at which the free space of the disk is read. */
const checkMs = 1_000
/** Measuring the files takes long. It is done when the free space has shrunk enough, and at least at this interval. */
const measureMs = 60_000

export interface KeptUsage {
  readonly folder: string
  readonly name: string
  readonly path: string
  /** A folder below it that is not measured; absent: none. */
  readonly except?: string
  readonly limitMiB: number
  /** Size of the files when the machine started. */
  readonly atStartMiB: number
}

/** Measures the files of a machine that is about to start. Throws an error with the reason if it must not. */
export async function measureAtStart(
  folder: string,
  name: string,
  limitMiB: number,
  except: string = ''
): Promise<KeptUsage> {
  const usedMiB = await usedBytes(folder, name, except).then(mib, (error: unknown) => {
    throw new ViolinError('refused', notMeasured(error), 'see docs/guides/files.md', { cause: error })
  })
  const problem = usageProblem({ usedMiB, freeMiB: Infinity }, usedMiB, limitMiB)
  if (problem !== null) throw new ViolinError('too-large', problem, 'see docs/guides/files.md')
  return { folder, name, path: join(folder, name), except, limitMiB, atStartMiB: usedMiB }
}

/**
 * Resolves with the reason when the machine must stop, also if its files cannot be measured; with null when `isRunning`
 * returns false. `tooLarge` replaces the reason for files above a limit.
 */
export async function watchUsage(
  { folder, name, except, limitMiB, atStartMiB }: KeptUsage,
  isRunning: () => boolean,
  tooLarge?: string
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
      usedMiB = mib(await usedBytes(folder, name, except))
      const problem = usageProblem({ usedMiB, freeMiB }, atStartMiB, limitMiB)
      if (problem !== null) return tooLarge ?? problem
    } catch (error: unknown) {
      if (isRunning()) return `${notMeasured(error)}; use violin restart, or violin reset`
    }
  return null
}

function notMeasured(error: unknown): string {
  return `its files cannot be measured: ${reasonOf(error)}`
}

function mib(bytes: number): number {
  return Math.floor(bytes / 2 ** 20)
}
