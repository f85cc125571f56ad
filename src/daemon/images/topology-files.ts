/** The files of topologies that travel as file sets (core/spec/stored-files.ts): receives, loads and removes them. */
import {
  chmodSync,
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync
} from 'node:fs'
import { join } from 'node:path'
import type { FilePart } from '#api/contract.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { fileSetsInUse } from '#core/run/image-access.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Spec, SpecEntity, StoredContent, Topology } from '#core/spec/spec.ts'
import { loadedFiles } from '#core/files/file-index.ts'
import { type EntityFiles, storedContentsOf } from '#core/spec/stored-files.ts'
import { FileSets } from '#images/file-sets.ts'
import type { ImageStore } from '#images/store.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Records } from '../records/records.ts'
import type { ImageOwners } from './image-owners.ts'

/**
 * Time for which uploads and file sets stay that no record names. `apply` may follow `plan`, and a record that this host has
 * lost may return.
 */
export const unusedFilesMs: number = 30 * 60_000

export interface TopologyFilesParts {
  readonly store: ImageStore
  readonly owners: Pick<ImageOwners, 'canUse' | 'addOwn' | 'forget'>
  readonly records: Pick<Records, 'view' | 'onChange' | 'clockIsWrong'>
  readonly eventLog: EventLog
  /** Throws ViolinError `too-large` if further bytes exceed the disk space for images. */
  readonly checkDiskLimit: (bytes: number) => Promise<void>
  /** Called when the check of a file set has ended. */
  readonly onChange: () => void
}

/** The files of each entity, or why they cannot be read. */
type Loaded = ReadonlyMap<string, EntityFiles> | string

/** A topology with the contents of its small files. */
export interface OpenedTopology {
  readonly topology: Topology
  /** Empty: its record contains its files. */
  readonly fileSets: readonly ImageHash[]
}

export class TopologyFiles {
  readonly #parts: TopologyFilesParts
  readonly #sets: FileSets
  /** By the list of file sets. */
  readonly #loaded = new Map<string, Loaded>()
  readonly #specs = new WeakMap<Spec, { readonly lacking: number; readonly spec: Spec }>()
  /** The VIOLIN whose record named a file set last. */
  readonly #users = new Map<ImageHash, ViolinId>()
  readonly #unusedSince = new Map<ImageHash, number>()
  readonly #checks = new Map<ImageHash, 'running' | 'intact' | 'damaged'>()
  /** Damaged file sets are replaced only once, because their owner may have made them so. */
  readonly #replaced = new Set<ImageHash>()
  #uploadedAt = performance.now()
  /** Sealing and removing run one at a time. */
  readonly #queue = new SerialQueue()

