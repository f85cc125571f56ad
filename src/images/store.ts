/**
 * The images of a host, stored once each:
 *
 *     FOLDER/tiny/current/…    the image `tiny`, with the kernel and busybox (tiny.ts)
 *     FOLDER/names/NAME        the hash of the image with this name
 *     FOLDER/HASH/…            an image, read-only for slices and machines (layers/stored.ts)
 *     FOLDER/.new-…            an image during its build
 *     FOLDER/.pull-HASH/…      an image during a pull (partial.ts)
 */
import { createHash } from 'node:crypto'
import { existsSync, lstatSync } from 'node:fs'
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { nullOn, ViolinError } from '#core/base/errors.ts'
import {
  decodeManifest,
  type DiskFormat,
  diskFormatIn,
  type ImageHash,
  imageHashOf,
  type ImageManifest,
  isImageHash,
  isImageHashStart,
  layeredFormat,
  type LayerRef
} from '#core/spec/image.ts'
import { isName } from '#core/base/name.ts'
import { makeFolder, placeFolder, removeFile, renameDurably, replaceFile } from '#process/durable.ts'
import { removeDefaultAcl } from '#process/files/default-acl.ts'
import type { ImageNeeds } from '#core/layout/placement/image-needs.ts'
import { namesIn } from '#process/files/read.ts'
import { imageArchitecture } from './architecture.ts'
import { storedBytesOf } from './disk/holes.ts'
import { hasLayers } from './layers/stored.ts'
import { shareFiles } from './share.ts'
import { sealTree } from './tree.ts'

