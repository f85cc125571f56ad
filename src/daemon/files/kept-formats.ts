/**
 * Creates, copies and removes volumes and kept roots. A `netns` machine has a folder, and a virtual machine a
 * sparse disk, whose content only its own jail interprets. Both are copied in a jail that contains nothing else.
 */
import { chown, lstat, mkdir, open, rmdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { codeOf, ViolinError } from '#core/base/errors.ts'
import { driverTraits } from '#core/spec/drivers.ts'
import type { Kept } from '#core/files/kept-files.ts'
import type { VolumeFormat } from '#core/spec/volumes.ts'
import { receiveTree, senderOf, startInFolder } from '#process/copy/program.ts'
import { atRest, type CopySteps, copyTree } from '#process/copy/rounds.ts'
import { runInFolder } from '#process/folder-jail.ts'
import { renameDurably, syncFileSystem, syncPath } from '#process/durable.ts'
import { idsProblem } from '#process/ids/subordinate-ids.ts'
import { formatDisk } from '#process/ext4.ts'
import { discardGuestFiles, removeGuestFiles } from '#process/trees/guest-files.ts'
import { idsForFiles } from '../slices/kept-folder.ts'

/** The files of one machine: an entry in the folder of a slice. */
export interface KeptEntry {
  readonly folder: string
  readonly name: string
}

/**
 * `unpack` needs an entry that does not exist, and resolves when it is on the disk. If it fails, {@link removeEntry} removes
 * what is left.
 */
export interface KeptFormat {
  pack(entry: KeptEntry, steps: CopySteps): AsyncIterable<Uint8Array>
  /** `onStored` is called when a round before the freeze is on the disk. */
  unpack(entry: KeptEntry, input: AsyncIterable<Uint8Array>, onStored?: () => void): Promise<void>
}

/** A layer belongs to a `netns` machine. Any other folder is copied whole. */
export type KeptKind = VolumeFormat | 'layer' | 'layer with owners'

export function keptKindOf({ machine: { driver, users }, volume }: Kept): KeptKind {
  if (volume !== undefined) return volume.format
  if (!driverTraits[driver].sharesHostKernel) return 'disk'
  return users === true ? 'layer with owners' : 'layer'
}

export function treeFormat(kind: KeptKind): KeptFormat {
  const hasOwners = kind === 'layer with owners' || kind === 'folder with owners'
  const isFolder = kind === 'folder' || kind === 'folder with owners'
  return {
    async *pack(entry, steps) {
      if (hasOwners) await assertKeepsOwners(entry)
      // `work` belongs to the mounted overlay.
      const skipped = isFolder ? [] : ['/work']
      yield* copyTree(senderOf(startInFolder(entry.folder, ['send', `./${entry.name}`, ...skipped])), steps)
    },
    async unpack(entry, input, onStored) {
      if (hasOwners) await assertKeepsOwners(entry)
      const staging = await makeStaging(entry)
      const syncs: Promise<void>[] = []
      await receiveTree(startInFolder(staging, ['receive', 'tree']), input, () => {
        if (onStored === undefined) return
        const sync = syncFileSystem(staging)
        syncs.push(sync)
        void sync.then(onStored, onStored)
      })
      const received = await lstat(join(staging, 'tree'))
      if (kind === 'disk' ? !received.isFile() : !received.isDirectory())
        throw new ViolinError('refused', 'they belong to another driver', 'use violin reset')
      await Promise.all([...syncs, syncFileSystem(staging)])
      await renameDurably(join(staging, 'tree'), join(entry.folder, entry.name))
      await rmdir(staging)
    }
  }
}

/** Creates the empty files of a machine. Needs and leaves the same as {@link KeptFormat.unpack}. */
export async function createEntry(entry: KeptEntry, kind: KeptKind, sizeMiB: number): Promise<void> {
  const path = kind === 'disk' ? await makeDisk(entry, sizeMiB) : await makeStaging(entry)
  await syncPath(path)
  await renameDurably(path, join(entry.folder, entry.name))
}

/**
 * Renames an entry. Copies it to another file system, and to a slice with other ids, which translates its owners. `beforeCopy`
 * can make room.
 */
export async function moveEntry(
  from: KeptEntry,
  to: KeptEntry,
  kind: KeptKind,
  beforeCopy?: () => Promise<void>
): Promise<void> {
  const hasSameIds = (await stat(from.folder)).uid === (await stat(to.folder)).uid
  if (hasSameIds && (await renameEntry(from, to))) return
  await beforeCopy?.()
  const format = treeFormat(kind)
  await removeEntry(to)
  await format.unpack(to, format.pack(from, atRest))
  await removeContent(from)
}

/** Returns false if the entries are on different file systems. */
async function renameEntry(from: KeptEntry, to: KeptEntry): Promise<boolean> {
  const rename = (): Promise<void> => renameDurably(join(from.folder, from.name), join(to.folder, to.name))
  try {
    await rename()
  } catch (error: unknown) {
    if (codeOf(error) === 'EXDEV') return false
    if (codeOf(error) !== 'EACCES') throw error
    // An ordinary user can move only a folder that it may write, and a guest may have changed its mode.
    await runInFolder(from.folder, ['chmod', 'a+w', `./${from.name}`])
    await rename()
  }
  return true
}

/** A machine can still run. By the mode, the removal of a shared folder does not reach the folder of its lab (client/lab-folder). */
export async function removeContent({ folder, name }: KeptEntry): Promise<void> {
  await runInFolder(folder, ['chmod', '0', `./${name}`]).catch(() => undefined)
  await removeGuestFiles(join(folder, name))
}

/** Removes an entry if it exists, and what an interrupted write of it has left. */
export async function removeEntry(entry: KeptEntry): Promise<void> {
  await removeStaging(entry)
  await removeGuestFiles(join(entry.folder, entry.name))
}

export function removeStaging(entry: KeptEntry): Promise<void> {
  return discardGuestFiles(stagingPath(entry))
}

/** Throws ViolinError if a copy would lose the owners of a machine's files without an error. */
async function assertKeepsOwners({ folder }: KeptEntry): Promise<void> {
  const problem = idsProblem()
  if (problem !== null)
    throw new ViolinError('refused', `its files would lose their owners: ${problem.detail}`, problem.remedy)
  if (process.getuid?.() !== 0 && (await idsForFiles(folder)) === null)
    throw new ViolinError(
      'refused',
      'its files would lose their owners: the subordinate ids of the user have changed',
      'restore the former ranges in /etc/subuid and /etc/subgid'
    )
}

/** Formats a disk where the slice cannot reach it, and returns its path. */
async function makeDisk(entry: KeptEntry, sizeMiB: number): Promise<string> {
  const staging = stagingPath(entry)
  const { uid, gid } = await stat(entry.folder)
  await using disk = await open(staging, 'w', 0o600)
  await disk.truncate(sizeMiB * 2 ** 20)
  await formatDisk(staging)
  await disk.chown(uid, gid)
  return staging
}

async function makeStaging(entry: KeptEntry): Promise<string> {
  const staging = stagingPath(entry)
  const { uid, gid } = await stat(entry.folder)
  await mkdir(staging, { mode: 0o700 })
  await chown(staging, uid, gid)
  return staging
}

/** Returns the path of the files while they are written. */
function stagingPath({ folder, name }: KeptEntry): string {
  return join(dirname(folder), `${name}.new`)
}
