/**
 * Stores events as JSON lines in the file `current` of a folder. A full file replaces `previous`. Lines
 * are written at once, so that they survive a kill of the daemon. They are synced in the background, so no caller waits for the disk.
 */
import { appendFileSync, mkdirSync, renameSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import type { EventRow } from '#api/results.ts'
import { syncPath } from '#process/durable.ts'
import { readOrEmpty } from '#process/files/read.ts'
import { parseJsonBytes } from '../local/wire.ts'

/** Pause after a sync. All events of that time share the next sync, so a burst does not occupy the disk. */
const syncPauseMs = 1_000

export interface StoredEvent {
  readonly row: EventRow
  /** Id of the VIOLIN; null: an event of the host itself. */
  readonly id: string | null
  /** Ids of the VIOLINs that an event of the host itself affects. */
  readonly affected?: readonly string[]
}

/** Kinds are not checked, because another release may have written the file. */
const storedEvent = z.object({
  row: z.object({ at: z.iso.datetime(), kind: z.string(), violin: z.string().nullable(), text: z.string() }),
  id: z.string().nullable(),
  affected: z.array(z.string()).exactOptional()
})

export class EventFile {
  readonly #folder: string
  readonly #maxLines: number
  #lineCount = 0
  /** Lines that wait for {@link open}, or for space on the disk. */
  readonly #unwritten: string[] = []
  /** Whether the file may end inside a line, after a power cut or a failed write. */
  #isTorn = false
  #isOpen = false
  #needsSync = false
  #isSyncing = false

  /** Only the daemon that has locked the store may use the file. */
  constructor(folder: string, maxLines: number) {
    this.#folder = folder
    this.#maxLines = maxLines
  }

  /** Returns the stored events, oldest first, and skips damaged ones. Must be called before {@link append}. */
  load(): StoredEvent[] {
    const previous = this.#readLines('previous')
    const current = this.#readLines('current')
    this.#lineCount = current.filter((line) => line !== '').length
    this.#isTorn = current.at(-1) !== ''
    return [...previous, ...current].flatMap(
      (line) => storedEvent.safeParse(parseJsonBytes(Buffer.from(line))).data ?? []
    )
  }

  /** Never throws: an event that cannot be written now is written with a later one. */
  append(event: StoredEvent): void {
    if (this.#unwritten.push(JSON.stringify(event)) > this.#maxLines) this.#unwritten.shift()
    if (this.#isOpen) this.#flush()
  }

  /** Starts to write, first the events that were appended so far. */
  open(): void {
    this.#isOpen = true
    this.#flush()
  }

  async close(): Promise<void> {
    this.#isOpen = false
    if (this.#isSyncing) await this.#sync()
  }

  #flush(): void {
    if (this.#unwritten.length === 0) return
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 })
      for (; this.#unwritten.length > 0; this.#unwritten.shift()) this.#write(this.#unwritten[0] as string)
    } catch {
      this.#isTorn = true
    }
    this.#needsSync = true
    if (!this.#isSyncing) void this.#keepSynced()
  }

  async #keepSynced(): Promise<void> {
    this.#isSyncing = true
    while (this.#needsSync) {
      await this.#sync()
      await sleep(syncPauseMs, undefined, { ref: false })
    }
    this.#isSyncing = false
  }

  /** Never rejects: a file may not exist yet, and a failing disk must not end the daemon. */
  async #sync(): Promise<void> {
    this.#needsSync = false
    const files = ['previous', 'current'].map((name) => join(this.#folder, name))
    for (const path of [...files, this.#folder, dirname(this.#folder)])
      await syncPath(path).catch(() => undefined)
  }

  #write(line: string): void {
    const path = join(this.#folder, 'current')
    if (this.#lineCount >= this.#maxLines) {
      this.#lineCount = 0
      renameSync(path, join(this.#folder, 'previous'))
    }
    appendFileSync(path, `${this.#isTorn ? '\n' : ''}${line}\n`, { mode: 0o600 })
    this.#isTorn = false
    this.#lineCount++
  }

  #readLines(name: string): string[] {
    return readOrEmpty(join(this.#folder, name)).split('\n')
  }
}
