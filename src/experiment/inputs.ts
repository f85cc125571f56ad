/** Collects the files with which the results of an experiment can repeat it. */
import { realpathSync, statSync } from 'node:fs'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { isBelow, isPrivate } from '#client/base/user-file.ts'
import { isEnvFile } from '#core/files/env-files.ts'
import type { LocalFile } from '#topology/local-files.ts'
import { isResults } from './results-folder.ts'

export class Inputs {
  readonly isScenarioPrivate: boolean
  /** The mode for the folder of the copies. */
  readonly folderMode: number
  readonly #folder: string
  readonly #realFolder: string
  readonly #files = new Map<string, LocalFile>()
  readonly #omitted = new Set<string>()
  /** For each folder of the project, the results that it belongs to; null: none. */
  readonly #results = new Map<string, string | null>([['.', null]])

  constructor(scenario: string, data: Uint8Array) {
    this.#folder = resolve(dirname(scenario))
    this.#realFolder = realpathSync.native(dirname(scenario))
    const real = realpathSync.native(scenario)
    this.isScenarioPrivate = isPrivate(real, this.#realFolder)
    this.folderMode = (statSync(this.#realFolder).mode & 0o001) === 0 ? 0o700 : 0o777
    this.#copy(basename(scenario), real, data)
  }

  /** The copies by their relative paths. None is more readable than its original. */
  get files(): [string, LocalFile][] {
    return [...this.#files].filter(([path]) => !this.#omitted.has(path))
  }

  /** The env files, the earlier results and the files outside the folder, by their relative paths. */
  get omitted(): string[] {
    return [...this.#omitted].toSorted()
  }

  /** Adds a file that the experiment reads. */
  add(path: string, data: Uint8Array): void {
    const local = relative(this.#folder, resolve(path))
    // Many machines can use the same file.
    if (this.#files.has(local)) return
    const real = realpathSync.native(path)
    const isInside = isBelow(resolve(path), this.#folder) && isBelow(real, this.#realFolder)
    if (!isInside || isEnvFile(basename(local)) || isEnvFile(basename(real))) return this.omit(path)
    const results = this.#resultsOf(dirname(local))
    if (results === null) this.#copy(local, real, data)
    else this.#omitted.add(results)
  }

  omit(path: string): void {
    this.#omitted.add(relative(this.#folder, resolve(path)))
  }

  #copy(local: string, real: string, data: Uint8Array): void {
    // The copy can have another group than its original.
    const mask = isPrivate(real, this.#realFolder) ? 0o700 : 0o777
    this.#files.set(local, { data, mode: (statSync(real).mode & mask) | 0o600 })
  }

  #resultsOf(folder: string): string | null {
    if (!this.#results.has(folder)) {
      const outer = this.#resultsOf(dirname(folder))
      this.#results.set(folder, outer ?? (isResults(join(this.#folder, folder)) ? folder : null))
    }
    return this.#results.get(folder) ?? null
  }
}
