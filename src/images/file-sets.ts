/**
 * The file sets of a host (core/spec/stored-files.ts), which are images of its store that only the daemon can read:
 *
 *     FOLDER/HASH/root/.topology/CONTENT    a content, named by its SHA-256
 *     FOLDER/HASH/root/.topology/index      in the first file set of a topology
 *     FOLDER/.uploads/CONTENT               a content of a topology that is being planned or applied
 */
import { createHash } from 'node:crypto'
import { constants, existsSync, lstatSync, readFileSync, statSync } from 'node:fs'
import { link, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { nullOn, ViolinError } from '#core/base/errors.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { StoredContent } from '#core/spec/spec.ts'
import { contentsOf, decodeFileIndex, type FileIndex, maxIndexBytes } from '#core/files/file-index.ts'
import { smallFileBytes } from '#core/spec/stored-files.ts'
import { hashOfFile, namesIn } from '#process/files/read.ts'
import { fileSetFolder, type ImageStore } from './store.ts'

const indexName = 'index'

export class FileSets {
  readonly #store: ImageStore
  readonly #uploads: string
  /** File sets that were made here, by the hash of their list of contents. Making one reads all contents. */
  readonly #sealed = new Map<string, ImageHash>()
  readonly #byIndex = new Map<string, ImageHash[]>()

  constructor(store: ImageStore) {
    this.#store = store
    this.#uploads = join(store.folder, '.uploads')
  }

  /** Returns the contents that must be uploaded. Keeps the others among the uploads, even if their file set is removed. */
  async missing(hashes: readonly string[]): Promise<string[]> {
    await this.#makeUploads()
    const sets = await this.#store.fileSets()
    const own = sets.filter((set) => [...this.#sealed.values()].includes(set))
    const isOwn = (hash: string): boolean => this.find(own, hash) !== null
    const missing: string[] = []
    for (const hash of hashes) {
      const upload = join(this.#uploads, hash)
      const stored = existsSync(upload) ? null : this.find([...own, ...sets], hash)
      // Another owner may have named a file of its file set by the hash of other content.
      if (stored !== null && (isOwn(hash) || (await hashOfFile(stored).catch(nullOn('ENOENT'))) === hash))
        await link(stored, upload).catch(() => undefined)
      if (!existsSync(upload)) missing.push(hash)
    }
    return missing
  }

  /** Writes a part of a content, and checks the content after its last part. Throws ViolinError `refused`. */
  async put({ hash, bytes }: StoredContent, at: number, data: Uint8Array): Promise<void> {
    const upload = join(this.#uploads, hash)
    const partial = `${upload}.part`
    if (existsSync(upload) || this.#isSealed(hash)) return
    await this.#makeUploads()
    {
      await using file = await open(partial, constants.O_WRONLY | constants.O_CREAT, 0o600)
      for (let done = 0; done < data.length;)
        done += (await file.write(data, done, data.length - done, at + done)).bytesWritten
    }
    if (at + data.length < bytes) return
    if ((await hashOfFile(partial)) === hash) return rename(partial, upload)
    await rm(partial, { force: true })
    throw new ViolinError('refused', 'a file of the topology arrived incomplete', 'try again')
  }

  /** A simultaneous request with the same files may have used up the earlier parts of a content. */
  #isSealed(hash: string): boolean {
    return this.#setsOfIndex(hash) !== null || this.find([...this.#sealed.values()], hash) !== null
  }

  #setsOfIndex(indexHash: string): ImageHash[] | null {
    const sets = this.#byIndex.get(indexHash)
    return sets?.every((set) => this.#store.has(set)) === true ? sets : null
  }

  /** Returns the size of the uploads that are in no file set, bytes. */
  async uploadedBytes(): Promise<number> {
    let bytes = 0
    for (const name of await namesIn(this.#uploads)) {
      const stats = await stat(join(this.#uploads, name)).catch(nullOn('ENOENT'))
      if (stats?.nlink === 1) bytes += stats.size
    }
    return bytes
  }

  removeUploads(): Promise<void> {
    return rm(this.#uploads, { recursive: true, force: true })
  }

  /** Makes the file sets of an uploaded index. The same index always gives the same file sets. Throws ViolinError. */
  async seal(indexHash: string): Promise<ImageHash[]> {
    const upload = join(this.#uploads, indexHash)
    // A simultaneous request with the same files may have used up the uploads.
    const known = this.#setsOfIndex(indexHash)
    if (!existsSync(upload) && known !== null) return known
    if (!existsSync(upload)) throw missingContent()
    const contents = [...contentsOf(readIndex(upload))]
    if ((await this.missing(contents.map(([hash]) => hash))).length > 0) throw missingContent()
    const named = (isSmall: boolean): [string, string][] =>
      contents.flatMap(([hash, bytes]) => (bytes <= smallFileBytes === isSmall ? [[hash, hash]] : []))
    const sets = [await this.#sealOne([[indexName, indexHash], ...named(true)])]
    if (named(false).length > 0) sets.push(await this.#sealOne(named(false)))
    this.#byIndex.set(indexHash, sets)
    for (const [hash] of [...contents, [indexHash]] as const)
      await rm(join(this.#uploads, hash), { force: true })
    return sets
  }

  async #sealOne(files: readonly (readonly [name: string, hash: string])[]): Promise<ImageHash> {
    const key = createHash('sha256').update(files.map(String).toSorted().join()).digest('hex')
    const known = this.#sealed.get(key)
    if (known !== undefined && this.#store.has(known)) return known
    const staging = await this.#store.staging()
    try {
      const folder = join(staging, 'root', fileSetFolder)
      await mkdir(folder, { recursive: true })
      for (const [name, hash] of files) await link(join(this.#uploads, hash), join(folder, name))
      const set = await this.#store.seal(staging)
      this.#sealed.set(key, set)
      return set
    } finally {
      await rm(staging, { recursive: true, force: true })
    }
  }

  /** Returns the path of a content; null: these file sets do not have it. */
  find(sets: readonly ImageHash[], name: string): string | null {
    const paths = sets.map((set) => join(this.#store.rootOf(set), fileSetFolder, name))
    return paths.find((path) => isPlainFile(path)) ?? null
  }

  /** Reads the index, and checks that the file sets have all its contents. Throws if they do not. */
  index(sets: readonly ImageHash[]): FileIndex {
    const path = sets.every((set) => this.#store.isFileSet(set)) ? this.find(sets, indexName) : null
    if (path === null) throw new Error('they have no index')
    const index = readIndex(path)
    for (const [hash, bytes] of contentsOf(index)) {
      const content = this.find(sets, hash)
      if (content === null || statSync(content).size !== bytes) throw new Error('a file is missing')
    }
    return index
  }

  /** Returns whether each content of a file set has the hash that names it. Reads all of them. */
  async isIntact(set: ImageHash): Promise<boolean> {
    const folder = join(this.#store.rootOf(set), fileSetFolder)
    for (const name of await readdir(folder)) {
      const path = join(folder, name)
      if (name !== indexName && !(isPlainFile(path) && (await hashOfFile(path)) === name)) return false
    }
    return true
  }

  /** Reads a content of an index. Throws if it is damaged. */
  read(sets: readonly ImageHash[], { hash, bytes }: StoredContent): Uint8Array {
    const path = this.find(sets, hash)
    const data = path !== null && statSync(path).size === bytes ? readFileSync(path) : null
    if (data === null || createHash('sha256').update(data).digest('hex') !== hash)
      throw new Error('a file is damaged')
    // A Buffer would be compared and encoded in another way than the bytes of a record.
    return new Uint8Array(data)
  }

  async #makeUploads(): Promise<void> {
    await mkdir(this.#store.folder, { recursive: true, mode: 0o755 })
    await mkdir(this.#uploads, { recursive: true, mode: 0o700 })
  }
}

/** The file set of another owner may have links to files of this host. */
function isPlainFile(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isFile() === true
}

function readIndex(path: string): FileIndex {
  if (statSync(path).size > maxIndexBytes) throw new Error('the index is too large')
  return decodeFileIndex(new Uint8Array(readFileSync(path)))
}

function missingContent(): ViolinError {
  return new ViolinError('refused', 'this host lacks files of the topology', 'run `violin up` with its file')
}
