/**
 * Release 0.6.0 did not store which images a checkpoint needs. If its machines are unchanged, the record names them.
 * Otherwise it can need any image that the host has now.
 */
import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import * as z from 'zod'
import type { ViolinId } from '#core/base/ids.ts'
import { imagesOf, topologyDigest } from '#core/files/checkpoints.ts'
import type { MeshView } from '#core/records/view.ts'
import { kernelImageName } from '#core/spec/image.ts'
import { ImageStore } from '#images/store.ts'
import { replaceFile } from '#process/durable.ts'
import { imageFolder } from '../local/build.ts'
import { crypto } from '../local/crypto.ts'
import { pathsIn, readJson, type Step } from './step.ts'

const imagesName = 'images.json'
const manifest = z.looseObject({ topology: z.string() })
const formerItem = z.looseObject({
  kind: z.literal('checkpoint'),
  violin: z.looseObject({ id: z.string() }),
  images: z.undefined().optional()
})

export const checkpointImages: Step = {
  subject: 'the checkpoints',
  async run({ dir, readRecords }) {
    let view: MeshView | undefined
    const addImages = async (violin: string, part: string): Promise<unknown> => {
      const path = join(part, imagesName)
      if (!existsSync(path)) {
        const spec = (view ??= readRecords()).violins.get(violin as ViolinId)?.spec
        const digest = manifest.safeParse(await readJson(join(part, 'manifest.json'))).data?.topology
        const isUnchanged = spec != null && digest === topologyDigest(spec, (bytes) => crypto.sha256(bytes))
        await replaceFile(path, JSON.stringify(isUnchanged ? imagesOf(spec) : await allImages(dir)), 0o600)
      }
      return readJson(path)
    }
    for (const violin of await pathsIn(join(dir, 'checkpoints')))
      for (const part of await pathsIn(violin))
        if (existsSync(join(part, 'part.json'))) await addImages(basename(violin), part)
    for (const folder of await pathsIn(join(dir, 'trash'))) {
      const path = join(folder, 'item.json')
      const part = join(folder, 'files/content')
      const { data: item } = formerItem.safeParse(await readJson(path))
      if (item === undefined || !existsSync(part)) continue
      await replaceFile(path, JSON.stringify({ ...item, images: await addImages(item.violin.id, part) }))
    }
  }
}

/** Returns the images from which a machine can start. */
async function allImages(dir: string): Promise<string[]> {
  const store = new ImageStore(imageFolder(dir))
  const kernel = await store.find(kernelImageName)
  return (await store.hashes()).filter((image) => image !== kernel && !store.isFileSet(image))
}
