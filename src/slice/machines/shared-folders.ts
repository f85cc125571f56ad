/**
 * The folders that machines of this slice share (`shared:`). Each begins as a copy of the topology's folder, and stays until
 * that changes or the slice ends. The slice writes to one only before any machine has it, so it follows no link of a guest.
 */
import { createHash } from 'node:crypto'
import { chmod, copyFile, mkdir, mkdtemp } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { reservedDiskMiB } from '#core/run/kept-files.ts'
import { sizeOfFile, parentFolders } from '#core/spec/stored-files.ts'
import type { SharedFolder } from '#core/spec/spec.ts'
import { freeBytes, runInFolder } from '#process/folder-jail.ts'
import { measureAtStart, watchUsage } from '../kept-usage.ts'

export interface OpenFolder {
  readonly path: string
  /** Resolves with the reason when its machines must stop, because it is too large; with null when it is replaced. */
  readonly problem: Promise<string | null>
}

interface Copy {
  readonly digest: string
  readonly opened: Promise<OpenFolder>
}

export class SharedFolders {
  readonly #folder: string
  readonly #log: Log
  readonly #copies = new Map<string, Copy>()

  constructor(folder: string, log: Log) {
    this.#folder = folder
    this.#log = log
  }

  /** Returns the copy of a folder, and makes it from `contents` if necessary. Throws if the disk is full. */
  open(shared: SharedFolder, contents: string, limitMiB: number): Promise<OpenFolder> {
    const key = shared.source === '' ? `\0${shared.path}` : shared.source
    const digest = createHash('sha256').update(JSON.stringify(shared.files)).digest('hex')
    const known = this.#copies.get(key)
    if (known?.digest === digest) return known.opened
    const isCurrent = (): boolean => this.#copies.get(key) === copy
    const copy: Copy = { digest, opened: this.#create(shared, contents, limitMiB, isCurrent) }
    this.#copies.set(key, copy)
    void copy.opened
      .then(({ problem }) => problem)
      .catch(() => null)
      .then(() => isCurrent() && this.#copies.delete(key))
    return copy.opened
  }

  async #create(
    { path: inside, files }: SharedFolder,
    contents: string,
    limitMiB: number,
    isCurrent: () => boolean
  ): Promise<OpenFolder> {
    await mkdir(this.#folder, { recursive: true, mode: 0o700 })
    const neededMiB = Math.ceil(files.reduce((sum, file) => sum + sizeOfFile(file), 0) / 2 ** 20)
    const freeMiB = (await freeBytes(this.#folder)) / 2 ** 20
    if (neededMiB > Math.min(limitMiB, freeMiB - reservedDiskMiB))
      throw new Error(describeProblem(inside, limitMiB))
    const path = await mkdtemp(join(this.#folder, 'folder-'))
    try {
      for (const { path: below, mode, stored } of files) {
        await mkdir(dirname(join(path, below)), { recursive: true })
        await copyFile(join(contents, stored?.hash ?? ''), join(path, below))
        await chmod(join(path, below), mode)
      }
      for (const folder of new Set(files.flatMap((file) => parentFolders(file.path.slice(1)))))
        await chmod(join(path, folder), 0o755)
      await chmod(path, 0o777)
      const usage = await measureAtStart(this.#folder, basename(path), Infinity)
      const watched = watchUsage({ ...usage, limitMiB }, isCurrent, this.#log)
      void watched.then(() => this.#remove(path))
      return {
        path,
        problem: watched.then((problem) => problem && `${describeProblem(inside, limitMiB)}; it was reset`)
      }
    } catch (error: unknown) {
      await this.#remove(path)
      throw error
    }
  }

  async #remove(path: string): Promise<void> {
    // A machine can still run. The removal of these files must not reach the folder of its lab (cli/lab-folder).
    await chmod(path, 0).catch(() => undefined)
    await runInFolder(this.#folder, ['rm', '-rf', basename(path)]).catch((error: unknown) =>
      this.#log.warn('shared folder not removed', { error: errorData(error).message })
    )
  }
}

function describeProblem(path: string, limitMiB: number): string {
  return `the shared folder ${path} exceeds ${limitMiB} MiB (keptMiB in settings.json), or the free space of its host`
}
