/**
 * Shares files between built images with hard links, because they have mostly the same packages. Files of images never
 * change.
 */
import { link, lstat, open, readdir, rename } from 'node:fs/promises'
import type { Stats } from 'node:fs'
import { join } from 'node:path'
import { codeOf } from '#core/base/errors.ts'

/** Smaller files use no more space on the disk than their entry. */
const minBytes = 4096
/** Size of the buffers for comparing two files. */
const compareBytes: number = 1024 * 1024

interface Sharing {
  readonly root: string
  /** Files of other images that the new image has. A second name for one of them would be a hard link in the image. */
  readonly taken: Set<number>
}

/** Replaces files of a new image that another image has at the same path. `others` are their root folders. */
export function shareFiles(root: string, others: readonly string[]): Promise<void> {
  return shareFolder({ root, taken: new Set() }, others, '')
}

async function shareFolder(sharing: Sharing, others: readonly string[], folder: string): Promise<void> {
  if (others.length === 0) return
  const own = join(sharing.root, folder)
  for (const dirent of await readdir(own, { withFileTypes: true })) {
    const path = join(folder, dirent.name)
    if (dirent.isDirectory()) await shareFolder(sharing, await withFolder(others, path), path)
    else if (dirent.isFile()) await shareFile(sharing, others, path)
  }
}

/** Returns the images that have a folder, so that the others are not searched for its files. */
async function withFolder(others: readonly string[], path: string): Promise<string[]> {
  const found = await Promise.all(others.map((other) => statOf(join(other, path))))
  return others.filter((_, index) => found[index]?.isDirectory() === true)
}

async function shareFile({ root, taken }: Sharing, others: readonly string[], path: string): Promise<void> {
  const own = join(root, path)
  const { size, mode, nlink } = await lstat(own)
  if (size < minBytes || nlink > 1) return
  for (const other of others) {
    const candidate = join(other, path)
    const found = await statOf(candidate)
    if (found?.isFile() !== true || found.size !== size || found.mode !== mode) continue
    if (taken.has(found.ino) || !(await isSameContent(own, candidate))) continue
    try {
      await link(candidate, `${own}.shared`)
    } catch (error: unknown) {
      // File systems limit the links to a file. A cached image can be on another file system.
      if (['EMLINK', 'EXDEV'].includes(codeOf(error))) continue
      throw error
    }
    taken.add(found.ino)
    return rename(`${own}.shared`, own)
  }
}

async function statOf(path: string): Promise<Stats | null> {
  return lstat(path).catch(() => null)
}

async function isSameContent(a: string, b: string): Promise<boolean> {
  await using first = await open(a)
  await using second = await open(b)
  const one = Buffer.alloc(compareBytes)
  const two = Buffer.alloc(compareBytes)
  for (;;) {
    const [{ bytesRead }, other] = await Promise.all([first.read(one), second.read(two)])
    if (bytesRead !== other.bytesRead) return false
    if (!one.subarray(0, bytesRead).equals(two.subarray(0, bytesRead))) return false
    if (bytesRead === 0) return true
  }
}
