/**
 * The *bind store* of a machine has its writable binds: a folder for `netns`, and a disk for a virtual machine. The slice creates
 * it empty, the guest fills it (script.ts), and the daemon moves it to the trash (daemon/files/shared-files.ts).
 */
import { createReadStream, existsSync } from 'node:fs'
import { mkdir, open, rename } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { reservedDiskMiB } from '#core/files/kept-files.ts'
import { driverTraits } from '#core/spec/drivers.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { sizeOfFile } from '#core/spec/stored-files.ts'
import { receiveTree, startInFolder } from '#process/copy/program.ts'
import { makeFolder, renameDurably, syncPath } from '#process/durable.ts'
import { formatDisk } from '#process/ext4.ts'
import { freeBytes } from '#process/folder-jail.ts'
import { findProgram } from '#process/programs.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { type KeptUsage, measureAtStart } from '../../kept-usage.ts'
import { bindStoreName, retiredName } from '../../shared-name.ts'

/** The copy of the store in the folder of a saved machine, as a stream of copy-tree. */
export const savedStoreName = 'binds'
/** Space that a new store needs besides the files of the topology. */
const minFreeMiB = 16

/**
 * Returns the store of a machine, and creates it if necessary. Null: the machine has its binds in memory, if any. `saved`: as in
 * `MachineSetup`. Throws if the store is too large.
 */
export async function openBindStore(
  folder: string | null,
  entity: SpecEntity,
  limitMiB: number,
  saved: string | undefined
): Promise<KeptUsage | null> {
  const name = bindStoreName(entity)
  if (folder === null || name === null) return null
  const path = join(folder, name)
  if (saved !== undefined) await restore(path, join(saved, savedStoreName))
  else if (!existsSync(path)) await create(path, entity, limitMiB)
  if (!existsSync(path)) return null
  return measureAtStart(folder, name, limitMiB).catch((error: unknown) => {
    if (!(error instanceof ViolinError) || error.code !== 'too-large') throw error
    throw new Error(`its bound folders exceed ${limitMiB} MiB; raise keptMiB in settings.json of its host`)
  })
}

/** Creates nothing on a host that lacks the space or mke2fs, because the machine can run without a store. */
async function create(path: string, { driver, files }: SpecEntity, limitMiB: number): Promise<void> {
  const neededMiB = minFreeMiB + files.reduce((sum, file) => sum + sizeOfFile(file), 0) / 2 ** 20
  const freeMiB = (await freeBytes(dirname(path))) / 2 ** 20 - reservedDiskMiB
  if (neededMiB > Math.min(limitMiB, freeMiB)) return
  if (driverTraits[driver].sharesHostKernel) return makeFolder(path, 0o700)
  if (findProgram('mke2fs') === null) return
  await placeDisk(path, async (staging, name) => {
    await using disk = await open(join(staging, name), 'w', 0o600)
    await disk.truncate(limitMiB * 2 ** 20)
    await formatDisk(join(staging, name))
  })
}

/** Saved memory fits only the disk of the same instant. A machine that was saved without a store continues without one. */
async function restore(path: string, copy: string): Promise<void> {
  if (existsSync(path)) await rename(path, retiredName(path))
  if (existsSync(copy))
    await placeDisk(path, (staging, name) =>
      receiveTree(startInFolder(staging, ['receive', name]), createReadStream(copy))
    )
}

/** Creates a whole disk or none, even at a power cut. */
async function placeDisk(
  path: string,
  write: (staging: string, name: string) => Promise<void>
): Promise<void> {
  const staging = `${path}.new`
  const name = 'disk'
  await removeGuestFiles(staging)
  await mkdir(staging)
  try {
    await write(staging, name)
    await syncPath(join(staging, name))
    await renameDurably(join(staging, name), path)
  } finally {
    await removeGuestFiles(staging)
  }
}
