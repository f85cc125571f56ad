/**
 * The unpacked layers of a host, which its `netns` machines share as the lower layers of their overlays.
 *
 *     FOLDER/               only for the daemon's user: the files of strangers have set-user-ID bits and capabilities
 *       IDS/                for the slices with these ids. Those of root see it by an idmapped mount
 *         LAYER/            a layer, or a whole image without layers
 *         LAYER-root/       the same for machines without users: root owns all files
 */
import { randomBytes } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync } from 'node:fs'
import { lstat, rename } from 'node:fs/promises'
import { release } from 'node:os'
import { basename, join } from 'node:path'
import { isImageHash } from '#core/spec/image.ts'
import { compareVersions } from '#core/spec/releases.ts'
import { placeFolder } from '#process/durable.ts'
import { removeDefaultAcl } from '#process/files/default-acl.ts'
import { namesIn } from '#process/files/read.ts'
import { type GrantedIds, grantedIds, hasSubordinateIds } from '#process/ids/subordinate-ids.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { isContainerImage, layersOf, readLayer, readRoot } from './stored.ts'
import type { FolderNode } from './tree.ts'
import { unpackTree } from './unpack.ts'

export const unpackedFolderName = 'unpacked'

const stagingPrefix = '.new-'
/** Age after which no process still writes a staging folder. */
const stagingMs = 24 * 60 * 60 * 1_000

export interface UnpackedLayer {
  readonly name: string
  readonly read: () => FolderNode
}

/** Returns the unpacked layers that a machine with this image needs, lowest first. Throws the errors of reading a manifest. */
export function unpackedLayersOf(image: string, hasUsers: boolean): UnpackedLayer[] {
  // In a built image, root owns all files anyway.
  const suffix = hasUsers || !isContainerImage(image) ? '' : '-root'
  const layers = layersOf(image)
  if (layers.length === 0) return [{ name: basename(image) + suffix, read: () => readRoot(image) }]
  return layers.map((layer) => ({ name: layer + suffix, read: () => readLayer(image, layer) }))
}

/** Each slice of root has other ids. So it needs idmapped mounts, on which overlays work from this Linux on. */
export function canShareLayers(): boolean {
  return process.getuid?.() !== 0 || (hasSubordinateIds() && compareVersions(release(), '5.19.0') >= 0)
}

export class UnpackedLayers {
  readonly #images: string
  readonly #folder: string
  readonly #unpacking = new Map<string, Promise<void>>()

  /** `images`: the folder of the host's images. */
  constructor(images: string) {
    this.#images = images
    this.#folder = join(images, '..', unpackedFolderName)
  }

  /** Creates and returns the folder for slices with these subordinate ids; null: for those of root, or with one id. */
  folderFor(granted: GrantedIds | null): string {
    const firstOf = (map: string): string => map.split(/\s/)[4] ?? ''
    const ids =
      granted === null ? 'own' : `${firstOf(granted.asRoot.users)}-${firstOf(granted.asRoot.groups)}`
    const folder = join(this.#folder, ids)
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    chmodSync(this.#folder, 0o700)
    removeDefaultAcl(folder)
    return folder
  }

  /** Unpacks the layers of an image that are missing. Other processes may do the same. Throws as {@link unpackTree} does. */
  async provide(image: string, hasUsers: boolean): Promise<void> {
    const folder = this.folderFor(process.getuid?.() === 0 ? null : grantedIds())
    const layers = unpackedLayersOf(join(this.#images, image), hasUsers)
    for (const { name, read } of layers) {
      const path = join(folder, name)
      if (existsSync(path)) continue
      await this.#unpacking.getOrInsertComputed(path, () =>
        unpack(read(), folder, name, hasUsers).finally(() => this.#unpacking.delete(path))
      )
    }
  }

  /** Removes the layers that no image has, and what interrupted processes have left. Throws the system's errors. */
  async sweep(nowMs: number): Promise<void> {
    const folders = (await namesIn(this.#folder)).map((name) => join(this.#folder, name))
    const lists = await Promise.all(
      folders.map(async (folder) => (await namesIn(folder)).map((name) => join(folder, name)))
    )
    // The images are listed afterwards, because an image is stored before its layers are unpacked.
    const images = (await namesIn(this.#images)).filter(isImageHash)
    const layers = await Promise.all(images.map((image) => namesIn(join(this.#images, image, 'layers'))))
    const needed = new Set<string>([...images, ...layers.flat()])
    // A layer of former subordinate ids cannot be removed, and must not keep the others.
    const failures: unknown[] = []
    for (const path of lists.flat())
      await removeUnused(path, needed, nowMs).catch((error: unknown) => failures.push(error))
    if (failures.length > 0) throw failures[0]
  }
}

async function removeUnused(path: string, needed: ReadonlySet<string>, nowMs: number): Promise<void> {
  const name = basename(path)
  if (name.startsWith(stagingPrefix)) {
    if (nowMs - (await lstat(path)).ctimeMs > stagingMs) await removeGuestFiles(path)
  } else if (!needed.has(name.replace(/-root$/, ''))) {
    // An interruption must not leave a part of a layer under its name.
    const staging = join(path, '..', stagingName())
    await rename(path, staging)
    await removeGuestFiles(staging)
  }
}

async function unpack(root: FolderNode, folder: string, name: string, hasUsers: boolean): Promise<void> {
  const staging = join(folder, stagingName())
  // The jail of the unpacker contains no other layer.
  mkdirSync(staging)
  try {
    await unpackTree(root, staging, name, { hasUsers, isLenient: false })
    await placeFolder(join(staging, name), join(folder, name)).catch((error: unknown) => {
      if (!existsSync(join(folder, name))) throw error
    })
  } finally {
    await removeGuestFiles(staging)
  }
}

function stagingName(): string {
  return stagingPrefix + randomBytes(6).toString('hex')
}
