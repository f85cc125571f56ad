/**
 * Keeps blocks and inodes in a host's folder for a start on a full disk. Without them the host would not join its private
 * networks, and nobody could log in to make room. The program that has filled the disk takes whatever the daemon leaves,
 * so a start borrows only half of the reserve, and returns what it has not used.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, rmSync, statfsSync, statSync, truncateSync } from 'node:fs'
import { appendFile, mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { errorData } from '#core/base/errors.ts'

export const reserveFolderName = 'reserve'
/** One file has all blocks, and the numbered ones are empty. So blocks can return without inodes, and the reverse. */
const blocksName = 'blocks'

export interface Space {
  readonly bytes: number
  readonly inodes: number
}

/** What one start needs: new files of the store, a copy of the programs (15 MiB), and the folders of some slices. */
const portion: Space = { bytes: 24 * 2 ** 20, inodes: 512 }
const wholeReserve: Space = { bytes: 2 * portion.bytes, inodes: 2 * portion.inodes }
/** A new reserve is only set aside on a disk with this many portions free. */
const minFreePortions = 8
const chunkBytes = 2 ** 16

/** Frees a portion if the disk has no room for a start. Returns the former size of the reserve; null: it was not used. */
export function borrowReserve(dir: string): Space | null {
  const folder = join(dir, reserveFolderName)
  if (hasRoom(dir, 1) || !existsSync(join(folder, blocksName))) return null
  const size = sizeOf(folder)
  truncateSync(join(folder, blocksName), Math.max(0, size.bytes - portion.bytes))
  for (let file = size.inodes; file > Math.max(0, size.inodes - portion.inodes); file--)
    rmSync(join(folder, String(file)), { force: true })
  return size
}

export function hasRoomForReserve(dir: string): boolean {
  return hasRoom(dir, minFreePortions)
}

/** Grows the reserve to a size, or until the disk is full. Throws the other errors of the file system. */
export async function fillReserve(dir: string, target: Space = wholeReserve): Promise<void> {
  const folder = join(dir, reserveFolderName)
  const append = (name: string, data: string | Uint8Array): Promise<void> =>
    appendFile(join(folder, name), data, { mode: 0o600 })
  await mkdir(folder, { recursive: true, mode: 0o700 })
  await append(blocksName, '')
  const size = sizeOf(folder)
  await untilFull(async () => {
    for (let file = size.inodes + 1; file <= target.inodes; file++) await append(String(file), '')
  })
  await untilFull(async () => {
    // A file system that compresses would store zeros in no blocks.
    for (let missing = target.bytes - size.bytes; missing > 0; missing -= chunkBytes)
      await append(blocksName, randomBytes(Math.min(missing, chunkBytes)))
  })
}

async function untilFull(write: () => Promise<void>): Promise<void> {
  try {
    await write()
  } catch (error: unknown) {
    if (errorData(error).code !== 'disk-full') throw error
  }
}

function sizeOf(folder: string): Space {
  return { bytes: statSync(join(folder, blocksName)).size, inodes: readdirSync(folder).length - 1 }
}

function hasRoom(dir: string, portions: number): boolean {
  const { bavail, bsize, files, ffree } = statfsSync(dir)
  // A file system without a limit of inodes reports none.
  return bavail * bsize >= portions * portion.bytes && (files === 0 || ffree >= portions * portion.inodes)
}
