/** Records the files that a topology, lab, scenario or Compose file reads, and asks before any leaves its project. */
import { realpathSync } from 'node:fs'
import { dirname } from 'node:path'
import { isBelow, isPrivate } from '../base/user-file.ts'

/** Throws unless the user permits that the VIOLIN, experiment or class `name` uses these real paths. */
export type ConfirmOutside = (name: string, paths: readonly string[]) => Promise<void>

export class UsedFiles {
  /** The real path of the project. */
  readonly folder: string
  readonly #paths = new Set<string>()
  readonly #outside = new Set<string>()
  #permittedCount = 0

  constructor(folder: string) {
    this.folder = realpathSync.native(folder)
  }

  /** The real paths outside the folder. A listed folder stands for all that it contains. */
  get outside(): string[] {
    return [...this.#outside]
  }

  /** The real paths of all files and folders. */
  get paths(): string[] {
    return [...this.#paths]
  }

  /** Whether other users cannot read one of the files. */
  get hasPrivate(): boolean {
    return [...this.#paths].some((path) => isPrivate(path, this.folder))
  }

  /** Records a path. Only the native function follows a link before a `..`, as the kernel does. */
  add(path: string): void {
    this.addReal(realpathSync.native(path))
  }

  /** Records the file that the user has named, which needs no permission. */
  addMain(path: string): void {
    this.#paths.add(realpathSync.native(path))
  }

  addReal(real: string): void {
    this.#paths.add(real)
    if (!isBelow(real, this.folder) && !this.#isListed(real)) this.#outside.add(real)
  }

  /** Asks for the outside paths, unless an earlier call has covered them all. Throws what `confirm` throws. */
  async permit(name: string, confirm: ConfirmOutside | undefined): Promise<void> {
    const { outside } = this
    if (outside.length > this.#permittedCount) await confirm?.(name, outside)
    this.#permittedCount = outside.length
  }

  #isListed(path: string): boolean {
    return this.#outside.has(path) || (path !== '/' && this.#isListed(dirname(path)))
  }
}
