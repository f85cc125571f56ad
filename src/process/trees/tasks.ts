/** Measures and removes an entry of a folder with the rights of this process. Both throw unless they reach all files. */
import { lstatSync, rmdirSync, unlinkSync } from 'node:fs'
import { unlink } from 'node:fs/promises'
import { codeOf, ignoring } from '#core/base/errors.ts'
import { TreeFolder, walkTree } from './tree.ts'

/** Walks of a tree that changes meanwhile. */
const maxWalks = 8
/** Files with several names that are counted once. Further ones count for each name. */
const maxLinkedFiles = 200_000
/** The unit of `st_blocks` (stat(2)). */
const blockBytes = 512
/** The kernel takes the times of files from a clock that lags by up to a tick, at least 100 Hz. */
const clockLagMs = 20

/** A larger file is removed in another thread, because freeing its blocks takes time. For others, the switch would take longer. */
const maxSyncBytes = 2 ** 20

export interface Measurement {
  readonly bytes: number
  /** False: a folder changed during the walk, so files that were renamed can be missed, or counted twice. */
  readonly isExact: boolean
}

/** Returns the disk space of an entry; 0: it does not exist. `except`: a folder below it that is not entered. */
export async function measureTree(folder: string, name: string, except: string = ''): Promise<Measurement> {
  using root = TreeFolder.root(folder)
  using skipped =
    except === '' ? null : ignoring(['ENOENT', 'ENOTDIR'], () => root.below(`${name}/${except}`))
  const skippedIdentity = skipped?.identity
  for (let walk = 0; walk < maxWalks; walk++) {
    const linked = new Set<string>()
    const startMs = Date.now()
    let bytes = 0
    let isExact = true
    // A file escapes the walk only by leaving a folder before the walk does, which sets the ctime of that folder.
    const leave = (path: Buffer): void => {
      isExact &&= !hasChanged(path, startMs)
    }
    const enter = (path: Buffer): boolean => {
      const info = ignoring(['ENOENT'], () => lstatSync(path, { bigint: true }))
      if (info === null) return false
      const identity = `${info.dev} ${info.ino}`
      if (!linked.has(identity)) bytes += Number(info.blocks) * blockBytes
      if (info.isDirectory()) return identity !== skippedIdentity
      if (info.nlink > 1 && linked.size < maxLinkedFiles) linked.add(identity)
      return false
    }
    if (await walkTree(root, name, { enter, leave })) return { bytes, isExact }
  }
  throw new Error('its deep folders keep moving, or have too many entries')
}

/** A guest cannot set a ctime. One in the future comes from a clock that was set back. */
function hasChanged(path: Buffer, sinceMs: number): boolean {
  const info = ignoring(['ENOENT'], () => lstatSync(path))
  if (info === null) return true
  // Some file systems store only whole seconds.
  const roundedMs = info.ctimeMs % 1_000 === 0 ? 1_000 : 0
  return info.ctimeMs + roundedMs + clockLagMs >= sinceMs && info.ctimeMs <= Date.now() + clockLagMs
}

/** Removes an entry if it exists. */
export async function removeTree(folder: string, name: string): Promise<void> {
  using root = ignoring(['ENOENT'], () => TreeFolder.root(folder))
  if (root === null) return
  const visitor = {
    enter: removeEntry,
    leave: async (path: Buffer) => {
      await remains(() => rmdirSync(path), 'ENOTEMPTY')
    }
  }
  for (let walk = 0; walk < maxWalks; walk++) {
    await walkTree(root, name, visitor)
    if (ignoring(['ENOENT'], () => lstatSync(root.pathOf(name))) === null) return
  }
  throw new Error('new files keep appearing in it')
}

/** Returns whether the entry is a folder that must be emptied first. */
async function removeEntry(path: Buffer): Promise<boolean> {
  const info = ignoring(['ENOENT', 'ENOTDIR'], () => lstatSync(path))
  if (info === null) return false
  // An empty folder needs no permission to enter it.
  if (info.isDirectory()) return remains(() => rmdirSync(path), 'ENOTEMPTY')
  await remains(
    () => (info.size > maxSyncBytes && info.nlink === 1 ? unlink(path) : unlinkSync(path)),
    'EISDIR'
  )
  return false
}

/** Returns whether a removal failed with `code`. An entry that is gone or replaced is left to the next walk. */
async function remains(remove: () => Promise<void> | void, code: string): Promise<boolean> {
  try {
    await remove()
    return false
  } catch (error: unknown) {
    if (![code, 'ENOENT', 'ENOTDIR'].includes(codeOf(error))) throw error
    return codeOf(error) === code
  }
}
