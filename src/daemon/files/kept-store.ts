/**
 * Stores the volumes of this host and the roots of machines with `keep:`, each with a note. The files count only while the note says so.
 * Therefore a power cut during their creation, transfer or removal leaves no part of them in use.
 */
import { lstatSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as z from 'zod'
import { SerialQueue } from '#core/async/serial-queue.ts'
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import type { Kept } from '#core/files/kept-files.ts'
import type { TrashOrigin } from '#core/files/trash.ts'
import { keptName } from '#core/spec/spec.ts'
import { type SpecVolume, volumeFormats, volumeScopes } from '#core/spec/volumes.ts'
import { removeFile, replaceFile } from '#process/durable.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'
import { keptFilesFolder } from '../slices/kept-folder.ts'
import type { Slices } from '../slices/slices.ts'
import { storedViolins } from './last-runs.ts'
import { type KeptEntry, moveEntry, removeEntry } from './kept-formats.ts'
import { trashOrigin } from './trash.ts'

/** Identifies a root or a volume from its creation to a reset. */
export interface KeptId {
  readonly violin: ViolinId
  /** The key of the files (core/files/kept-files.ts). */
  readonly entity: string
  readonly since: number
}

/** `transfer` is the random id of the hand-over. */
export type KeptNote =
  | {
      readonly kind: 'none' | 'here'
      /** The claim under which this host has created or restored the files. With `snapshot:`, that of their last run here. */
      readonly claim?: number
      /** The machine with that claim. */
      readonly machine?: string
      /** The host that had the files before a failover. */
      readonly replaces?: HostId
    }
  | { readonly kind: 'received'; readonly from: HostId; readonly transfer: string }
  | { readonly kind: 'moved'; readonly to: HostId; readonly transfer: string }

/** What a host must know of a volume when the record of its VIOLIN is gone. */
export interface VolumeLabel extends Pick<SpecVolume, 'format' | 'scope'> {
  readonly origin: TrashOrigin
}

interface Entry {
  readonly id: KeptId
  readonly note: KeptNote
  readonly label: VolumeLabel | undefined
}

export const volumeLabel: z.ZodType<VolumeLabel> = z.object({
  format: z.enum(volumeFormats),
  scope: z.enum(volumeScopes).exactOptional(),
  origin: trashOrigin
})

export const hostIdText: z.ZodType<HostId> = z.string().max(128) as unknown as z.ZodType<HostId>
const keptNote: z.ZodType<KeptNote> = z.union([
  z.object({
    kind: z.enum(['none', 'here']),
    claim: z.int().exactOptional(),
    machine: z.string().exactOptional(),
    replaces: hostIdText.exactOptional()
  }),
  z.object({ kind: z.literal('received'), from: hostIdText, transfer: z.string() }),
  z.object({ kind: z.literal('moved'), to: hostIdText, transfer: z.string() })
])

export function idOf(violin: ViolinId, { key, since }: Kept): KeptId {
  return { violin, entity: key, since }
}

export function keyOf({ violin, entity, since }: KeptId): string {
  return `${violin} ${keptName(entity, since)}`
}

export class KeptStore {
  readonly #folder: string
  readonly #slices: Slices
  readonly #notes = new Map<string, Entry>()
  readonly #queue = new SerialQueue<string>()

  constructor(folder: string, slices: Slices) {
    this.#folder = folder
    this.#slices = slices
    for (const entry of readEntries(folder)) this.#notes.set(keyOf(entry.id), entry)
  }

  all(): KeptId[] {
    return Array.from(this.#notes.values(), ({ id }) => id)
  }

  noteOf(id: KeptId): KeptNote {
    return this.#notes.get(keyOf(id))?.note ?? { kind: 'none' }
  }

  /** Returns undefined for a root. */
  labelOf(id: KeptId): VolumeLabel | undefined {
    return this.#notes.get(keyOf(id))?.label
  }

  /** Returns a VIOLIN as its volumes describe it; undefined: it has none here. */
  originOf(violin: ViolinId): TrashOrigin | undefined {
    return this.#notes.values().find(({ id, label }) => id.violin === violin && label !== undefined)?.label
      ?.origin
  }

  /** Returns whether the files exist, and belong to this host or were received. */
  has(id: KeptId, as: 'here' | 'received' = 'here'): boolean {
    const path = join(keptFilesFolder(this.#folder, id.violin), keptName(id.entity, id.since))
    return this.noteOf(id).kind === as && lstatSync(path, { throwIfNoEntry: false }) !== undefined
  }

  /** Returns the place of the files, whose folder then exists. */
  entryOf({ violin, entity, since }: KeptId): KeptEntry {
    this.#slices.openKeptFolder(violin)
    return { folder: keptFilesFolder(this.#folder, violin), name: keptName(entity, since) }
  }

  /** Runs changes of one machine's files one after the other. The following methods must be called in turn. */
  inTurn<T>(id: KeptId, work: () => Promise<T>): Promise<T> {
    return this.#queue.runFor(keyOf(id), work)
  }

  async setNote(
    id: KeptId,
    note: KeptNote,
    label: VolumeLabel | undefined = this.labelOf(id)
  ): Promise<void> {
    this.#slices.openKeptFolder(id.violin)
    await writeEntry(this.#folder, { id, note, label })
    this.#notes.set(keyOf(id), { id, note, label })
  }

  /** Writes files that this host does not have, and then their note. Leaves none of them if that fails. */
  async add(id: KeptId, write: (entry: KeptEntry) => Promise<void>, note: KeptNote): Promise<void> {
    // By a note, the next daemon finds what an interrupted write has left.
    if (this.noteOf(id).kind !== 'moved') await this.setNote(id, { kind: 'none' })
    await this.removeFiles(id)
    try {
      await write(this.entryOf(id))
    } catch (error: unknown) {
      await this.removeFiles(id)
      throw error
    }
    await this.setNote(id, note)
  }

  /**
   * Gives the files and their note to another id, unless that has had files of its own here. The caller then
   * removes `id`. Until then, another call completes an interrupted one.
   */
  rename(id: KeptId, to: KeptId): Promise<void> {
    return this.inTurn(to, async () => {
      if (this.has(to) || this.has(to, 'received') || this.noteOf(to).kind === 'moved') return
      const note = this.noteOf(id)
      await this.removeFiles(to)
      // The claims of the new name begin again.
      const label = this.labelOf(id)
      await this.setNote(to, 'claim' in note ? { ...note, claim: 0 } : note, label)
      if (this.has(id) || this.has(id, 'received'))
        await moveEntry(this.entryOf(id), this.entryOf(to), label?.format ?? 'layer')
    })
  }

  removeFiles(id: KeptId): Promise<void> {
    return removeEntry(this.entryOf(id))
  }

  /** Removes the files with their note. */
  async remove(id: KeptId): Promise<void> {
    await this.removeFiles(id)
    await removeFile(notePath(this.#folder, id))
    this.#notes.delete(keyOf(id))
    await this.#slices.closeKeptFolder(id.violin)
  }
}

/** Gives all volumes in a folder to a further owner key, and to its host. No daemon may run. */
export async function passOnVolumes(folder: string, key: PublicKey, host: HostId): Promise<void> {
  for (const { id, note, label } of readEntries(folder)) {
    if (label === undefined) continue
    const origin = { ...label.origin, keys: [...new Set([...label.origin.keys, key])], owner: host }
    await writeEntry(folder, { id, note, label: { ...label, origin } })
  }
}

function* readEntries(folder: string): Generator<Entry, void, void> {
  for (const violin of storedViolins(folder))
    for (const name of readdirSync(join(folder, violin))) {
      const [, entity, since] = /^(.+)\.(\d+)\.json$/.exec(name) ?? []
      if (entity === undefined) continue
      const id = { violin, entity, since: Number(since) }
      const content = parseJsonBytes(readFileSync(notePath(folder, id)))
      // A damaged note must not cause the deletion of files.
      const { data: note = { kind: 'here' } } = keptNote.safeParse(content)
      yield { id, note, label: z.object({ label: volumeLabel }).safeParse(content).data?.label }
    }
}

function writeEntry(folder: string, { id, note, label }: Entry): Promise<void> {
  return replaceFile(notePath(folder, id), encodeJson({ ...note, label }), 0o600)
}

function notePath(folder: string, { violin, entity, since }: KeptId): string {
  return join(folder, violin, `${keptName(entity, since)}.json`)
}
