/**
 * Reads the files of a stored image as layers, whatever its format.
 *
 *     IMAGE/manifest                           the hashes of its layers, or its files
 *     IMAGE/layers/LAYER/manifest, content     a layer. Images with the same layer have hard links to the same two files
 *     IMAGE/root/…                             instead of layers: the files of a built image, or of a disk image
 */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { decodeManifest, type ImageManifest, layeredFormat, type LayerHash } from '#core/spec/image.ts'
import { decodeLayer } from '#core/spec/layer.ts'
import { ownFolder } from '../layout.ts'
import { flatEntries } from './flat.ts'
import { type FolderNode, stackLayers, treeOf } from './tree.ts'

/** The program of a container image without layers. */
export const programPath: string = `root/${ownFolder}/program.json`

export function layerFolder(image: string, layer: LayerHash): string {
  return join(image, 'layers', layer)
}

export function hasLayers(image: string): boolean {
  return existsSync(join(image, 'layers'))
}

/** Throws the errors of the file system, and MalformedDataError. */
export function readManifest(image: string): ImageManifest {
  return decodeManifest(readFileSync(join(image, 'manifest')))
}

/** Returns the hashes of an image's layers, lowest first; none if it has a `root`. Throws as {@link readManifest} does. */
export function layersOf(image: string): LayerHash[] {
  const manifest = hasLayers(image) ? readManifest(image) : null
  return manifest?.format === layeredFormat ? manifest.layers.map(({ hash }) => hash) : []
}

/** Throws as {@link readManifest} does. */
export function readLayer(image: string, layer: LayerHash): FolderNode {
  const folder = layerFolder(image, layer)
  const content = join(folder, 'content')
  return treeOf(decodeLayer(readFileSync(join(folder, 'manifest'))).entries, () => content)
}

/** Returns the root file system that a machine with this image sees. Throws as {@link readManifest} does. */
export function readRoot(image: string): FolderNode {
  const manifest = readManifest(image)
  if (manifest.format === layeredFormat)
    return stackLayers(manifest.layers.map(({ hash }) => readLayer(image, hash)))
  const root = join(image, 'root')
  const storedAt = Math.floor(statSync(join(image, 'manifest')).mtimeMs / 1_000)
  return treeOf(flatEntries(root, manifest, storedAt), (path) =>
    join(root, Buffer.from(path, 'latin1').toString())
  )
}

export function isContainerImage(image: string): boolean {
  return hasLayers(image) || existsSync(join(image, programPath))
}
