/** Measures the space that each owner's VIOLINs take on this host, outside the trash. */
import { existsSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { SerialQueue } from '#core/async/serial-queue.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { type Disk, type SharedDisk, withTaken } from '#core/files/disk-shares.ts'
import { growthSlackMiB } from '#core/files/kept-files.ts'
import type { TrashOrigin } from '#core/files/trash.ts'
import { hasRoomForTrash } from '#core/files/trash-eviction.ts'
import { announcedOwners } from '#core/records/format/bodies.ts'
import type { MeshView } from '#core/records/view.ts'
import { driverTraits, isNamespace } from '#core/spec/drivers.ts'
import { measureGuestFiles } from '#process/trees/guest-files.ts'
import { sliceFiles } from '#slice/contract.ts'
import { keptFilesFolder } from '../slices/kept-folder.ts'
import { pathsOf } from '../slices/start.ts'
import { storedViolins } from './last-runs.ts'

/** Measuring takes long. It is repeated when the free space has changed enough, and at least at this interval. */
const measureMs = 60_000
/** The folders with copies and logs of machines, by VIOLIN. */
const furtherFolders = ['checkpoints', 'kept-copies', 'snapshots', 'seeds', 'logs'] as const
/** Stands for the owners of files whose records this host lacks. */
const unknownOwner = 'unknown' as HostId

interface Parts {
  readonly dir: string
  readonly self: HostId
  readonly records: { readonly view: Pick<MeshView, 'violins' | 'members'> }
  readonly budgetMiB: () => number | null
  /** Returns the owner of a deleted VIOLIN that has left volumes. */
  readonly ownerOfVolumes?: (violin: ViolinId) => HostId | undefined
}

/** Returns the usage of a host's folder without its daemon. All files then count for one owner. */
export function usageWithoutRecords(dir: string): OwnerUsage {
  const records = { view: { violins: new Map(), members: new Map() } }
  return new OwnerUsage({ dir, self: unknownOwner, records, budgetMiB: () => null })
}

export class OwnerUsage {
  readonly #parts: Parts
  readonly #measurements = new SerialQueue()
  readonly #bytes = new Map<ViolinId, number>()
  readonly #current = new Set<ViolinId>()
  #last = { at: -Infinity, freeBytes: 0 }

  constructor(parts: Parts) {
    this.#parts = parts
  }

  ownerOf(violin: ViolinId): HostId {
    const { records, ownerOfVolumes } = this.#parts
    return records.view.violins.get(violin)?.ownerHost ?? ownerOfVolumes?.(violin) ?? unknownOwner
  }

  /** Returns the owner of an item in the trash. Only this host can use an item without keys. */
  ownerOfItem({ owner, keys }: TrashOrigin): HostId {
    const { self, records } = this.#parts
    if (owner !== undefined || keys.length === 0) return owner ?? self
    for (const { host, body } of records.view.members.values())
      if (announcedOwners(body).some(({ key }) => keys.includes(key))) return host
    return unknownOwner
  }

  /** Returns the owners with slices or files here. */
  owners(): Set<HostId> {
    return new Set(this.#violins().map((violin) => this.ownerOf(violin)))
  }

  /** Notes that files of a VIOLIN have moved to or from the trash, which does not change the free space. */
  invalidate(violin: ViolinId): void {
    this.#current.delete(violin)
  }

  /**
   * Returns the disk. Measures files only for a budget, or if several owners compete for a disk that a write of
   * `neededBytes` leaves nearly full. `furtherOwners` compete too, even without files outside the trash.
   */
  async read(neededBytes: number = 0, furtherOwners: readonly HostId[] = []): Promise<SharedDisk> {
    const disk = {
      ...(await this.#space()),
      self: this.#parts.self,
      budgetMiB: this.#parts.budgetMiB(),
      takenBytes: new Map()
    }
    const isContested =
      !hasRoomForTrash({ ...disk, freeBytes: disk.freeBytes - neededBytes }) &&
      new Set([...this.owners(), ...furtherOwners]).size > 1
    if (disk.budgetMiB === null && !isContested) return disk
    await this.#measurements.run(() => this.#update(disk, isContested))
    // A shortage counts only if it lasted for the whole measurement. Otherwise that could have missed its cause.
    return this.#withMeasured({
      ...disk,
      freeBytes: Math.max(disk.freeBytes, (await this.#space()).freeBytes)
    })
  }

  async #space(): Promise<Disk> {
    const { bavail, blocks, bsize } = await statfs(this.#parts.dir)
    return { freeBytes: bavail * bsize, totalBytes: blocks * bsize }
  }

  #withMeasured(disk: SharedDisk): SharedDisk {
    return withTaken(
      disk,
      Array.from(this.#bytes, ([violin, bytes]) => ({ owner: this.ownerOf(violin), bytes }))
    )
  }

  async #update(disk: SharedDisk, isContested: boolean): Promise<void> {
    const { freeBytes, budgetMiB, takenBytes } = this.#withMeasured(disk)
    const roomBytes = isContested ? 0 : (budgetMiB ?? 0) * 2 ** 20 - Math.max(0, ...takenBytes.values())
    const grownBytes = this.#last.freeBytes - freeBytes
    const slackBytes = growthSlackMiB * 2 ** 20
    const hasChanged = grownBytes >= Math.max(slackBytes, roomBytes) || grownBytes <= -slackBytes
    if (hasChanged || performance.now() - this.#last.at >= measureMs) {
      this.#current.clear()
      this.#last = { at: performance.now(), freeBytes }
    }
    const violins = new Set(this.#violins())
    for (const violin of this.#bytes.keys()) if (!violins.has(violin)) this.#bytes.delete(violin)
    for (const violin of violins) {
      if (this.#current.has(violin)) continue
      this.#current.add(violin)
      // A slice stops the machines whose files cannot be measured.
      this.#bytes.set(violin, await this.#measure(violin).catch(() => this.#bytes.get(violin) ?? 0))
    }
  }

  #violins(): ViolinId[] {
    return ['kept', ...furtherFolders].flatMap((name) => storedViolins(join(this.#parts.dir, name)))
  }

  async #measure(violin: ViolinId): Promise<number> {
    const { dir, records } = this.#parts
    const { run } = pathsOf({ folder: join(dir, 'slices'), violin })
    // The changes of an image can be in the machine's folder.
    const hasOverlays = records.view.violins
      .get(violin)
      ?.spec?.entities.some(
        (one) => one.image.hash !== null && (isNamespace(one) || driverTraits[one.driver].bootsDiskImages)
      )
    const paths = [
      keptFilesFolder(join(dir, 'kept'), violin),
      ...furtherFolders.map((name) => join(dir, name, violin)),
      ...(hasOverlays === true ? [join(run, sliceFiles.entities)] : [])
    ]
    let sum = 0
    for (const path of paths.filter(existsSync))
      sum += (await measureGuestFiles(dirname(path), basename(path))).bytes
    return sum
  }
}
