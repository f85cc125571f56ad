/** Decides which owner yields when the disk of a host runs short, or when an owner exceeds `ownerDiskMiB`. */
import type { HostId } from '../base/ids.ts'
import { type DiskRule, growthSlackMiB, reservedDiskMiB } from './kept-files.ts'

/** The space of the host's own VIOLINs that does not count against them: a share of the disk, with an upper limit. */
const ownReserve = { share: 0.25, maxMiB: 2_048 } as const
/** Free space that the machines of an owner leave while another owner takes more, MiB. */
export const sparedFreeMiB = { own: 32, other: 128 } as const

export interface Disk {
  readonly freeBytes: number
  readonly totalBytes: number
}

/** A disk with the space that each owner takes. */
export interface SharedDisk extends Disk {
  readonly self: HostId
  /** Empty while the files are not measured, because no decision depends on them. */
  readonly takenBytes: ReadonlyMap<HostId, number>
  /** The setting `ownerDiskMiB`; null: no limit. */
  readonly budgetMiB: number | null
}

export function ownReserveBytes({ totalBytes }: Disk): number {
  return Math.min(totalBytes * ownReserve.share, ownReserve.maxMiB * 2 ** 20)
}

/** Returns the space by which owners are compared. */
export function countedBytes(disk: SharedDisk, owner: HostId): number {
  return (disk.takenBytes.get(owner) ?? 0) - (owner === disk.self ? ownReserveBytes(disk) : 0)
}

/** Returns the owner who takes most. That is the host itself if the others have almost no files. */
export function largestOwner(disk: SharedDisk): HostId {
  const [largest = disk.self] = [...disk.takenBytes.keys()]
    .filter((owner) => countedBytes(disk, owner) > growthSlackMiB * 2 ** 20)
    .toSorted((a, b) => countedBytes(disk, b) - countedBytes(disk, a))
  return largest
}

export function exceedsBudget({ takenBytes, budgetMiB }: SharedDisk, owner: HostId, addedBytes = 0): boolean {
  return budgetMiB !== null && (takenBytes.get(owner) ?? 0) + addedBytes > budgetMiB * 2 ** 20
}

/** Returns the disk with further files counted for their owners. */
export function withTaken(
  disk: SharedDisk,
  files: readonly { readonly owner: HostId; readonly bytes: number }[]
): SharedDisk {
  const takenBytes = new Map(disk.takenBytes)
  for (const { owner, bytes } of files) takenBytes.set(owner, (takenBytes.get(owner) ?? 0) + bytes)
  return { ...disk, takenBytes }
}

/**
 * Returns when the machines of an owner stop. The owner's trash yields to the budget before them. A slice notices
 * a shortage before the daemon has measured, so each of several owners is spared until it is known to take most.
 */
export function diskRuleOf(
  disk: SharedDisk,
  owner: HostId,
  { isOnlyOwner, trashedBytes }: { readonly isOnlyOwner: boolean; readonly trashedBytes: number }
): DiskRule {
  const isOwn = owner === disk.self
  const isShort = disk.freeBytes < reservedDiskMiB * 2 ** 20
  const isFirst = isOnlyOwner || (largestOwner(disk) === owner && (isShort || !isOwn))
  return {
    minFreeMiB: isFirst ? reservedDiskMiB : sparedFreeMiB[isOwn ? 'own' : 'other'],
    exceededMiB: exceedsBudget(disk, owner, -trashedBytes) ? disk.budgetMiB : null
  }
}

/** Returns the free space that the new files of an owner must leave. Only the host itself can use the reserve. */
export function minFreeMiBFor(disk: SharedDisk, owner: HostId): number {
  return owner === disk.self && largestOwner(disk) !== owner ? sparedFreeMiB.own : reservedDiskMiB
}
