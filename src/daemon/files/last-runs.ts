/** Stores a note on the last run of each machine, in one file for each VIOLIN. A change applies at once, and is written later. */
import { readdirSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, ignoring } from '#core/base/errors.ts'
import { hex256, type ViolinId } from '#core/base/ids.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'

interface Options<Note> {
  readonly folder: string
  readonly schema: z.ZodType<Note>
  /** Pause after a write, for each machine in the file. */
  readonly pausePerMachineMs?: number
  readonly onFailure: (fields: { readonly violin: ViolinId; readonly reason: string }) => void
}

export class LastRuns<Note> {
  readonly #options: Options<Note>
  readonly #notes = new Map<ViolinId, Map<string, Note>>()
  readonly #writes = new SerialQueue()
  readonly #unsaved = new Set<ViolinId>()
  readonly #closing = new AbortController()
  #pausesUntil = 0

  constructor(options: Options<Note>) {
    this.#options = options
    const stored = z.array(z.tuple([z.string(), options.schema]))
    for (const violin of storedViolins(options.folder)) {
      const { data } = stored.safeParse(parseJsonBytes(readFileSync(join(options.folder, violin))))
      this.#notes.set(violin, new Map(data))
    }
  }

  violins(): ViolinId[] {
    return [...this.#notes.keys()]
  }

  of(violin: ViolinId): ReadonlyMap<string, Note> {
    return this.#notes.get(violin) ?? new Map()
  }

  /** Replaces the note of a machine; null removes it. */
  set(violin: ViolinId, entity: string, note: Note | null): void {
    const notes = this.#notes.get(violin) ?? new Map<string, Note>()
    if (isDeepEqual(notes.get(entity) ?? null, note)) return
    if (note === null) notes.delete(entity)
    else this.#notes.set(violin, notes.set(entity, note))
    this.#save(violin)
  }

  /** Removes the unwanted notes, and the files that have no valid ones. */
  prune(isWanted: (violin: ViolinId, entity: string) => boolean): void {
    for (const [violin, notes] of this.#notes) {
      if (notes.size === 0) this.#save(violin)
      for (const entity of notes.keys()) if (!isWanted(violin, entity)) this.set(violin, entity, null)
    }
  }

  /** Resolves when all notes are stored. Never rejects. */
  saved(): Promise<void> {
    return this.#writes.settled()
  }

  /** As {@link saved}, and stores no later changes. */
  close(): Promise<void> {
    this.#closing.abort()
    return this.saved()
  }

  /** Changes during one write or its pause share the next write. */
  #save(violin: ViolinId): void {
    if (this.of(violin).size === 0) this.#notes.delete(violin)
    if (this.#closing.signal.aborted || this.#unsaved.has(violin)) return
    this.#unsaved.add(violin)
    void this.#writes.run(() => this.#write(violin))
  }

  async #write(violin: ViolinId): Promise<void> {
    const { folder, pausePerMachineMs = 0, onFailure } = this.#options
    const pauseMs = this.#pausesUntil - performance.now()
    if (pauseMs > 0) await sleep(pauseMs, null, { signal: this.#closing.signal }).catch(() => undefined)
    this.#unsaved.delete(violin)
    const notes = [...this.of(violin)]
    this.#pausesUntil = performance.now() + pausePerMachineMs * notes.length
    try {
      if (notes.length === 0) return await rm(join(folder, violin), { force: true })
      await makeFolder(folder, 0o700)
      await replaceFile(join(folder, violin), encodeJson(notes), 0o600)
    } catch (error: unknown) {
      onFailure({ violin, reason: errorData(error).message })
    }
  }
}

/** Returns the VIOLINs that have an entry in a folder, which may not exist. */
export function storedViolins(folder: string): ViolinId[] {
  return (
    ignoring(['ENOENT'], () => readdirSync(folder).filter((name) => hex256.test(name)) as ViolinId[]) ?? []
  )
}
