/**
 * Keeps blocks and inodes in a host's folder for a start on a full disk. Without them the host would not join its private
 * networks, and nobody could log in to make room. A start frees one portion only, because the program that has filled the
 * disk takes whatever the daemon leaves.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, rmSync, statfsSync } from 'node:fs'
import { mkdir, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

export const reserveFolderName = 'reserve'

/** What one start needs: new files of the store, a copy of the programs (15 MiB), and the folders of some slices. */
const portion = { bytes: 24 * 2 ** 20, inodes: 512 } as const
const portionNames = ['1', '2']
/** A portion is only set aside on a disk with this many times its size free. */
const minFreePortions = 8

/** Frees a portion if the disk has no room for a start. Returns whether it did. */
export function useReserve(dir: string): boolean {
  if (hasRoom(dir, 1)) return false
  // The portion that a killed daemon has left unfinished is the last resort.
  const unfinished = portionsIn(dir).map((one) => `${one}.new`)
  const folder = [...unfinished, ...portionsIn(dir)].findLast((one) => existsSync(one))
  if (folder === undefined) return false
  rmSync(folder, { recursive: true })
  return true
}

/** Sets the missing portions aside, as far as the disk has room. Throws the errors of the file system. */
export async function fillReserve(dir: string): Promise<void> {
  for (const folder of portionsIn(dir)) {
    if (existsSync(folder) || !hasRoom(dir, minFreePortions)) continue
    const unfinished = `${folder}.new`
    await mkdir(unfinished, { recursive: true, mode: 0o700 })
    // A file system that compresses would store zeros in no blocks.
    for (let file = 0; file < portion.inodes; file++)
      await writeFile(join(unfinished, String(file)), randomBytes(portion.bytes / portion.inodes), {
        mode: 0o600
      })
    await rename(unfinished, folder)
  }
}

function portionsIn(dir: string): string[] {
  return portionNames.map((name) => join(dir, reserveFolderName, name))
}

function hasRoom(dir: string, portions: number): boolean {
  const { bavail, bsize, files, ffree } = statfsSync(dir)
  // A file system without a limit of inodes reports none.
  return bavail * bsize >= portions * portion.bytes && (files === 0 || ffree >= portions * portion.inodes)
}
