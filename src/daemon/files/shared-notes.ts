/**
 * Stores which shared folders each machine had last, and on which host, so that its next start can report the files that it
 * lacks. Unlike the runs in file-losses.ts, these notes outlive `violin stop`, as the folders do.
 */
import { readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import * as z from 'zod'
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'
import { storedViolins } from './file-losses.ts'
import { hostIdText } from './kept-store.ts'

/** The run of a machine with the highest claim. */
export interface SharedNote {
  readonly host: HostId
  readonly claim: number
  /** The copies of its last run on this host. `isLost`: the copy was deleted with files that machines had written. */
  readonly copies: readonly { readonly name: string; readonly path: string; readonly isLost: boolean }[]
}

const copy = z.object({ name: z.string(), path: z.string(), isLost: z.boolean() })
const storedNotes = z.array(
  z.tuple([z.string(), z.object({ host: hostIdText, claim: z.number(), copies: z.array(copy) })])
)

export class SharedNotes {
  readonly #folder: string
  readonly #log: Log
  readonly #notes = new Map<ViolinId, Map<string, SharedNote>>()
  readonly #unsaved = new Set<ViolinId>()
  #saving: Promise<void> = Promise.resolve()
  #isClosed = false

  /** `folder` has one file for each VIOLIN. */
  constructor(folder: string, log: Log) {
    this.#folder = folder
    this.#log = log
    for (const violin of storedViolins(folder))
      this.#notes.set(
        violin,
        new Map(storedNotes.safeParse(parseJsonBytes(readFileSync(join(folder, violin)))).data)
      )
  }

  violins(): ViolinId[] {
    return [...this.#notes.keys()]
  }

  of(violin: ViolinId): ReadonlyMap<string, SharedNote> {
    return this.#notes.get(violin) ?? new Map()
  }

  /** Replaces the note of a machine; null removes it. Changes during one write share the next. */
  set(violin: ViolinId, entity: string, note: SharedNote | null): void {
    const notes = this.#notes.get(violin) ?? new Map<string, SharedNote>()
    if (isDeepEqual(notes.get(entity) ?? null, note)) return
    if (note !== null) this.#notes.set(violin, notes.set(entity, note))
    else if (notes.delete(entity) && notes.size === 0) this.#notes.delete(violin)
    if (this.#isClosed || this.#unsaved.has(violin)) return
    this.#unsaved.add(violin)
    this.#saving = this.#saving.then(() => this.#write(violin))
  }

  /** Resolves when all notes are stored. Never rejects. */
  saved(): Promise<void> {
    return this.#saving
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.#saving
  }

  async #write(violin: ViolinId): Promise<void> {
    this.#unsaved.delete(violin)
    const [notes, path] = [[...this.of(violin)], join(this.#folder, violin)]
    try {
      if (notes.length === 0) return await rm(path, { force: true })
      await makeFolder(this.#folder, 0o700)
      await replaceFile(path, encodeJson(notes), 0o600)
    } catch (error: unknown) {
      this.#log.warn('users of shared folders not stored', { violin, reason: errorData(error).message })
    }
  }
}