const hash = { sha256: (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest() }

/** The only entry of the root of a file set (file-sets.ts). */
export const fileSetFolder = '.topology'

export interface StoredImage {
  readonly hash: ImageHash
  /** Its names on this host. */
  readonly names: readonly string[]
  /** Size of its files, without the holes of a disk. */
  readonly bytes: number
  readonly files: number
  /** Absent: it is a tree of files. */
  readonly disk?: DiskFormat
}

/** An image found by its name or the start of its hash. */
export interface ImageMatch {
  readonly hash: ImageHash
  /** Null: it was found by its hash. */
  readonly name: string | null
}

export class ImageStore {
  readonly folder: string
  /** Sizes of images, which never change. Reading a manifest with 100,000 files takes 0.2 s. */
  readonly #sizes = new Map<ImageHash, Omit<StoredImage, 'hash' | 'names'>>()
  readonly #needs = new Map<ImageHash, ImageNeeds>()

  constructor(folder: string) {
    this.folder = folder
  }

  /** Returns the folder of an image, which need not exist. */
  folderOf(image: ImageHash): string {
    return join(this.folder, image)
  }

  /** Returns the folder with the files of an image without layers, which need not exist. */
  rootOf(image: ImageHash): string {
    return join(this.folder, image, 'root')
  }

  has(image: ImageHash): boolean {
    return existsSync(join(this.folder, image, 'manifest'))
  }

  isFileSet(image: ImageHash): boolean {
    return hasFileSet(join(this.folder, image))
  }

  async fileSets(): Promise<ImageHash[]> {
    return (await this.hashes()).filter((image) => this.isFileSet(image))
  }

  /** Returns the image with a name; null if there is none. */
  async find(name: string): Promise<ImageHash | null> {
    if (!isName(name)) return null
    const text = await readFile(this.#nameFile(name), 'utf8').catch(nullOn('ENOENT'))
    const image = text?.trim() ?? ''
    return isImageHash(image) && this.has(image) ? image : null
  }

  /** Returns the image with this name. If there is none, returns all images whose hash starts with the word. */
  async match(word: string): Promise<ImageMatch[]> {
    const named = await this.find(word)
    if (named !== null) return [{ hash: named, name: word }]
    if (!isImageHashStart(word)) return []
    const matches = (await this.hashes()).filter((image) => image.startsWith(word) && this.has(image))
    return matches.map((hash) => ({ hash, name: null }))
  }

  /**
   * Returns the encoded and the decoded manifest, verified by its hash; null if the store has no such image. Throws
   * `store-damaged`.
   */
  async manifest(
    image: ImageHash
  ): Promise<{ readonly bytes: Uint8Array; readonly manifest: ImageManifest } | null> {
    const bytes = await readFile(join(this.folder, image, 'manifest')).catch(nullOn('ENOENT'))
    if (bytes === null) return null
    if (imageHashOf(bytes, hash) !== image)
      throw new ViolinError(
        'store-damaged',
        `the manifest of the image ${image.slice(0, 12)} is damaged`,
        `remove it, and pull it again: violin image remove ${image.slice(0, 12)}`
      )
    return { bytes, manifest: decodeManifest(bytes) }
  }

  async list(): Promise<StoredImage[]> {
    const names = await this.#names()
    const rows = await Promise.all(
      (await this.hashes()).map(async (image): Promise<StoredImage[]> => {
        const size = await this.#sizeOf(image).catch(() => null)
        if (size === null) return []
        const ownNames = names.filter(([, named]) => named === image).map(([name]) => name)
        return [{ hash: image, names: ownNames, ...size }]
      })
    )
    return rows.flat()
  }

  /** Returns the space that all images take, bytes. A layer counts once. */
  async totalBytes(): Promise<number> {
    const sizes = new Map<string, number>()
    for (const { hash, bytes } of await this.list()) {
      const layers = await this.#layersOf(hash)
      if (layers.length === 0) sizes.set(hash, bytes)
      for (const layer of layers) sizes.set(layer.hash, layer.contentBytes)
    }
    return sizes.values().reduce((sum, bytes) => sum + bytes, 0)
  }

  async #layersOf(image: ImageHash): Promise<readonly LayerRef[]> {
    const manifest = hasLayers(this.folderOf(image)) ? (await this.manifest(image))?.manifest : undefined
    return manifest?.format === layeredFormat ? manifest.layers : []
  }

  /** Returns the size of an image; null if the store does not have it. Throws `store-damaged`. */
  async #sizeOf(image: ImageHash): Promise<Omit<StoredImage, 'hash' | 'names'> | null> {
    const known = this.#sizes.get(image)
    if (known !== undefined && this.has(image)) return known
    const read = await this.manifest(image)
    if (read === null) return null
    const files =
      read.manifest.format === layeredFormat
        ? read.manifest.files
        : read.manifest.entries.filter(({ kind }) => kind === 'file' || kind === 'hard-link').length
    const disk = diskFormatIn(read.manifest)
    const size = { bytes: storedBytesOf(read.manifest), files, ...(disk === null ? {} : { disk }) }
    this.#sizes.set(image, size)
    return size
  }

  /** Returns the needs of an image; undefined if the store does not have it. Throws `store-damaged`. */
  async needsOf(image: ImageHash): Promise<ImageNeeds | undefined> {
    const known = this.#needs.get(image)
    if (known !== undefined) return known
    const read = await this.manifest(image)
    if (read === null) return undefined
    const { manifest } = read
    const architecture =
      manifest.format === layeredFormat
        ? manifest.architecture
        : await imageArchitecture(this.rootOf(image), manifest.entries)
    const needs = { format: manifest.format, architecture }
    this.#needs.set(image, needs)
    return needs
  }

  /** Returns the names of an image, which this host's operator gave it. */
  async namesOf(image: ImageHash): Promise<string[]> {
    return (await this.#names()).flatMap(([name, named]) => (named === image ? [name] : []))
  }

  /** Returns the images that have names, by name. */
  async named(): Promise<ReadonlyMap<string, ImageHash>> {
    const names = await this.#names()
    return new Map(
      names.flatMap(([name, image]) => (isImageHash(image) && this.has(image) ? [[name, image]] : []))
    )
  }

  /** Creates a folder for a new image. The caller passes it to {@link seal} or {@link place}, or removes it. */
  async staging(): Promise<string> {
    await makeFolder(this.folder, 0o755)
    removeDefaultAcl(this.folder)
    return mkdtemp(join(this.folder, '.new-'))
  }

  /** Atomically adds the image with the root file system `STAGING/root`. Returns its hash. */
  async seal(staging: string): Promise<ImageHash> {
    const manifest = await sealTree(join(staging, 'root'))
    const image = imageHashOf(manifest, hash)
    // Only images that this host's operator named, so that machines cannot find out what private images contain.
    const named = new Set(
      (await this.#names()).map(([, one]) => one).filter((one) => isImageHash(one) && one !== image)
    )
    await shareFiles(
      join(staging, 'root'),
      Array.from(named, (one) => this.rootOf(one as ImageHash))
    )
    return this.add(staging, manifest)
  }

  /** Atomically adds the image whose files in `staging` match this manifest. Returns its hash. */
  async add(staging: string, manifest: Uint8Array): Promise<ImageHash> {
    const image = imageHashOf(manifest, hash)
    await writeFile(join(staging, 'manifest'), manifest)
    // Slices read both, whatever the umask was.
    if (!hasLayers(staging)) await chmod(join(staging, 'root'), 0o755)
    await chmod(join(staging, 'manifest'), 0o444)
    await this.place(staging, image)
    return image
  }

  /** Atomically adds a complete image with its manifest, or removes the folder if the store already has the image. */
  async place(staging: string, image: ImageHash): Promise<void> {
    // Slices see this folder, and must not read the files of other VIOLINs.
    await chmod(staging, hasFileSet(staging) ? 0o700 : 0o755)
    try {
      await placeFolder(staging, join(this.folder, image))
    } catch (error: unknown) {
      if (!this.has(image)) throw error
      await rm(staging, { recursive: true, force: true })
    }
  }

  /** Names an image. Another image with this name loses it. */
  async name(name: string, image: ImageHash): Promise<void> {
    await makeFolder(join(this.folder, 'names'), 0o755)
    await replaceFile(this.#nameFile(name), `${image}\n`, 0o644)
  }

  /** Removes an image and its names. */
  async remove(image: ImageHash): Promise<void> {
    for (const [name, named] of await this.#names())
      if (named === image) await removeFile(this.#nameFile(name))
    await this.discard(join(this.folder, image))
  }

  /**
   * Removes a folder of the store, if it exists. Moves it first, so that an interruption leaves no incomplete image, and
   * a new pull can create the folder meanwhile.
   */
  async discard(folder: string): Promise<void> {
    const staging = await this.staging()
    await renameDurably(folder, join(staging, 'old')).catch(nullOn('ENOENT'))
    await rm(staging, { recursive: true, force: true })
  }

  /** Returns the hashes of all images. */
  async hashes(): Promise<ImageHash[]> {
    return (await namesIn(this.folder)).filter(isImageHash)
  }

  async #names(): Promise<[string, string][]> {
    const names = await namesIn(join(this.folder, 'names'))
    return Promise.all(
      names
        .filter((name) => isName(name))
        .map(async (name): Promise<[string, string]> => {
          return [name, (await readFile(this.#nameFile(name), 'utf8')).trim()]
        })
    )
  }

  #nameFile(name: string): string {
    return join(this.folder, 'names', name)
  }
}

function hasFileSet(folder: string): boolean {
  return lstatSync(join(folder, 'root', fileSetFolder), { throwIfNoEntry: false })?.isDirectory() === true
}
