/** Reads a disk whose parts are in memory and in files of the host. */
import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileNode } from '#images/layers/tree.ts'

export interface Extent {
  /** Offset on the disk. */
  readonly at: number
  readonly bytes: number
  readonly content: Buffer | FileNode
}

/** Reads a range of the disk, which has zeros between its sorted extents. Throws if a file is missing or has shrunk. */
export async function readExtents(
  extents: readonly Extent[],
  start: number,
  length: number
): Promise<Buffer> {
  const result = Buffer.alloc(length)
  for (let index = lastAtOrBefore(extents, start); index < extents.length; index++) {
    const { at, bytes, content } = extents[index] as Extent
    if (at >= start + length) break
    const from = Math.max(at, start)
    const part = result.subarray(from - start, Math.max(from, at + bytes) - start)
    if (part.length === 0) continue
    if (Buffer.isBuffer(content)) content.copy(part, 0, from - at)
    else {
      await using file = await open(content.source, constants.O_RDONLY | constants.O_NOFOLLOW)
      const { bytesRead } = await file.read(part, 0, part.length, content.at + from - at)
      if (bytesRead < part.length) throw new Error(`${content.source} is shorter than it was`)
    }
  }
  return result
}

function lastAtOrBefore(extents: readonly Extent[], offset: number): number {
  let low = 0
  let high = extents.length - 1
  while (low < high) {
    const middle = Math.ceil((low + high) / 2)
    if ((extents[middle] as Extent).at <= offset) low = middle
    else high = middle - 1
  }
  return low
}
