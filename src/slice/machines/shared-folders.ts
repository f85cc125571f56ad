/**
 * The folders that machines of this slice share (`shared:`). Each begins as a copy of the topology's folder, and stays until the
 * daemon deletes it (daemon/files/shared-files.ts). The slice writes to one only before any machine has it, so it follows no
 * link of a guest.
 */
import { existsSync } from 'node:fs'
import { chmod, copyFile, mkdir, rm, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { defaultDiskRule, type DiskRule, reservedDiskMiB } from '#core/files/kept-files.ts'
import { sizeOfFolder } from '#core/files/needed-space.ts'
import { parentFolders } from '#core/spec/stored-files.ts'
import { renewalMark, type SharedFolder } from '#core/spec/spec.ts'
import { placeFolder } from '#process/durable.ts'
import { freeBytes, runInFolder } from '#process/folder-jail.ts'
import { measureAtStart, watchUsage, type WhilePaused } from '../kept-usage.ts'
import { sharedName, unwrittenFraction } from '../shared-name.ts'
import { unpackFolder } from './unpack-folder.ts'

export interface OpenFolder {
  readonly path: string
  /** Resolves with the reason when its machines must stop, because it is too large or cannot be measured; with null when it is deleted. */
  readonly problem: Promise<string | null>
}

export class SharedFolders {
  diskRule: DiskRule = defaultDiskRule
  readonly #folder: string
  readonly #copies = new Map<string, Promise<OpenFolder>>()

  constructor(folder: string) {
    this.#folder = folder
  }

  /** Returns the copy of a folder, and makes it from `contents` if necessary. Throws if it is too large. */
  async open(
    shared: SharedFolder,
    contents: string,
    limitMiB: number,
    whilePaused: WhilePaused
  ): Promise<OpenFolder> {
    const name = sharedName(shared)
    const known = this.#copies.get(name)
    if (known !== undefined) {
      // The attempt of another machine fails if the daemon withdraws that machine's contents.
      const opened = await known.catch(() => null)
      if (opened !== null && existsSync(opened.path)) return opened
      if (this.#copies.get(name) === known) this.#copies.delete(name)
      return this.open(shared, contents, limitMiB, whilePaused)
    }
    const isCurrent = (): boolean => this.#copies.get(name) === copy
    const copy = this.#watch(shared, contents, limitMiB, whilePaused, isCurrent)
    this.#copies.set(name, copy)
    void copy
      .then(({ problem }) => problem)
      .catch(() => null)
      .then(() => isCurrent() && this.#copies.delete(name))
    return copy
  }

  async #watch(
    shared: SharedFolder,
    contents: string,
    limitMiB: number,
    whilePaused: WhilePaused,
    isCurrent: () => boolean
  ): Promise<OpenFolder> {
    const name = sharedName(shared)
    const path = join(this.#folder, name)
    const tooLarge = describeProblem(shared.path, limitMiB)
    if (!existsSync(path)) await createCopy(path, shared, contents, limitMiB)
    const usage = await measureAtStart(this.#folder, name, limitMiB).catch((error: unknown) => {
      if (!(error instanceof ViolinError) || error.code !== 'too-large') throw error
      throw new Error(`${tooLarge}; raise keptMiB, or remove the folder from the topology`)
    })
    const remedy = 'use violin restart, and delete files in it'
    return {
      path,
      problem: watchUsage(
        { ...usage, diskRule: () => this.diskRule },
        () => isCurrent() && existsSync(path),
        whilePaused,
        `${tooLarge}; ${remedy}`
      )
    }
  }
}

/** Creates a whole copy or none, even at a power cut. */
async function createCopy(
  path: string,
  shared: SharedFolder,
  contents: string,
  limitMiB: number
): Promise<void> {
  const { path: inside, source, files, archive } = shared
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  const { contentMiB, diskMiB } = sizeOfFolder(shared)
  if (contentMiB > limitMiB || diskMiB + reservedDiskMiB > (await freeBytes(dirname(path))) / 2 ** 20)
    throw new Error(describeProblem(inside, limitMiB))
  const staging = `${path}.new`
  // Only a copy that counts as written goes to the trash.
  const past = Math.floor(Date.now() / 1_000) - 1 + (source.includes(renewalMark) ? 0 : unwrittenFraction)
  const finish = async (below: string, mode: number): Promise<void> => {
    await chmod(join(staging, below), mode)
    await utimes(join(staging, below), past, past)
  }
  try {
    await mkdir(staging)
    for (const { path: below, mode, stored } of files) {
      await mkdir(dirname(join(staging, below)), { recursive: true })
      await copyFile(join(contents, stored?.hash ?? ''), join(staging, below))
      await finish(below, mode)
    }
    for (const folder of new Set(files.flatMap((file) => parentFolders(file.path.slice(1)))))
      await finish(folder, 0o755)
    if (archive !== undefined) {
      await unpackFolder(join(contents, archive.stored?.hash ?? ''), archive.entries, staging).catch(
        (error: unknown) => {
          throw new Error(`the archive of the shared folder ${inside} cannot be unpacked: ${reasonOf(error)}`)
        }
      )
      await utimes(staging, past, past)
      await runInFolder(staging, ['find', '.', '-exec', '/busybox', 'touch', '-h', '-r', '.', '{}', '+'])
    }
    await finish('', 0o777)
    await placeFolder(staging, path)
  } finally {
    await rm(staging, { recursive: true, force: true })
  }
}

function describeProblem(path: string, limitMiB: number): string {
  return `the shared folder ${path} exceeds ${limitMiB} MiB (keptMiB in settings.json), or the free space of its host`
}
