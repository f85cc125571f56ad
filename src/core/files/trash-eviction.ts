/** Decides which items the trash of a host deletes for space. */
import type { HostId } from '../base/ids.ts'
import {
  countedBytes,
  type Disk,
  exceedsBudget,
  largestOwner,
  ownReserveBytes,
  type SharedDisk,
  sparedFreeMiB,
  withTaken
} from './disk-shares.ts'
import { reservedDiskMiB } from './kept-files.ts'
import { isScratchRoot, type TrashItem } from './trash.ts'

/** Free space beyond the reserve that the trash leaves for growing machines: a share of the disk, with an upper limit. */
const headroom = { share: 0.05, maxMiB: 2_048 } as const
/** The smallest items, up to this size together, do not yield to the headroom. */
const smallItemsMiB = 64

export type SizedItem = Pick<TrashItem, 'kind' | 'at' | 'bytes'> & {
  readonly owner: HostId
  readonly isScratch?: true
}

/** A write for which the trash makes room. */
interface Write {
  readonly bytes: number
  /** Whether it is for a VIOLIN of the host itself. */
  readonly isOwn: boolean
}

const noWrite: Write = { bytes: 0, isOwn: false }

export function hasRoomForTrash({ freeBytes, totalBytes }: Disk): boolean {
  return (
    freeBytes - reservedDiskMiB * 2 ** 20 >= Math.min(totalBytes * headroom.share, headroom.maxMiB * 2 ** 20)
  )
}

/** Yields the items to delete, in order. An owner's scratch roots go first. `disk` counts the items for their owners. */
export function* itemsToEvict<T extends SizedItem>(
  items: readonly T[],
  disk: SharedDisk,
  write: Write = noWrite
): Generator<T, void, void> {
  let left = items.toSorted((a, b) => byScratch(a, b) || a.at - b.at)
  let current = disk
  for (;;) {
    const item = nextOverBudget(left, current) ?? nextForSpace(left, current, write)
    if (item === undefined) return
    yield item
    const { owner, bytes } = item
    left = left.filter((other) => other !== item)
    current = { ...withTaken(current, [{ owner, bytes: -bytes }]), freeBytes: current.freeBytes + bytes }
  }
}

/** Returns the host's own items that yield only to its own writes, because another owner takes most. */
export function reservedItems<T extends SizedItem>(items: readonly T[], disk: SharedDisk): Set<T> {
  const own = largestOwner(disk) === disk.self ? [] : items.filter(({ owner }) => owner === disk.self)
  return smallestItems(own, ownReserveBytes(disk))
}

/** The results of a class are no files of a VIOLIN, so no budget deletes them. */
function nextOverBudget<T extends SizedItem>(items: readonly T[], disk: SharedDisk): T | undefined {
  return items.find(({ kind, owner }) => kind !== 'class' && exceedsBudget(disk, owner))
}

/**
 * Returns the oldest item of the owner who takes most, and that owner's small items last. If only small items are left,
 * they yield only if that lets the write leave the reserve free.
 */
function nextForSpace<T extends SizedItem>(
  items: readonly T[],
  disk: SharedDisk,
  write: Write
): T | undefined {
  const reserved = reservedItems(items, disk)
  const yielding = items.filter((item) => !reserved.has(item))
  const freeWithout = (gone: readonly T[]): number =>
    gone.reduce((sum, { bytes }) => sum + bytes, disk.freeBytes)
  // A write that fails anyway must not empty the trash.
  const needs = (gone: readonly T[], minFreeMiB: number): boolean => {
    const wantedBytes = write.bytes + minFreeMiB * 2 ** 20
    return disk.freeBytes < wantedBytes && wantedBytes <= freeWithout(gone)
  }
  // The daemon itself needs the last space of a full disk.
  const small = smallestItems(yielding, Math.min(smallItemsMiB * 2 ** 20, freeWithout(yielding) / 2))
  const [first] = yielding.toSorted(
    (a, b) =>
      countedBytes(disk, b.owner) - countedBytes(disk, a.owner) ||
      byScratch(a, b) ||
      Number(small.has(a)) - Number(small.has(b))
  )
  if (needs(yielding, reservedDiskMiB) || (small.size < yielding.length && !hasRoomForTrash(disk)))
    return first
  const usesReserve = write.isOwn && largestOwner(disk) !== disk.self
  return usesReserve && needs(items, sparedFreeMiB.own) ? (first ?? items[0]) : undefined
}

function byScratch(a: SizedItem, b: SizedItem): number {
  return Number(isScratchRoot(b)) - Number(isScratchRoot(a))
}

function smallestItems<T extends SizedItem>(items: readonly T[], maxBytes: number): Set<T> {
  const small = new Set<T>()
  let sum = 0
  for (const item of items.toSorted((a, b) => a.bytes - b.bytes || b.at - a.at)) {
    sum += item.bytes
    if (sum <= maxBytes) small.add(item)
  }
  return small
}
