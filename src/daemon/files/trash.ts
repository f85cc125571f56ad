/**
 * Stores the files of users that no record names any more, until they expire or their space is needed.
 *
 *     FOLDER/ID/          for the daemon only
 *       item.json         written first, and removed first
 *       files/content     the folder or file. `files` has the owner of the folder that it came from
 */
import { randomBytes } from 'node:crypto'
import { existsSync, lstatSync, readdirSync, readFileSync, type Stats } from 'node:fs'
import { chown, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import * as z from 'zod'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { grantedRole } from '#core/records/sharing/access.ts'
import type { ViolinView } from '#core/records/view.ts'
import {
  describeItem,
  expiryOf,
  surplusRoots,
  type TrashContent,
  trashDays,
  type TrashItem,
  type TrashOrigin
} from '#core/files/trash.ts'
import { exceedsBudget, minFreeMiBFor, type SharedDisk, withTaken } from '#core/files/disk-shares.ts'
import { itemsToEvict, reservedItems } from '#core/files/trash-eviction.ts'
import { type Checkpoint, operationIdPattern } from '#core/spec/spec.ts'
import { volumeFormats } from '#core/spec/volumes.ts'
import { hasAccepted } from '#core/records/sharing/consent.ts'
import { makeFolder, removeFile, replaceFile } from '#process/durable.ts'
import { freeBytes } from '#process/folder-jail.ts'
import { discardGuestFiles, measureGuestFiles } from '#process/trees/guest-files.ts'
import type { EventLog } from '../events/event-log.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'
import type { Records } from '../records/records.ts'
import { type KeptEntry, type KeptKind, moveEntry, removeContent } from './kept-formats.ts'
import { type OwnerUsage, usageWithoutRecords } from './owner-usage.ts'

/** Interval at which the free space is read while the trash has items. */
const sweepMs = 1_000
const maxEvictedItems = 1_000
const itemName = 'item.json'

const text = z.string().max(4_096)
const count = z.int().min(0)
const time = count.max(2 ** 48)
export const trashId: z.ZodString = z.string().regex(/^[0-9a-f]{10}$/)
export const checkpointManifest = z.object({
  name: text,
  id: z.string().regex(operationIdPattern),
  at: time,
  topology: text,
  stopped: z.array(text),
  parts: z.array(z.object({ host: text, bytes: count, machines: z.array(text) }))
}) as unknown as z.ZodType<Checkpoint>
export const imageList: z.ZodType<string[]> = z.array(z.string().regex(hex256))
export const trashOrigin = z.object({
  id: z.string().regex(hex256),
  name: text,
  version: count,
  keys: z.array(text),
  hosts: z.array(text),
  owner: text.exactOptional()
}) as unknown as z.ZodType<TrashOrigin>
const common = {
  id: trashId,
  name: text,
  at: time,
  bytes: count,
  isDeleted: z.literal(true).exactOptional(),
  problem: text.exactOptional(),
  violin: trashOrigin
}
const format = z.object({
  driver: text,
  users: z.boolean(),
  disk: text.nullable(),
  volumes: z.array(text).exactOptional()
})
export const trashItem = z.union([
  z.object({ ...common, kind: z.enum(['shared', 'edits', 'class']) }),
  z.object({ ...common, kind: z.literal('changes'), isAutomatic: z.literal(true).exactOptional() }),
  z.object({
    ...common,
    kind: z.literal('kept'),
    since: count,
    format: format.exactOptional(),
    isScratch: z.literal(true).exactOptional()
  }),
  z.object({ ...common, kind: z.literal('volume'), format: z.enum(volumeFormats).exactOptional() }),
  z.object({
    ...common,
    kind: z.literal('checkpoint'),
    checkpoint: checkpointManifest,
    images: imageList.exactOptional()
  })
]) as unknown as z.ZodType<TrashItem>

export interface TrashParts {
  readonly folder: string
  readonly records: Pick<Records, 'clockIsWrong'>
  readonly eventLog: Pick<EventLog, 'add'>
  readonly log: Log
  /** Absent: no daemon runs. */
  readonly usage?: OwnerUsage
}

interface TrashOnDisk {
  /** The items that are not in use. */
  readonly items: readonly (TrashItem & { readonly owner: HostId })[]
  /** Counts all items for their owners. */
  readonly disk: SharedDisk
  /** False: an item was moved or deleted meanwhile, so its files can be missed or counted twice. */
  readonly isExact: boolean
}

export function originOf(id: ViolinId, view: ViolinView | undefined): TrashOrigin {
  if (view === undefined) return { id, name: id.slice(0, 12), version: 0, keys: [], hosts: [] }
  const { name, version, founding, sharing, ownerHosts } = view
  const keys = founding.owners.filter((key) => sharing?.retired.has(key) !== true)
  return {
    id,
    name,
    version,
    keys,
    owner: view.ownerHost,
    hosts: ownerHosts.filter((host) => grantedRole(view, host) === 'owner' && hasAccepted(view, host))
  }
}

export class Trash {
  readonly #parts: TrashParts
  readonly #items = new Map<string, TrashItem>()
  /** Items that are being read or restored. */
  readonly #inUse = new Set<string>()
  readonly #sweeps = new SerialQueue()
  readonly #usage: OwnerUsage
  /** Counts the moves and deletions of items. */
  readonly #changes = { begun: 0, ended: 0 }
  #evicted: readonly TrashItem[] = []
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(parts: TrashParts) {
    this.#parts = parts
    this.#usage = parts.usage ?? usageWithoutRecords(dirname(parts.folder))
    const names = existsSync(parts.folder) ? readdirSync(parts.folder) : []
    const interrupted: string[] = []
    for (const id of names.filter((name) => trashId.safeParse(name).success)) {
      const path = join(parts.folder, id, itemName)
      if (existsSync(path) && this.#hasContent(id)) {
        const { data } = trashItem.safeParse(parseJsonBytes(readFileSync(path)))
        if (data?.id === id) this.#items.set(id, data)
        else parts.log.warn('item of the trash not readable', { path })
      } else interrupted.push(id)
    }
    const erased = Promise.allSettled(interrupted.map((id) => this.#erase(id)))
    void this.#sweeps.run(() => erased)
    this.#sweepSoon()
  }

  get folder(): string {
    return this.#parts.folder
  }

  all(): TrashItem[] {
    return [...this.#items.values()].toSorted((a, b) => a.at - b.at)
  }

  /** Returns the last items that were deleted for space. */
  evicted(): readonly TrashItem[] {
    return this.#evicted
  }

  /** Returns what decides on evictions before a write of this size. */
  async onDisk(neededBytes: number = 0): Promise<TrashOnDisk> {
    const { ended } = this.#changes
    const owned = (): TrashOnDisk['items'] =>
      this.all().map((item) => ({ ...item, owner: this.#usage.ownerOfItem(item.violin) }))
    const disk = await this.#usage.read(
      neededBytes,
      owned().map(({ owner }) => owner)
    )
    const items = owned()
    return {
      items: items.filter(({ id }) => !this.#inUse.has(id)),
      disk: withTaken(disk, items),
      isExact: this.#changes.begun === ended
    }
  }

  /** Returns the space that the trash would give up for a write of at most this size. */
  async yieldingBytes(neededBytes: number): Promise<number> {
    if (this.#items.size === 0) return 0
    const { items, disk } = await this.onDisk(neededBytes)
    const reserved = reservedItems(items, disk)
    return items.reduce((sum, item) => sum + (reserved.has(item) ? 0 : item.bytes), 0)
  }

  /** Moves the folder of a class into the trash. It belongs to no VIOLIN, so no other host can list it. */
  putClass(folder: string, name: string): Promise<void> {
    const origin = { ...originOf('0'.repeat(64) as ViolinId, undefined), name }
    return this.put({ folder: dirname(folder), name: basename(folder) }, origin, { kind: 'class', name })
  }

  /** Moves an entry into the trash. Deletes it if the disk is too full even for that. Throws the system's errors. */
  async put(source: KeptEntry, violin: TrashOrigin, content: TrashContent): Promise<void> {
    const { bytes } = await measureGuestFiles(source.folder, source.name).catch(() => ({ bytes: 0 }))
    await this.makeRoom(0)
    const item = newItem(violin, content, bytes)
    const target = this.#entryOf(item.id)
    using _ = this.#beginChange(violin.id)
    try {
      await makeFolder(target.folder, 0o700)
      const { uid, gid } = await stat(source.folder)
      if (process.getuid?.() === 0) await chown(target.folder, uid, gid)
      await replaceFile(join(this.folder, item.id, itemName), encodeJson(item), 0o600)
      await this.#move(item, source, target)
    } catch (error: unknown) {
      if (this.#hasContent(item.id)) throw error
      await this.#erase(item.id)
      if (errorData(error).code !== 'disk-full') throw error
      await removeContent(source)
      this.#noteEviction(item)
      return this.#logDeletion(item, 'the disk is full')
    }
    this.#items.set(item.id, item)
    this.#parts.eventLog.add('trashed', violin, `moved ${describeItem(item)} to the trash as ${item.id}`)
    this.#sweepSoon()
  }

  /** Reports files that could not be saved for the trash, as it reports a deleted item. */
  noteLoss(violin: TrashOrigin, content: TrashContent, problem: string): void {
    const item = { ...newItem(violin, content, 0), problem }
    this.#noteEviction(item)
    this.#logDeletion(item, problem)
  }

  /** Returns the files of an item, and protects them until the result is disposed. Throws ViolinError `refused`. */
  open({ id }: TrashItem): KeptEntry & Disposable {
    if (!this.#items.has(id) || this.#inUse.has(id))
      throw new ViolinError('refused', `${id} is being restored or deleted`, 'see `violin trash`')
    this.#inUse.add(id)
    return { ...this.#entryOf(id), [Symbol.dispose]: () => void this.#inUse.delete(id) }
  }

  /** Moves the files of an item to an entry that does not exist. */
  restore(item: TrashItem, target: KeptEntry): Promise<void> {
    return this.restoreWith(item, (entry) => this.#move(item, entry, target))
  }

  /** Removes an item after `take` has moved or copied its files. */
  async restoreWith(item: TrashItem, take: (entry: KeptEntry) => Promise<void>): Promise<void> {
    using entry = this.open(item)
    using _ = this.#beginChange(item.violin.id)
    await take(entry)
    await this.#erase(item.id)
    this.#parts.eventLog.add('trash-restored', item.violin, `restored ${describeItem(item)} (${item.id})`)
  }

  async delete(item: TrashItem, why: string): Promise<void> {
    if (!this.#items.has(item.id)) return
    using _entry = this.open(item)
    using _ = this.#beginChange(item.violin.id)
    await this.#erase(item.id)
    this.#logDeletion(item, why)
  }

  /**
   * Makes room for new files of a VIOLIN. Returns the free space that they must leave, MiB. Throws ViolinError `too-large`
   * if they exceed the budget of its owner.
   */
  async admit(violin: ViolinId, bytes: number): Promise<number> {
    const owner = this.#usage.ownerOf(violin)
    const disk = await this.#usage.read(bytes)
    if (exceedsBudget(disk, owner, bytes))
      throw new ViolinError(
        'too-large',
        `the files of its owner would exceed ${disk.budgetMiB} MiB on this host`,
        'delete files or checkpoints, or raise ownerDiskMiB there'
      )
    return this.#makeRoomFor(owner, bytes)
  }

  /** Returns the free space that the write must leave, MiB. */
  async #makeRoomFor(owner: HostId, bytes: number): Promise<number> {
    await this.makeRoom(bytes, owner)
    return minFreeMiBFor(await this.#usage.read(bytes, [owner]), owner)
  }

  /** Deletes the expired items, and then others until a write of this size fits. Never rejects. */
  async makeRoom(bytes: number, writer?: HostId): Promise<void> {
    await this.#sweeps
      .run(() => this.#sweep(bytes, writer))
      .catch((error: unknown) =>
        this.#parts.log.warn('trash not swept', { reason: errorData(error).message })
      )
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#timer)
    await this.#sweeps.settled()
  }

  #move(item: TrashItem, from: KeptEntry, to: KeptEntry): Promise<void> {
    const { bytes } = item
    const isDisk = !lstatSync(join(from.folder, from.name)).isDirectory()
    return moveEntry(from, to, isDisk ? 'disk' : folderKindOf(item), async () => {
      const minFreeMiB = await this.#makeRoomFor(this.#usage.ownerOfItem(item.violin), bytes)
      if ((await freeBytes(to.folder)) < bytes + minFreeMiB * 2 ** 20)
        throw new ViolinError('disk-full', 'its disk has no space for a copy', 'free some space there')
    })
  }

  #beginChange(violin: ViolinId): Disposable {
    this.#changes.begun++
    return {
      [Symbol.dispose]: () => {
        this.#changes.ended++
        this.#usage.invalidate(violin)
      }
    }
  }

  async #sweep(bytes: number, writer: HostId | undefined): Promise<void> {
    for (const item of this.all().filter(({ id }) => !this.#inUse.has(id)))
      if (expiryOf(item) <= Date.now() && !this.#parts.records.clockIsWrong)
        await this.delete(item, `${trashDays} days have passed`)
    for (const item of surplusRoots(this.all()).filter(({ id }) => !this.#inUse.has(id)))
      await this.delete(item, 'its machine has newer roots in the trash')
    while (this.#items.size > 0) {
      const { items, disk, isExact } = await this.onDisk(bytes)
      // The next sweep decides, unless a write waits for this one, or the daemon itself lacks space.
      if (!isExact && bytes === 0 && disk.freeBytes > 0) return
      const [next] = itemsToEvict(items, disk, { bytes, isOwn: writer === disk.self })
      if (next === undefined) return
      const { owner, ...item } = next
      await this.delete(
        item,
        exceedsBudget(disk, owner) ? 'its owner exceeds ownerDiskMiB' : 'the space is needed'
      )
      this.#noteEviction(item)
    }
  }

  #noteEviction(item: TrashItem): void {
    this.#evicted = [...this.#evicted, { ...item, isDeleted: true as const }].slice(-maxEvictedItems)
  }

  #sweepSoon(): void {
    if (this.#isClosed || this.#items.size === 0) return
    this.#timer ??= setTimeout(() => {
      void this.makeRoom(0).then(() => {
        this.#timer = undefined
        this.#sweepSoon()
      })
    }, sweepMs).unref()
  }

  async #erase(id: string): Promise<void> {
    const item = this.#items.get(id)
    // No mirror follows the root of a service.
    const isRoot = item?.kind === 'kept' && item.isScratch === true
    this.#items.delete(id)
    await removeFile(join(this.folder, id, itemName))
    // The removal of the whole folder reports a failure. A file needs no jail, which would be slow for hundreds of items.
    if (!isRoot && this.#statOf(id)?.isDirectory() === true)
      await removeContent(this.#entryOf(id)).catch(() => undefined)
    await discardGuestFiles(join(this.folder, id))
  }

  #logDeletion(item: TrashItem, why: string): void {
    this.#parts.eventLog.add(
      'trash-deleted',
      item.violin,
      `deleted ${describeItem(item)} (${item.id}): ${why}`
    )
  }

  #hasContent(id: string): boolean {
    return this.#statOf(id) !== undefined
  }

  #statOf(id: string): Stats | undefined {
    const { folder, name } = this.#entryOf(id)
    return lstatSync(join(folder, name), { throwIfNoEntry: false })
  }

  #entryOf(id: string): KeptEntry {
    return { folder: join(this.folder, id, 'files'), name: 'content' }
  }
}

function newItem(violin: TrashOrigin, content: TrashContent, bytes: number): TrashItem {
  return { ...content, id: randomBytes(5).toString('hex'), violin, at: Date.now(), bytes }
}

function folderKindOf(item: TrashItem): KeptKind {
  if (item.kind === 'volume') return item.format ?? 'folder'
  if (item.kind !== 'kept') return 'folder'
  return item.format?.users === true ? 'layer with owners' : 'layer'
}
