/** Replaces the folder of an experiment. The former results stay beside it until the new ones are written. */
import { randomBytes } from 'node:crypto'
import { existsSync, lstatSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { makeFolder, renameDurably } from '#process/durable.ts'
import { cannotWrite } from '#client/base/user-file.ts'
import { resultNames } from './results.ts'

/**
 * Runs `write`, which calls `create` to get the empty folder. If the disk runs full, the former results return, and the
 * new ones get another name. Throws what `write` throws.
 */
export async function replaceResults<T>(
  folder: string,
  write: (create: () => Promise<void>) => Promise<T>
): Promise<T> {
  const suffix = randomBytes(3).toString('hex')
  const former = `${resolve(folder)}.former-${suffix}`
  const partial = `${resolve(folder)}.partial-${suffix}`
  let isReplaced = false
  const create = async (): Promise<void> => {
    if (sizeOf(folder) !== undefined) await renameDurably(resolve(folder), former)
    isReplaced = true
    await makeFolder(folder)
  }
  const removeFormer = (): Promise<void> => rm(former, { recursive: true, force: true })
  const result = await write(create).catch(async (error: unknown) => {
    if (!isReplaced) throw error
    if (errorData(error).code !== 'disk-full') {
      await removeFormer()
      throw error
    }
    const firstRuns = [folder, join(folder, resultNames.runs, '1')]
    const hasSteps = firstRuns.some((run) => (sizeOf(join(run, resultNames.results)) ?? 0) > 0)
    await (hasSteps ? renameDurably(folder, partial) : rm(folder, { recursive: true, force: true }))
    if (sizeOf(former) !== undefined) await renameDurably(former, folder)
    const { message, remedy } = error instanceof ViolinError ? error : cannotWrite(folder, error)
    throw new ViolinError(
      'disk-full',
      hasSteps ? `${message}; partial results are in ${partial}` : message,
      remedy,
      { cause: error }
    )
  })
  await removeFormer()
  return result
}

/** Returns whether a folder has the results of one run, or of a series. */
export function isResults(folder: string): boolean {
  const has = (...names: readonly string[]): boolean => names.every((name) => existsSync(join(folder, name)))
  return (
    has(resultNames.results, resultNames.experiment) ||
    has(resultNames.summary, resultNames.values, resultNames.runs)
  )
}

function sizeOf(path: string): number | undefined {
  return lstatSync(path, { throwIfNoEntry: false })?.size
}
