/** Remembers the versions of files by their stamps, so that a pass reads only the files that changed. */
import * as z from 'zod'
import { parseJson } from '#core/base/json.ts'
import type { Entries, Entry } from './entries.ts'

/** Some file systems count only whole seconds, so a second write within this time can leave a stamp unchanged. */
const settleMs = 1_100
/** So can a write through a mapping, until the kernel has stored the page. A version that was read after this time is *final*. */
const finalMs = 60_000
/** The cache is written again when it lacks this part of the final versions. */
const maxUnsavedPart = 0.05

interface Known {
  readonly stamp: string
  readonly version: string
  /** When the stamp was first seen, and before the file was last read, by `performance.now`. */
  readonly sinceMs: number
  readonly readMs: number
  readonly isFinal: boolean
}

/** Stores the final versions for the next process. Neither method throws. */
export interface VersionCache {
  read(): string
  write(text: string): void
}

const storedVersions = z.array(z.tuple([z.string(), z.string(), z.string()]))

export class KnownVersions {
  readonly #files = new Map<string, Known>()
  readonly #cache: VersionCache | undefined
  #unsaved = 0

  constructor(cache?: VersionCache) {
    this.#cache = cache
    const { data = [] } = storedVersions.safeParse(parseJson(cache?.read() ?? ''))
    for (const [path, stamp, version] of data)
      this.#files.set(path, { stamp, version, sinceMs: 0, readMs: 0, isFinal: true })
  }

  get(path: string, stamp: string): string | undefined {
    const known = this.#files.get(path)
    if (known?.stamp !== stamp) return undefined
    const isSettled = known.readMs - known.sinceMs > settleMs && performance.now() - known.sinceMs <= finalMs
    return known.isFinal || isSettled ? known.version : undefined
  }

  /** `readMs`: a time of `performance.now` before the file was read. */
  set(
    path: string,
    { stamp, modified }: Pick<Entry, 'stamp' | 'modified'>,
    version: string,
    readMs: number
  ): void {
    const known = this.#files.get(path)
    const sinceMs = known?.stamp === stamp ? known.sinceMs : performance.now()
    // Every write sets the time of modification. The other clock may be a little behind.
    const isFinal = readMs - sinceMs > finalMs || Date.now() - modified * 1_000 > 2 * finalMs
    this.#files.set(path, { stamp, version, sinceMs, readMs, isFinal })
    if (isFinal) this.#unsaved++
  }

  /** Notes a file that this process has written with a past time, which any further write changes. */
  setFinal(path: string, stamp: string, version: string): void {
    this.#files.set(path, { stamp, version, sinceMs: 0, readMs: 0, isFinal: true })
    this.#unsaved++
  }

  forget(paths: Iterable<string>): void {
    for (const path of paths) this.#files.delete(path)
  }

  keepOnly(entries: Entries): void {
    for (const path of this.#files.keys()) if (!entries.has(path)) this.#files.delete(path)
  }

  save(): void {
    if (this.#cache === undefined || this.#unsaved <= this.#files.size * maxUnsavedPart) return
    const final = [...this.#files].filter(([, { isFinal }]) => isFinal)
    this.#cache.write(JSON.stringify(final.map(([path, { stamp, version }]) => [path, stamp, version])))
    this.#unsaved = 0
  }
}
