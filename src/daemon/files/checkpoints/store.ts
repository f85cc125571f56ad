/**
 * Stores this host's parts of checkpoints where no slice reaches them, and unpacks them for a rollback.
 *
 *     FOLDER/VIOLIN/ID/
 *       KEY.files, ENTITY.memory        packed as in kept-formats.ts
 *       images.json                     the hashes of the images that a rollback needs
 *       part.json                       their sizes and hashes; written last
 *       manifest.json                   the checkpoint, once a record has committed it. Only such a part goes to the trash
 */
import { createHash } from 'node:crypto'
import { createReadStream, lstatSync, readdirSync } from 'node:fs'
import { open, readFile, rm, rmdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import * as z from 'zod'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import {
  hasStartedElsewhere,
  imagesOf,
  isCommitted,
  isUndecided,
  savesMemory,
  stagedName
} from '#core/files/checkpoints.ts'
import { maxCopyFactor } from '#core/files/copies.ts'
import { findKept, type Kept, keptOfAll } from '#core/files/kept-files.ts'
import { keptName, type SpecEntity } from '#core/spec/spec.ts'
import { describeItem, needsImage, type TrashContent, type TrashItem } from '#core/files/trash.ts'
import type { ViolinView } from '#core/records/view.ts'
import { makeFolder, renameDurably, replaceFile, syncPath } from '#process/durable.ts'
import { atRest } from '#process/copy/rounds.ts'
import { freeBytes } from '#process/folder-jail.ts'
import { findAcceleration } from '#process/qemu.ts'
import { checkSaved } from '#slice/machines/qemu/saving/saved-folder.ts'
import { encodeJson, parseJsonBytes } from '../../local/wire.ts'
import type { HostParts } from '../../peers/host-parts.ts'
import { keptFilesFolder } from '../../slices/kept-folder.ts'
import { storedViolins } from '../last-runs.ts'
import { type KeptEntry, type KeptKind, keptKindOf, removeEntry, treeFormat } from '../kept-formats.ts'
import { idOf, type KeptId, type KeptStore } from '../kept-store.ts'
import { checkpointManifest, imageList, originOf, type Trash } from '../trash.ts'

/** The free space of the disk is read again after this many bytes. */
const spaceCheckBytes = 8 * 2 ** 20
const listName = 'part.json'
const imagesName = 'images.json'
const manifestName = 'manifest.json'
/** Matches `stagedName`, also while the entry is written. */
const stagedPattern = /^\.(.+)\.(\d+-[0-9a-f]{16})\.(files|memory|loading)(?=(?:\.new)?$)/

export interface Archive {
  readonly entity: string
  readonly kind: 'files' | 'memory'
  readonly bytes: number
  readonly sha256: string
}

const archive: z.ZodType<Archive> = z.object({
  entity: z.string(),
  kind: z.enum(['files', 'memory']),
  bytes: z.number(),
  sha256: z.string()
})

/** A checkpoint or a rollback on this host. */
export interface Operation {
  readonly violin: ViolinId
  readonly id: string
  readonly signal: AbortSignal
}

export interface CheckpointStoreParts extends HostParts<'records' | 'slices' | 'log'> {
  readonly self: HostId
  readonly store: KeptStore
  readonly trash: Trash
  readonly folder: string
  /** The folder of `store`. */
  readonly keptFolder: string
  /** The folder of this host's images. */
  readonly images: string
  /** Returns the most space for the files of one machine, MiB. */
  readonly limitMiB: () => number
}

export class CheckpointStore {
  readonly #parts: CheckpointStoreParts
  /** The id of the running operation of each VIOLIN. */
  readonly running: Map<ViolinId, string> = new Map()
  readonly #prunings = new SerialQueue()

  constructor(parts: CheckpointStoreParts) {
    this.#parts = parts
  }

  /** Copies a root or a volume. `freeze` resolves when its machines are paused or stopped. Throws ViolinError. */
  saveFiles(operation: Operation, kept: Kept, freeze: () => Promise<void>): Promise<Archive> {
    const { name } = kept.machine
    const { store, limitMiB } = this.#parts
    const id = idOf(operation.violin, kept)
    return store.inTurn(id, () => {
      if (!store.has(id))
        throw new ViolinError('refused', `${name} has no files there`, 'start the machine, and try again')
      const input = treeFormat(keptKindOf(kept)).pack(store.entryOf(id), { freeze })
      return this.#write(operation, { entity: kept.key, kind: 'files' }, input, maxCopyFactor * limitMiB())
    })
  }

  /** Moves the memory that the slice has written into the checkpoint. Throws ViolinError. */
  async saveMemory(operation: Operation, { name, memoryMiB }: SpecEntity): Promise<Archive> {
    const entry = this.#stagedEntry(operation.violin, stagedName(name, operation.id, 'memory'))
    const maxMiB = memoryMiB + 2 * this.#parts.limitMiB()
    const saved = await this.#write(
      operation,
      { entity: name, kind: 'memory' },
      treeFormat('folder').pack(entry, atRest),
      maxMiB
    )
    await removeEntry(entry)
    return saved
  }

  /** Syncs and verifies the archives of a part, and completes it. Throws ViolinError. */
  async seal(operation: Operation, archives: readonly Archive[]): Promise<void> {
    const folder = this.#folderOf(operation.violin, operation.id)
    for (const one of archives) {
      await syncPath(archivePath(folder, one))
      for await (const _ of readVerified(folder, one, operation.signal)) continue
    }
    const entities = this.#parts.records.view.violins.get(operation.violin)?.spec?.entities ?? []
    await replaceFile(join(folder, imagesName), encodeJson(imagesOf({ entities })), 0o600)
    await replaceFile(join(folder, listName), encodeJson(archives), 0o600)
  }

  /** Verifies a part, and unpacks it next to the kept files, where the record of the rollback finds it. Throws ViolinError. */
  async stage(operation: Operation, checkpoint: string, machines: readonly SpecEntity[]): Promise<void> {
    const { violin, id, signal } = operation
    const archives = await this.archivesOf(violin, checkpoint)
    const folder = this.#folderOf(violin, checkpoint)
    const unpack = async (key: string, kind: Archive['kind'], format: KeptKind): Promise<KeptEntry> => {
      const saved = archives.find((one) => one.entity === key && one.kind === kind)
      if (saved === undefined) throw damagedError(key)
      const entry = this.#stagedEntry(violin, stagedName(key, id, kind))
      await this.assertSpace(violin, entry.folder, saved.bytes)
      // An unpacker would report damage as its own failure.
      for await (const _ of readVerified(folder, saved, signal)) continue
      await treeFormat(format).unpack(entry, readVerified(folder, saved, signal))
      return entry
    }
    for (const kept of keptOfAll(machines)) await unpack(kept.key, 'files', keptKindOf(kept))
    for (const machine of machines.filter(savesMemory)) {
      const entry = await unpack(machine.name, 'memory', 'folder')
      const setup = { entity: machine, images: this.#parts.images, acceleration: findAcceleration() }
      await checkSaved(join(entry.folder, entry.name), setup)
    }
  }

  /** Returns the archives of a complete part. Throws ViolinError `refused`. */
  async archivesOf(violin: ViolinId, id: string): Promise<Archive[]> {
    const archives = await readJson(join(this.#folderOf(violin, id), listName), z.array(archive))
    if (archives !== undefined) return archives
    throw new ViolinError('refused', 'its part of the checkpoint is missing', 'use another checkpoint')
  }

  /** Makes the files that a committed rollback has prepared those of their machine. Does nothing without such files. */
  async restore(id: KeptId): Promise<void> {
    const { records, store, keptFolder } = this.#parts
    const { rollback } =
      rolledBack(records.view.violins.get(id.violin), id.entity).find(({ since }) => since === id.since)
        ?.machine ?? {}
    if (rollback === undefined) return
    const folder = keptFilesFolder(keptFolder, id.violin)
    const staged = join(folder, stagedName(id.entity, rollback, 'files'))
    await store.inTurn(id, async () => {
      if (store.has(id) || lstatSync(staged, { throwIfNoEntry: false }) === undefined) return
      // The note comes first: files without one would be deleted after a power cut.
      await store.setNote(id, { kind: 'here' })
      await renameDurably(staged, join(folder, keptName(id.entity, id.since)))
    })
  }

  /** Throws ViolinError unless these bytes fit the budget of the VIOLIN's owner, and leave the reserve of the disk free. */
  async assertSpace(violin: ViolinId, folder: string, bytes: number): Promise<void> {
    const minFreeMiB = await this.#parts.trash.admit(violin, bytes)
    const freeMiB = Math.floor((await freeBytes(folder)) / 2 ** 20)
    const neededMiB = Math.ceil(bytes / 2 ** 20) + minFreeMiB
    if (freeMiB >= neededMiB) return
    throw new ViolinError(
      'disk-full',
      `its disk has ${freeMiB} MiB free, and needs at least ${neededMiB}`,
      'free some space there, or delete a checkpoint'
    )
  }

  /** Takes a part from the trash, after a record has named its checkpoint again. Throws ViolinError. */
  async restorePart(item: TrashItem, violin: ViolinId, name: string): Promise<void> {
    const { records, trash } = this.#parts
    const checkpoint = findByName(records.view.violins.get(violin)?.spec?.checkpoints ?? [], name)
    if (checkpoint === undefined)
      throw new ViolinError('refused', 'the VIOLIN has changed meanwhile', 'try again')
    const folder = join(this.#parts.folder, violin)
    await makeFolder(folder, 0o700)
    await trash.restore(item, { folder, name: checkpoint.id })
    await replaceFile(join(folder, checkpoint.id, manifestName), encodeJson(checkpoint), 0o600)
  }

  /** Describes the checkpoints of this host, and the items of its trash, that need an image. */
  async savedWith(image: string): Promise<string[]> {
    const { folder, records, trash } = this.#parts
    const found: string[] = []
    for (const id of storedViolins(folder)) {
      const violin = originOf(id, records.view.violins.get(id))
      for (const part of namesIn(join(folder, id))) {
        const content = await readManifest(join(folder, id, part))
        if (content !== null && needsImage(content, image)) found.push(describeItem({ ...content, violin }))
      }
    }
    const items = trash.all().filter((item) => needsImage(item, image))
    return [...found, ...items.map((item) => `${describeItem(item)} in the trash (${item.id})`)]
  }

  /** Resolves when the running removals have ended. */
  settled(): Promise<void> {
    return this.#prunings.settled()
  }

  /** Moves all parts to the trash. */
  async discardAll(): Promise<void> {
    const { folder, records } = this.#parts
    await this.prune()
    for (const violin of storedViolins(folder))
      for (const id of namesIn(join(folder, violin)))
        await this.#discard(violin, id, records.view.violins.get(violin))
  }

  /** Removes what no record needs. `isAbandoned` names operations that no record will commit. Never rejects. */
  prune(isAbandoned: (violin: ViolinId, id: string) => boolean = () => false): Promise<void> {
    const { folder, keptFolder, records, log } = this.#parts
    // The record of a deleted VIOLIN may be forgotten before its turn.
    const { violins } = records.view
    const deleted = new Set([...violins.values()].flatMap(({ id, spec }) => (spec === null ? [id] : [])))
    const isNeeded = (violin: ViolinId, id: string): boolean => {
      const view = records.view.violins.get(violin)
      if (this.running.get(violin) === id) return true
      // A record that is missing here may return.
      if (view === undefined) return !deleted.has(violin)
      return isCommitted(view, id) || (isUndecided(view, id) && !isAbandoned(violin, id))
    }
    const pruneAll = async (): Promise<void> => {
      for (const violin of new Set([...storedViolins(folder), ...storedViolins(keptFolder)]))
        await this.#prune(violin, violins.get(violin), (id) => isNeeded(violin, id)).catch((error: unknown) =>
          log.warn('checkpoints not deleted', { violin, reason: errorData(error).message })
        )
    }
    return this.#prunings.run(pruneAll).catch(() => undefined)
  }

  async #prune(
    violin: ViolinId,
    known: ViolinView | undefined,
    isNeeded: (id: string) => boolean
  ): Promise<void> {
    const { self, records, slices, keptFolder } = this.#parts
    const parts = join(this.#parts.folder, violin)
    // No record commits a part that its operation has left unsealed.
    const isUnfinished = (id: string): boolean =>
      this.running.get(violin) !== id && !namesIn(join(parts, id)).includes(listName)
    const unneeded = namesIn(parts).filter((id) => !isNeeded(id) || isUnfinished(id))
    for (const id of unneeded) await this.#discard(violin, id, records.view.violins.get(violin) ?? known)
    if (unneeded.length > 0 && !this.running.has(violin) && namesIn(parts).length === 0) await rmdir(parts)
    const folder = keptFilesFolder(keptFolder, violin)
    for (const found of [...namesIn(folder), ...namesIn(dirname(folder))]) {
      const [name, key = '', id = '', kind] = stagedPattern.exec(found) ?? []
      if (name === undefined) continue
      const view = records.view.violins.get(violin)
      const [kept] = kind === 'files' ? rolledBack(view, key) : []
      const entity = kept?.machine ?? findByName(view?.spec?.entities ?? [], key)
      let isWanted = isNeeded(id)
      if (view !== undefined && isCommitted(view, id))
        isWanted =
          entity?.rollback === id && (kind !== 'memory' || !hasStartedElsewhere(entity, view.runs, self))
      if (isWanted) {
        if (kept !== undefined) await this.restore(idOf(violin, kept))
        continue
      }
      await removeEntry({ folder, name })
      await slices.closeKeptFolder(violin)
    }
    for (const checkpoint of known?.spec?.checkpoints ?? []) {
      const names = namesIn(join(parts, checkpoint.id))
      if (names.includes(listName) && !names.includes(manifestName))
        await replaceFile(join(parts, checkpoint.id, manifestName), encodeJson(checkpoint), 0o600)
    }
  }

  async #discard(violin: ViolinId, id: string, view: ViolinView | undefined): Promise<void> {
    const path = this.#folderOf(violin, id)
    const content = await readManifest(path)
    if (content === null) return rm(path, { recursive: true, force: true })
    await this.#parts.trash.put({ folder: dirname(path), name: id }, originOf(violin, view), content)
  }

  async #write(
    { violin, id, signal }: Operation,
    name: Pick<Archive, 'entity' | 'kind'>,
    input: AsyncIterable<Uint8Array>,
    maxMiB: number
  ): Promise<Archive> {
    const folder = this.#folderOf(violin, id)
    await makeFolder(folder, 0o700)
    await using file = await open(archivePath(folder, name), 'wx', 0o600)
    const hash = createHash('sha256')
    let bytes = 0
    let checkAt = 0
    for await (const chunk of input) {
      signal.throwIfAborted()
      if (bytes >= checkAt) {
        await this.assertSpace(violin, folder, spaceCheckBytes)
        checkAt = bytes + spaceCheckBytes
      }
      bytes += chunk.length
      if (bytes > maxMiB * 2 ** 20)
        throw new ViolinError(
          'too-large',
          `the ${name.kind} of ${name.entity} would need more than ${maxMiB} MiB`,
          'delete files in the machine, or raise keptMiB in settings.json there'
        )
      hash.update(chunk)
      await file.writeFile(chunk)
    }
    return { ...name, bytes, sha256: hash.digest('hex') }
  }

  #folderOf(violin: ViolinId, id: string): string {
    return join(this.#parts.folder, violin, id)
  }

  #stagedEntry(violin: ViolinId, name: string): KeptEntry {
    this.#parts.slices.openKeptFolder(violin)
    return { folder: keptFilesFolder(this.#parts.keptFolder, violin), name }
  }
}

/** Returns the uses of a root or a volume by machines that were rolled back. */
function rolledBack(view: ViolinView | undefined, key: string): Kept[] {
  return findKept(view?.spec, key).filter(({ machine }) => machine.rollback !== undefined)
}

function archivePath(folder: string, { entity, kind }: Pick<Archive, 'entity' | 'kind'>): string {
  return join(folder, `${entity}.${kind}`)
}

/** Returns the content of an archive. Throws ViolinError at its end if it has changed. */
async function* readVerified(folder: string, saved: Archive, signal: AbortSignal): AsyncGenerator<Buffer> {
  const hash = createHash('sha256')
  const path = archivePath(folder, saved)
  if (lstatSync(path, { throwIfNoEntry: false })?.size !== saved.bytes) throw damagedError(saved.entity)
  for await (const chunk of createReadStream(path, { highWaterMark: 2 ** 20 }) as AsyncIterable<Buffer>) {
    signal.throwIfAborted()
    hash.update(chunk)
    yield chunk
  }
  if (hash.digest('hex') !== saved.sha256) throw damagedError(saved.entity)
}

function damagedError(entity: string): ViolinError {
  return new ViolinError('refused', `the saved state of ${entity} is damaged`, 'use another checkpoint')
}

/** Returns what the folder of a part contains; null: no record has committed it. */
export async function readManifest(folder: string): Promise<TrashContent | null> {
  const checkpoint = await readJson(join(folder, manifestName), checkpointManifest)
  if (checkpoint === undefined) return null
  const images = await readJson(join(folder, imagesName), imageList)
  return {
    kind: 'checkpoint',
    name: checkpoint.name,
    checkpoint,
    ...(images === undefined ? {} : { images })
  }
}

/** Returns undefined if the file is missing or damaged. */
async function readJson<T>(path: string, schema: z.ZodType<T>): Promise<T | undefined> {
  const bytes = await readFile(path).catch(() => Buffer.alloc(0))
  return schema.safeParse(parseJsonBytes(bytes)).data
}

export function namesIn(folder: string): string[] {
  return lstatSync(folder, { throwIfNoEntry: false }) === undefined ? [] : readdirSync(folder)
}
