/** Watches the disk space of a machine with `keep:`. A folder has no quota, and a sparse disk can fill the host's. */
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { defaultDiskRule, type DiskRule, growthSlackMiB, usageProblem } from '#core/files/kept-files.ts'
import { freeBytes } from '#process/folder-jail.ts'
import { measureGuestFiles } from '#process/trees/guest-files.ts'

/** Interval at which the free space of the disk is read. */
const checkMs = 1_000
/** Measuring the files takes long. It is done when the free space has shrunk enough, and at least at this interval. */
const measureMs = 60_000
/** A measurement of folders that change is not exact. Unless the files may be too large, it suffices for this long. */
const maxInexactMs = 600_000
const maxPauses = 3
/** Waits before each measurement of paused machines, until the ctime of their last change is in the past. */
const settleMs = { first: 50, later: 1_100 } as const

/** Runs `work` while the machines that can write the files are paused. */
export type WhilePaused = <T>(work: () => Promise<T>) => Promise<T>

export interface KeptUsage {
  readonly folder: string
  readonly name: string
  readonly path: string
  /** A folder below it that is not measured; absent: none. */
  readonly except?: string
  readonly limitMiB: number
  /** Size of the files when the machine started. */
  readonly atStartMiB: number
  /** Returns the current rule of the VIOLIN; absent: the default. */
  readonly diskRule?: () => DiskRule
}

/** Measures the files of a machine that is about to start. Throws an error with the reason if it must not. */
export async function measureAtStart(
  folder: string,
  name: string,
  limitMiB: number,
  except: string = ''
): Promise<KeptUsage> {
  const usedMiB = await measureGuestFiles(folder, name, except).then(
    ({ bytes }) => mib(bytes),
    (error: unknown) => {
      throw new ViolinError('refused', notMeasured(error), 'see docs/guides/files.md', { cause: error })
    }
  )
  const problem = usageProblem({ usedMiB, freeMiB: Infinity }, usedMiB, limitMiB)
  if (problem !== null) throw new ViolinError('too-large', problem, 'see docs/guides/files.md')
  return { folder, name, path: join(folder, name), except, limitMiB, atStartMiB: usedMiB }
}

/**
 * Resolves with the reason when the machine must stop, also if its files cannot be measured; with null when `isRunning`
 * returns false. `tooLarge` replaces the reason for files above a limit.
 */
export async function watchUsage(
  usage: KeptUsage,
  isRunning: () => boolean,
  whilePaused: WhilePaused,
  tooLarge?: string
): Promise<string | null> {
  const { folder, name, except, limitMiB, atStartMiB, diskRule = () => defaultDiskRule } = usage
  let measuredAt = performance.now()
  let exactAt = measuredAt
  /** The most free space since the last exact measurement. */
  let mostFreeMiB = 0
  let usedMiB = atStartMiB
  let atShortageMiB: number | undefined
  /** The rule that was violated at the last exact measurement. */
  let checkedRule: DiskRule | null = null
  for (; isRunning(); await setTimeout(checkMs, undefined, { ref: false }))
    try {
      const freeMiB = mib(await freeBytes(folder))
      mostFreeMiB = Math.max(mostFreeMiB, freeMiB)
      const rule = diskRule()
      const isShort = freeMiB < rule.minFreeMiB
      const isViolated = isShort || rule.exceededMiB !== null
      if (!isShort) atShortageMiB = undefined
      const roomMiB = Math.max(growthSlackMiB, isViolated ? 0 : limitMiB - usedMiB)
      const isUrgent = mostFreeMiB - freeMiB >= roomMiB || (isViolated && rule !== checkedRule)
      if (!isUrgent && performance.now() - measuredAt < measureMs) continue
      measuredAt = performance.now()
      const problemAt = (sizeMiB: number): string | null =>
        usageProblem({ usedMiB: sizeMiB, freeMiB, atShortageMiB }, atStartMiB, limitMiB, diskRule())
      const { bytes, isExact } = await measureGuestFiles(folder, name, except)
      const mayWait = !isUrgent && problemAt(mib(bytes)) === null && measuredAt - exactAt < maxInexactMs
      if (!isExact && mayWait) continue
      usedMiB = mib(isExact ? bytes : await measurePaused(usage, whilePaused))
      mostFreeMiB = freeMiB
      exactAt = measuredAt
      checkedRule = isViolated ? rule : null
      if (isShort) atShortageMiB ??= usedMiB
      const problem = problemAt(usedMiB)
      if (problem !== null) return rule.exceededMiB === null ? (tooLarge ?? problem) : problem
    } catch (error: unknown) {
      if (isRunning()) return `${notMeasured(error)}; use violin restart, or violin reset`
    }
  return null
}

/** Returns the exact size, bytes. A guest can evade a pause, so the measurement decides whether it has worked. */
async function measurePaused({ folder, name, except }: KeptUsage, whilePaused: WhilePaused): Promise<number> {
  for (let pause = 0; pause < maxPauses; pause++) {
    const { bytes, isExact } = await whilePaused(async () => {
      await setTimeout(pause === 0 ? settleMs.first : settleMs.later)
      return measureGuestFiles(folder, name, except)
    })
    if (isExact) return bytes
  }
  throw new Error('its folders keep changing, even during a pause')
}

function notMeasured(error: unknown): string {
  return `its files cannot be measured: ${reasonOf(error)}`
}

function mib(bytes: number): number {
  return Math.floor(bytes / 2 ** 20)
}
