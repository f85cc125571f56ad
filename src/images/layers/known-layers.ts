/**
 * Finds the layers that the images of a store have. A new image takes them by hard links, so each layer is stored once, and
 * the file system deletes it with the last image that has it.
 */
import { constants } from 'node:fs'
import { copyFile, link, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf, nullOn } from '#core/base/errors.ts'
import { isImageHash, type LayerHash, type LayerRef } from '#core/spec/image.ts'
import { namesIn } from '#process/files/read.ts'
import { layerFolder } from './stored.ts'
import { placeLayer } from './writer.ts'

/**
 * A file of an imported image, with a line `DIGEST LAYER` for each archive that this host has unpacked and verified. It is
 * never sent, because another host could claim any digest for its layer.
 */
const digestsName = 'digests'

export class KnownLayers {
  /** The folder of an image with each layer. */
  readonly #images = new Map<LayerHash, string>()
  readonly #byDigest = new Map<string, LayerHash>()

  /** `store`: the folder of the images. */
  static async in(store: string): Promise<KnownLayers> {
    const known = new KnownLayers()
    for (const image of (await namesIn(store)).filter(isImageHash).map((name) => join(store, name))) {
      for (const layer of await namesIn(join(image, 'layers'))) known.#images.set(layer as LayerHash, image)
      const digests = (await readFile(join(image, digestsName), 'utf8').catch(nullOn('ENOENT'))) ?? ''
      for (const [, digest = '', layer] of digests.matchAll(/^(\S+) ([0-9a-f]{64})$/gm))
        known.#byDigest.set(digest, layer as LayerHash)
    }
    return known
  }

  has(layer: LayerHash): boolean {
    return this.#images.has(layer)
  }

  /** Returns the layer of an archive by its uncompressed digest, `sha256:…`; null: the store lacks it. */
  withDigest(digest: string): LayerHash | null {
    const layer = this.#byDigest.get(digest)
    return layer !== undefined && this.has(layer) ? layer : null
  }

  /** Gives the staging folder of an image a layer of the store, in place of its own copy. Null: the store lacks it now. */
  async linkInto(staging: string, hash: LayerHash): Promise<LayerRef | null> {
    const image = this.#images.get(hash)
    if (image === undefined) return null
    const links = await mkdtemp(join(staging, 'links-'))
    try {
      for (const name of ['manifest', 'content'])
        await linkOrCopy(join(layerFolder(image, hash), name), join(links, name))
    } catch (error: unknown) {
      await rm(links, { recursive: true })
      if (codeOf(error) === 'ENOENT') return null
      throw error
    }
    const { size } = await stat(join(links, 'content'))
    await rm(layerFolder(staging, hash), { recursive: true, force: true })
    await placeLayer(links, staging, hash)
    return { hash, contentBytes: size }
  }
}

/** Notes in the staging folder of an image from which archives its layers came. */
export function writeDigests(staging: string, layers: ReadonlyMap<string, LayerHash>): Promise<void> {
  return writeFile(
    join(staging, digestsName),
    Array.from(layers, ([digest, layer]) => `${digest} ${layer}\n`).join('')
  )
}

async function linkOrCopy(source: string, target: string): Promise<void> {
  await link(source, target).catch((error: unknown) => {
    // File systems limit the links to a file. A cached image can be on another file system.
    if (!['EMLINK', 'EXDEV', 'EPERM'].includes(codeOf(error))) throw error
    return copyFile(source, target, constants.COPYFILE_FICLONE)
  })
}
