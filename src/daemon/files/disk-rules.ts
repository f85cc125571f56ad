/** Keeps the rule of each slice for the disk current (core/files/disk-shares.ts). The slice stops the machines. */
import { errorData } from '#core/base/errors.ts'
import { diskRuleOf } from '#core/files/disk-shares.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { OwnerUsage } from './owner-usage.ts'
import type { Trash } from './trash.ts'

/** Interval at which the free space is read while machines run. */
const checkMs = 1_000

interface Parts extends HostParts<'slices' | 'log'> {
  readonly usage: OwnerUsage
  readonly trash: Trash
}

export class DiskRules {
  readonly #parts: Parts
  #timer: NodeJS.Timeout | undefined

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Updates the rules for as long as a slice has machines. */
  watch(): void {
    if (!this.#parts.slices.all().some(({ hasMachines }) => hasMachines)) return
    if (this.#timer !== undefined) return
    this.#timer = setTimeout(() => {
      void this.#update()
        .catch((error: unknown) =>
          this.#parts.log.debug('disk not measured', { reason: errorData(error).message })
        )
        .then(() => {
          this.#timer = undefined
          this.watch()
        })
    }, checkMs).unref()
  }

  async #update(): Promise<void> {
    const { usage, trash, slices } = this.#parts
    const { items, disk, isExact } = await trash.onDisk()
    if (!isExact) return
    const isOnlyOwner = new Set([...usage.owners(), ...disk.takenBytes.keys()]).size <= 1
    for (const slice of slices.all()) {
      const owner = usage.ownerOf(slice.violin)
      const trashedBytes = items.reduce((sum, item) => sum + (item.owner === owner ? item.bytes : 0), 0)
      slice.setDiskRule(diskRuleOf(disk, owner, { isOnlyOwner, trashedBytes }))
    }
  }
}
