/**
 * Partially pulled images. An interrupted pull leaves its data here, and the next one continues from it.
 *
 *     FOLDER/.pull-HASH/manifest, content
 *     FOLDER/.pull-HASH/LAYER/manifest, content
 */
import type { Stats } from 'node:fs'
import { type FileHandle, glob, mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { nullOn } from '#core/base/errors.ts'
import {
  contentBytesOf,
  decodeManifest,
  type ImageHash,
  type ImageManifest,
  isImageHash,
  layeredFormat
} from '#core/spec/image.ts'
import { tryLock } from '#process/file-lock.ts'
import { namesIn } from '#process/files/read.ts'
import { storedBytesOf } from './disk/holes.ts'
import type { ImageStore } from './store.ts'

const partialPrefix = '.pull-'
/** Prefix of folders with the data of builds and downloads, which {@link sweepPartials} removes. */
export const stagingPrefix = '.new-'
/** No import resumes. So its folder is garbage as soon as its process no longer locks it. */
const importPrefix = `${stagingPrefix}import`
/** Days without progress after which a partial image is removed. Longer than a weekend, when the source may be off. */
export const keptDays = 7
const keptMs = keptDays * 24 * 60 * 60 * 1_000

export interface PartialImage {
  readonly hash: ImageHash
  /** Fetched bytes of the contents. */
  readonly bytes: number
  /** The most space that they take; less than `bytes` only for a disk with holes. */
  readonly storedBytes: number
  /** Null before its manifest is fetched. */
  readonly totalBytes: number | null
}

/** Creates the folder of an import, as `store.staging` does. Its disposal removes what the store has not taken. */
export async function importFolder(store: ImageStore): Promise<{ readonly path: string } & AsyncDisposable> {
  await using cleanup = new AsyncDisposableStack()
  let path = await store.staging()
  cleanup.defer(() => rm(path, { recursive: true, force: true }))
  // The sweep must never see this name without the lock.
  if (lock(cleanup.use(await open(path)))) {
    const locked = join(store.folder, importPrefix + basename(path))
    await rename(path, locked)
    path = locked
  }
  return Object.assign(cleanup.move(), { path })
}

/** Returns false also on NFS, which locks no folder. */
function lock({ fd }: FileHandle): boolean {
  try {
    return tryLock(fd)
  } catch {
    return false
  }
}

async function isAbandonedImport(path: string): Promise<boolean> {
  if (!basename(path).startsWith(importPrefix)) return false
  await using folder = await open(path).catch(nullOn('ENOENT'))
  return folder !== null && lock(folder)
}

/** Returns the folder of a partial image, and creates it if needed. */
export async function partialFolder(store: ImageStore, image: ImageHash): Promise<string> {
  const folder = folderOf(store, image)
  await mkdir(folder, { recursive: true, mode: 0o700 })
  return folder
}

export async function listPartials(store: ImageStore): Promise<PartialImage[]> {
  return Promise.all(
    (await partialHashes(store)).map(async (hash) => {
      const folder = folderOf(store, hash)
      const manifest = await readManifest(join(folder, 'manifest'))
      const bytes = (await statContents(folder)).reduce((sum, { size }) => sum + size, 0)
      if (manifest === null) return { hash, bytes, storedBytes: bytes, totalBytes: null }
      const storedBytes = Math.min(bytes, storedBytesOf(manifest))
      const totalBytes =
        manifest.format === layeredFormat ? storedBytesOf(manifest) : contentBytesOf(manifest.entries)
      return { hash, bytes, storedBytes, totalBytes }
    })
  )
}

/** Removes a partial image, if there is one. No pull of it may be running. */
export async function removePartial(store: ImageStore, image: ImageHash): Promise<void> {
  await store.discard(folderOf(store, image))
}

/**
 * Removes the data of interrupted imports, and after {@link keptDays} that of builds and pulls, except for images in use.
 * Returns the removed images.
 */
export async function sweepPartials(
  store: ImageStore,
  nowMs: number,
  isUsed: (image: ImageHash) => boolean
): Promise<ImageHash[]> {
  const isOld = async (path: string): Promise<boolean> => {
    const others = await Promise.all(
      [path, join(path, 'manifest')].map((file) => stat(file).catch(() => null))
    )
    const times = [...others, ...(await statContents(path))].map((stats) => stats?.mtimeMs ?? -Infinity)
    return nowMs - Math.max(...times) > keptMs
  }
  for (const name of await namesIn(store.folder)) {
    const path = join(store.folder, name)
    if (name.startsWith(stagingPrefix) && ((await isAbandonedImport(path)) || (await isOld(path))))
      await rm(path, { recursive: true, force: true })
  }
  const removed: ImageHash[] = []
  for (const image of await partialHashes(store)) {
    if (!(await isOld(folderOf(store, image))) || isUsed(image)) continue
    await removePartial(store, image)
    removed.push(image)
  }
  return removed
}

async function statContents(folder: string): Promise<Stats[]> {
  const names = await Array.fromAsync(glob(['content', '*/content'], { cwd: folder }))
  const found = await Promise.all(names.map((name) => stat(join(folder, name)).catch(() => null)))
  return found.filter((stats) => stats !== null)
}

async function partialHashes(store: ImageStore): Promise<ImageHash[]> {
  const names = await namesIn(store.folder)
  return names.flatMap((name) => {
    const hash = name.slice(partialPrefix.length)
    return name.startsWith(partialPrefix) && isImageHash(hash) ? [hash] : []
  })
}

function folderOf(store: ImageStore, image: ImageHash): string {
  return join(store.folder, `${partialPrefix}${image}`)
}

/** Returns null for a missing or damaged manifest, which the next pull fetches again. */
async function readManifest(path: string): Promise<ImageManifest | null> {
  try {
    return decodeManifest(await readFile(path))
  } catch {
    return null
  }
}
