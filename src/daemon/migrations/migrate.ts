/** Converts the folder of an earlier release. */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { PublicKey, WallTime } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { type MeshView, viewRecords } from '#core/records/view.ts'
import { replaceFile } from '#process/durable.ts'
import type { Store } from '#store/contract.ts'
import { readFolderVersion, saveFolderVersion } from '../local/folder-version.ts'
import { recordSetOf } from '../recovery/stored-state.ts'
import { classHosts } from './class-hosts.ts'
import { checkpointImages } from './images-of-checkpoints.ts'
import { labSources } from './lab-sources.ts'
import { packedCheckpoints } from './packed-checkpoints.ts'
import { packedCopies } from './packed-copies.ts'
import type { HostFolder, Step } from './step.ts'
import { stopOlderReleases } from './stop-older-releases.ts'

/** A folder of version N has passed the first N steps. So a new step goes to the end, and raises `folderVersion`. */
export const steps: readonly Step[] = [
  labSources,
  classHosts,
  packedCheckpoints,
  packedCopies,
  checkpointImages,
  // Release 0.6.0 reads the results of the steps above. So it still runs a folder whose conversion has failed.
  stopOlderReleases
]

/** Runs the steps that a folder lacks, and those that have postponed an item. The open store keeps other daemons away. Throws ViolinError. */
export async function migrateFolder(dir: string, mesh: PublicKey, store: Store, log: Log): Promise<void> {
  const readRecords = (): MeshView => {
    const records = store.entries('records').map(({ value }) => value)
    return viewRecords(recordSetOf(mesh, records), Date.now() as WallTime)
  }
  const folder = { dir, store, readRecords, log }
  const version = await readFolderVersion(dir)
  for (const [index, step] of steps.entries()) {
    const mark = join(dir, `postponed-step-${index + 1}`)
    try {
      if (index >= version || existsSync(mark)) await runStep(step, folder, mark)
      if (index >= version) await saveFolderVersion(dir, index + 1)
    } catch (error: unknown) {
      if (index >= version) throw conversionError(dir, step, error)
      // The host has run without the postponed items so far.
      log.warn('conversion postponed', { subject: step.subject, reason: errorData(error).message })
    }
  }
}

/** Leaves the file `mark` if the step has postponed an item. */
async function runStep(step: Step, folder: Omit<HostFolder, 'postpone'>, mark: string): Promise<void> {
  const postponed: string[] = []
  await step.run({
    ...folder,
    postpone(path, { detail, remedy }) {
      postponed.push(path)
      folder.log.warn('conversion postponed', {
        path,
        reason: detail,
        remedy: `${remedy}; then restart the daemon`
      })
    }
  })
  if (postponed.length === 0) await rm(mark, { force: true })
  else await replaceFile(mark, `${postponed.join('\n')}\n`, 0o600)
}

function conversionError(dir: string, { subject }: Step, error: unknown): ViolinError {
  const { code, message, remedy } = errorData(error)
  const failure = `cannot convert ${subject} in ${dir}`
  // The programs of a step report a full disk only in their text.
  if (code !== 'disk-full' && !/No space left|Disk quota/i.test(message))
    return new ViolinError(code, `${failure}: ${message}`, remedy, { cause: error })
  return new ViolinError(
    'disk-full',
    `${failure}: its disk is full`,
    'free disk space (df -h) and start the daemon again; until then, the former release still runs this host',
    { cause: error }
  )
}
