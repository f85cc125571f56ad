/**
 * Gives a guest the names, owners and modes of its image as a file with the file system EROFS, because hostfs shows those of the
 * store. The data stays in the store: the content of each layer is a further device of that file system. For an image without
 * layers, the guest's overlay reads the data from the image's `root` (src/guest/root).
 */
import { statSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { hasLayers, layerFolder, layersOf } from '#images/layers/stored.ts'
import { erofsDisk } from '../virtual/erofs/disk.ts'
import { imageTree } from '../virtual/image-tree.ts'
import { WeakCache } from '../virtual/weak-cache.ts'

export interface ImageMetadata {
  readonly erofs: Promise<Buffer>
  /** The paths of the further devices in the image's folder. */
  readonly devices: readonly string[]
}

const cache = new WeakCache<ImageMetadata>()

/** Throws as `readRoot` does. */
export function imageMetadata(image: string): ImageMetadata {
  return cache.get(image, () => {
    const contents = layersOf(image).map((layer) => join(layerFolder(image, layer), 'content'))
    const sizes = contents.map((path) => [path, statSync(path).size] as const)
    const devices = new Map(sizes.filter(([, bytes]) => bytes > 0))
    const root = join(image, 'root')
    const disk = erofsDisk(
      imageTree(image),
      hasLayers(image)
        ? { devices }
        : { redirect: ({ source }) => (source.startsWith(`${root}/`) ? source.slice(root.length) : null) }
    )
    return {
      erofs: disk.read(0, disk.bytes),
      devices: Array.from(devices.keys(), (path) => relative(image, path))
    }
  })
}

/** Creates the folder that the guest mounts. Each machine has its own, because a guest without a jail can write it. */
export async function writeMetadata({ erofs, devices }: ImageMetadata, folder: string): Promise<void> {
  const bytes = await erofs
  await mkdir(folder)
  await writeFile(join(folder, 'erofs'), bytes)
  await writeFile(join(folder, 'devices'), devices.map((path) => `${path}\n`).join(''))
}