  constructor(parts: TopologyFilesParts) {
    this.#parts = parts
    this.#sets = new FileSets(parts.store)
    parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'violin')) void this.collect()
    })
  }

  missing(hashes: readonly string[]): Promise<string[]> {
    this.#uploadedAt = performance.now()
    return this.#queue.run(() => this.#sets.missing(hashes))
  }

  /** Stores parts of contents. Throws ViolinError `too-large`, `disk-full`, `refused`. */
  put(parts: readonly FilePart[]): Promise<void> {
    this.#uploadedAt = performance.now()
    return this.#queue.run(async () => {
      try {
        const added = parts.reduce((sum, { at, bytes }) => sum + (at === 0 ? bytes : 0), 0)
        if (added > 0) await this.#parts.checkDiskLimit(added + (await this.#sets.uploadedBytes()))
        for (const part of parts) await this.#sets.put(part, part.at, part.data)
      } catch (error: unknown) {
        await this.#sets.removeUploads()
        throw error
      }
    })
  }

  /** Stores the uploaded files of a topology as file sets, and loads them. Throws ViolinError. */
  async open({ fileIndex, ...topology }: Topology): Promise<OpenedTopology> {
    if (
      topology.entities.some((entity) => entity.shared !== undefined || storedContentsOf(entity).length > 0)
    )
      throw new ViolinError('usage', 'the topology has files that no record can contain', 'upload them first')
    if (fileIndex === undefined) return { topology, fileSets: [] }
    this.#uploadedAt = performance.now()
    const fileSets = await this.#queue.run(async () => {
      const sets = await this.#sets.seal(fileIndex)
      for (const set of sets) {
        this.#unusedSince.delete(set)
        await this.#parts.owners.addOwn(set)
      }
      return sets
    })
    const loaded = this.#load(fileSets)
    if (typeof loaded === 'string') throw new ViolinError('store-damaged', loaded, 'try again')
    const entities = topology.entities.map((entity) => ({ ...entity, ...loaded.get(entity.name) }))
    return { topology: { ...topology, entities }, fileSets }
  }

  /** Returns the specification with the files of its entities. An entity keeps `fileSets` while this host lacks them. */
  specOf(violin: ViolinView): Spec | null {
    const { spec } = violin
    if (spec === null || spec.entities.every(({ fileSets }) => fileSets === undefined)) return spec
    const cached = this.#specs.get(spec)
    if (cached?.lacking === 0) return cached.spec
    const lists = new Map(
      spec.entities.flatMap(({ fileSets }) => (fileSets ? [[fileSets.join(), fileSets]] : []))
    )
    const lacking = new Set(
      [...lists].flatMap(([key, sets]) => (this.problemOf(violin, sets) === null ? [] : [key]))
    )
    if (cached?.lacking === lacking.size) return cached.spec
    const entities = spec.entities.map((stored): SpecEntity => {
      const { fileSets, hasArchives: _, ...entity } = stored
      if (fileSets === undefined || lacking.has(fileSets.join())) return stored
      return { ...entity, ...(this.#load(fileSets) as Exclude<Loaded, string>).get(entity.name) }
    })
    const loaded = { ...spec, entities }
    this.#specs.set(spec, { lacking: lacking.size, spec: loaded })
    return loaded
  }

  /** Returns why a VIOLIN cannot use its file sets on this host now; null: it can. */
  problemOf(violin: ViolinView, sets: readonly ImageHash[]): string | null {
    const { store, owners } = this.#parts
    if (!sets.every((set) => store.has(set))) return `waiting for the files of ${violin.name}`
    if (!sets.every((set) => owners.canUse(violin, set)))
      return `waiting until its owner's host proves that it has the files of ${violin.name}`
    const loaded = this.#load(sets)
    return typeof loaded === 'string' ? loaded : null
  }

  /**
   * Returns why no machine may start from the large files of a VIOLIN now; null: they are intact. Machines read these files
   * themselves, so the daemon checks each file set once before it starts the first machine.
   */
  startProblemOf(violin: ViolinView, sets: readonly ImageHash[]): string | null {
    const problem = this.problemOf(violin, sets)
    if (problem !== null) return problem
    for (const set of sets) if (!this.#checks.has(set)) void this.#check(violin, set)
    if (sets.every((set) => this.#checks.get(set) === 'intact')) return null
    return sets.some((set) => this.#checks.get(set) === 'damaged')
      ? `the files of ${violin.name} are damaged on this host; check its disk, and restart its daemon`
      : 'reading its files'
  }

  /** Removes a damaged file set, so that the reconciler fetches it again. */
  async #check(violin: ViolinView, set: ImageHash): Promise<void> {
    const { store, eventLog, onChange } = this.#parts
    this.#checks.set(set, 'running')
    const isIntact = await this.#sets.isIntact(set).catch(() => false)
    if (isIntact) this.#checks.set(set, 'intact')
    else if (!store.has(set)) this.#checks.delete(set)
    else if (this.#replaced.has(set)) this.#checks.set(set, 'damaged')
    else {
      this.#replaced.add(set)
      const remedy = 'if no other host has them, run `violin up FILE` again'
      eventLog.add('files-damaged', null, `fetching the damaged files of ${violin.name} again; ${remedy}`)
      await this.#queue.run(() => store.remove(set)).catch(() => undefined)
      this.#checks.delete(set)
    }
    onChange()
  }

  #load(sets: readonly ImageHash[]): Loaded {
    let loaded = this.#loaded.get(sets.join())
    try {
      loaded ??= this.#read(sets)
    } catch (error: unknown) {
      const remedy = 'change a file of the topology, and run `violin up FILE` again'
      loaded = `the files of the topology cannot be read: ${errorData(error).message}; ${remedy}`
    }
    this.#loaded.set(sets.join(), loaded)
    return loaded
  }

  #read(sets: readonly ImageHash[]): Map<string, EntityFiles> {
    const contents = new Map<string, Uint8Array>()
    const read = (content: StoredContent): Uint8Array =>
      contents.getOrInsertComputed(content.hash, () => this.#sets.read(sets, content))
    const entries = Array.from(this.#sets.index(sets), ([name, { files, run, shared }]) => {
      const loaded = new Set(loadedFiles(files))
      const own: EntityFiles = {
        files: files.map((file) =>
          loaded.has(file) ? { path: file.path, mode: file.mode, data: read(file.stored) } : file
        ),
        ...(run === null ? {} : { run: Buffer.from(read(run)).toString() }),
        ...(shared.length === 0 ? {} : { shared })
      }
      return [name, own] as const
    })
    return new Map(entries)
  }

  /**
   * Gives a slice the contents that its machines read from the disk, as FOLDER/ENTITY/HASH. A machine sees only its own, and
   * the links keep them when their file set is removed.
   */
  provide(folder: string, entities: readonly SpecEntity[], record: Spec | null): void {
    const setsOf = new Map(record?.entities.map(({ name, fileSets = [] }) => [name, fileSets]))
    const wanted = new Map(
      entities.map((one) => [one.name, new Set(storedContentsOf(one).map(({ hash }) => hash))])
    )
    for (const [name, hashes] of wanted) {
      if (hashes.size === 0) continue
      const own = join(folder, name)
      mkdirSync(own, { recursive: true })
      for (const path of [folder, own]) chmodSync(path, 0o755)
      for (const hash of readdirSync(own)) if (!hashes.delete(hash)) rmSync(join(own, hash))
      for (const hash of hashes) {
        const source = this.#sets.find(setsOf.get(name) ?? [], hash)
        if (source === null) throw new Error(`the files of ${name} have changed again`)
        linkOrCopy(source, join(own, hash))
      }
    }
  }

  /** Removes the contents of other entities. The slice must know `entities` already, because it may be starting another one. */
  withdraw(folder: string, entities: readonly SpecEntity[]): void {
    // An entity whose new files are missing keeps its former contents.
    const users = entities.filter((one) => one.fileSets !== undefined || storedContentsOf(one).length > 0)
    const names = new Set(users.map(({ name }) => name))
    for (const name of existsSync(folder) ? readdirSync(folder) : [])
      if (!names.has(name)) rmSync(join(folder, name), { recursive: true })
  }

  /** Removes the file sets that their VIOLIN no longer names, and others after {@link unusedFilesMs}. Never rejects. */
  collect(now: number = performance.now()): Promise<void> {
    return this.#queue
      .run(() => this.#collect(now))
      .catch((error: unknown) =>
        this.#parts.eventLog.add('image-not-dropped', null, errorData(error).message)
      )
  }

  async #collect(now: number): Promise<void> {
    const { records, store, owners } = this.#parts
    // With a wrong clock, valid records can look expired.
    if (records.clockIsWrong) return
    const stored = await store.fileSets()
    const { violins } = records.view
    const used = new Map(
      [...violins.values()].flatMap((one) => fileSetsInUse(one).map((set) => [set, one.id]))
    )
    const removed = stored.filter((set) => {
      if (used.has(set)) return false
      const user = violins.get(this.#users.get(set) as ViolinId)
      this.#unusedSince.set(set, this.#unusedSince.get(set) ?? now)
      // A change of another owner, which is still on its way, may name it.
      const isReplaced = user !== undefined && (user.sharing === null || user.spec === null)
      return isReplaced || now - (this.#unusedSince.get(set) as number) > unusedFilesMs
    })
    for (const [set, violin] of used) {
      this.#users.set(set, violin)
      this.#unusedSince.delete(set)
    }
    for (const key of this.#loaded.keys())
      if (!used.has(key.split(',')[0] as ImageHash)) this.#loaded.delete(key)
    for (const set of removed) {
      await store.remove(set)
      await owners.forget(set)
      this.#users.delete(set)
      this.#checks.delete(set)
      this.#unusedSince.delete(set)
    }
    if (now - this.#uploadedAt > unusedFilesMs) await this.#sets.removeUploads()
  }
}

function linkOrCopy(source: string, target: string): void {
  try {
    linkSync(source, target)
  } catch {
    // The folders may be on different file systems, and these limit the links to a file.
    copyFileSync(source, `${target}.new`)
    renameSync(`${target}.new`, target)
  }
}
