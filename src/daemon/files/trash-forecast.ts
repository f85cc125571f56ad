/** Finds the files of a VIOLIN that this host's trash could not keep, and the space for new ones, before a change. */
import { join } from 'node:path'
import type { ViolinId } from '#core/base/ids.ts'
import { exceedsBudget, minFreeMiBFor } from '#core/files/disk-shares.ts'
import type { Space } from '#core/files/needed-space.ts'
import { hasRoomForTrash, itemsToEvict, type SizedItem } from '#core/files/trash-eviction.ts'
import { measureGuestFiles } from '#process/trees/guest-files.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { keptFilesFolder } from '../slices/kept-folder.ts'
import type { StoredFiles } from './given-up-files.ts'
import type { OwnerUsage } from './owner-usage.ts'
import type { Trash } from './trash.ts'

export type FileEntry = Pick<StoredFiles, 'kind' | 'entry'>

export interface Evictions {
  /** The entries that would be deleted at once. */
  readonly entries: readonly string[]
  /** The owner exceeds its budget; otherwise the disk is too full. */
  readonly isOverBudget: boolean
}

export const noEvictions: Evictions = { entries: [], isOverBudget: false }

interface Parts extends HostParts<'records'> {
  readonly trash: Trash
  readonly usage: OwnerUsage
  readonly keptFolder: string
  readonly checkpointsFolder: string
}

export class TrashForecast {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async spaceFor(violin: ViolinId): Promise<Omit<Space, 'limitMiB'>> {
    const { trash, usage } = this.#parts
    const owner = usage.ownerOf(violin)
    const disk = await usage.read(0, [owner])
    const roomBytes = disk.freeBytes + (await trash.yieldingBytes(0))
    return {
      freeMiB: disk.freeBytes / 2 ** 20,
      acceptsKept: roomBytes >= minFreeMiBFor(disk, owner) * 2 ** 20
    }
  }

  async evictionsOf(violin: ViolinId, files: readonly FileEntry[]): Promise<Evictions> {
    const { records, trash, usage, keptFolder, checkpointsFolder } = this.#parts
    const owner = records.view.violins.get(violin)?.ownerHost
    if (owner === undefined) return noEvictions
    usage.invalidate(violin)
    // The files already count for their owner, so their move to the trash changes no sum.
    const { items, disk } = await trash.onDisk()
    const isOverBudget = exceedsBudget(disk, owner)
    if (hasRoomForTrash(disk) && !isOverBudget) return noEvictions
    const added: (SizedItem & { readonly entry: string })[] = []
    for (const [entry, kind] of new Map(files.map((one) => [one.entry, one.kind]))) {
      const folder =
        kind === 'checkpoint' ? join(checkpointsFolder, violin) : keptFilesFolder(keptFolder, violin)
      const { bytes } = await measureGuestFiles(folder, entry).catch(() => ({ bytes: 0 }))
      if (bytes > 0) added.push({ entry, kind, owner, bytes, at: Date.now() })
    }
    const evicted = new Set(itemsToEvict([...items, ...added], disk))
    return { entries: added.filter((one) => evicted.has(one)).map(({ entry }) => entry), isOverBudget }
  }
}
