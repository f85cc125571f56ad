/** Imports a container image that docker, podman or buildah saved to a file. */
import { mkdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { isName } from '#core/base/name.ts'
import {
  encodeManifest,
  type ImageHash,
  isBuiltInImage,
  kernelImageName,
  layeredFormat,
  type LayerHash,
  type LayerRef
} from '#core/spec/image.ts'
import { imageNameOf, parseReference } from '#core/spec/image-reference.ts'
import { layerLimits } from '#core/spec/layer.ts'
import { busyboxPath } from '#process/guest-system.ts'
import { hostArchitecture } from '../architecture.ts'
import { busyboxCommands } from '../busybox.ts'
import { KnownLayers, writeDigests } from '../layers/known-layers.ts'
import { readLayer } from '../layers/stored.ts'
import { type FolderNode, ofRoot, stackLayers, walk } from '../layers/tree.ts'
import { LayerWriter } from '../layers/writer.ts'
import { importFolder } from '../partial.ts'
import type { ImageStore } from '../store.ts'
import { type ContainerImage, openImage } from './archive.ts'
import { imageError, smallerImage } from './errors.ts'
import { guestLayer } from './guest.ts'
import { openArchive, readLayerArchive, UnpackedBytes } from './layer.ts'
import { type ImageProgram, programOf } from './program.ts'
import { tooManyEntries } from './tree-builder.ts'

const standInUrl = new URL(`run-busybox-${process.arch}.so`, import.meta.url)

export interface ImportedImage {
  readonly name: string
  readonly hash: ImageHash
  readonly program: ImageProgram
}

/**
 * Imports an image from a file or folder. If `name` is null, the image gets its name in the archive, or else the name
 * of the file. `input` is the path of the file, if that differs from its name, or its content. Throws ViolinError `usage`, `refused`,
 * `too-large`, `tool-missing`, and then leaves no files behind.
 */
export async function importImage(
  file: string,
  name: string | null,
  store: ImageStore,
  report: (text: string) => void,
  input: string | AsyncIterable<Uint8Array> = file
): Promise<ImportedImage> {
  if (name !== null) checkName(name)
  await using folder = await importFolder(store)
  const staging = folder.path
  try {
    const scratch = join(staging, 'archive')
    await mkdir(scratch)
    report('reading the archive')
    const unpacked = new UnpackedBytes()
    const image = await openImage(input, scratch, unpacked)
    const { config, reference } = image
    const chosen = name ?? checkName(nameOf(reference ?? file))
    const known = await KnownLayers.in(store.folder)
    const own = await addLayers(image, { staging, known, unpacked, report })
    await rm(scratch, { recursive: true })
    report('creating the image')
    const trees = treesOf(staging, own)
    const layers = [...own, await addGuestLayer(staging, trees, known)]
    const program = programOf(config)
    const files = countOf(stackLayers(trees), 'file')
    const manifest = { layers, architecture: hostArchitecture, program: JSON.stringify(program), files }
    const hash = await store.add(staging, encodeManifest({ format: layeredFormat, ...manifest }))
    await store.name(chosen, hash)
    // A topology or a lab of another tool can then name the image as its registry does.
    for (const text of referencesOf(reference)) await store.name(imageNameOf(text), hash)
    return { name: chosen, hash, program }
  } catch (error: unknown) {
    throw importError(file, error)
  }
}

interface Import {
  readonly staging: string
  readonly known: KnownLayers
  readonly unpacked: UnpackedBytes
  readonly report: (text: string) => void
}

/** Links the layers that the store has, and unpacks the others. Of equal layers, only the highest has an effect. */
async function addLayers(
  { config, layers }: ContainerImage,
  { staging, known, unpacked, report }: Import
): Promise<LayerRef[]> {
  const added = new Map<LayerHash, LayerRef>()
  const digests = new Map<string, LayerHash>()
  for (const [index, archive] of layers.entries()) {
    const expected = config.rootfs.diff_ids[index] as string
    const stored = known.withDigest(expected)
    let layer = stored === null ? null : await known.linkInto(staging, stored)
    if (layer !== null) digests.set(expected, layer.hash)
    else {
      report(`unpacking layer ${index + 1} of ${layers.length}`)
      await using writer = await LayerWriter.open(staging)
      const content = await openArchive(await archive.find())
      const { root, digest } = await readLayerArchive(content, (...file) => writer.addFile(...file), unpacked)
      if (!archive.isChunked && digest !== expected) throw imageError(`its layer ${index + 1} is damaged`)
      layer = await writer.finish(root)
      // The store can have the same layer from another host.
      await known.linkInto(staging, layer.hash)
      digests.set(digest, layer.hash)
    }
    added.delete(layer.hash)
    added.set(layer.hash, layer)
  }
  await writeDigests(staging, digests)
  return [...added.values()]
}

/** Throws ViolinError `too-large`. */
function treesOf(staging: string, layers: readonly LayerRef[]): FolderNode[] {
  let entries = 0
  return layers.map(({ hash }) => {
    const root = readLayer(staging, hash)
    entries += countOf(root)
    if (entries > layerLimits.entries) throw tooManyEntries()
    return root
  })
}

function countOf(root: FolderNode, kind?: 'file'): number {
  return walk(root).reduce((count, [, node]) => count + Number(kind === undefined || node.kind === kind), 0)
}

async function addGuestLayer(
  staging: string,
  trees: readonly FolderNode[],
  known: KnownLayers
): Promise<LayerRef> {
  await using writer = await LayerWriter.open(staging)
  const program = await writer.addFile(ofRoot(0o755), [await readFile(busyboxPath)])
  const standIn = await writer.addFile(ofRoot(0o755), [await readFile(standInUrl)])
  const layer = await writer.finish(
    guestLayer(trees, { program, standIn, commands: await busyboxCommands() })
  )
  await known.linkInto(staging, layer.hash)
  return layer
}

/** Adds the name of the file to a refusal. */
export function importError(file: string, error: unknown): unknown {
  if (error instanceof RangeError)
    return new ViolinError('too-large', `${file} cannot be imported: ${error.message}`, smallerImage, {
      cause: error
    })
  const { code, message, remedy } = errorData(error)
  if (code !== 'refused' && code !== 'too-large') return error
  return new ViolinError(code, `${file} cannot be imported: ${message}`, remedy, { cause: error })
}

/**
 * Returns the last part of a reference such as `docker.io/library/nginx:1.25`, or of a file's name such as
 * `nginx.tar.gz`.
 */
function nameOf(reference: string): string {
  return (/([^/]*)\/*$/.exec(reference)?.[1] ?? '')
    .replace(/[.:@].*$/, '')
    .replaceAll('_', '-')
    .toLowerCase()
}

/** Returns the valid references by which users know an image. Podman adds `localhost/` to those that it built. */
function referencesOf(reference: string | null): string[] {
  if (reference === null) return []
  return [reference, reference.replace(/^localhost\//, '')].filter((text) => parseReference(text) !== null)
}

/** Returns the name of an imported image. Throws ViolinError `usage` if it cannot have this one. */
export function checkName(name: string): string {
  const isBuiltIn = isBuiltInImage(name) || name === kernelImageName
  if (isName(name) && !isBuiltIn) return name
  const why = isBuiltIn ? 'is a built-in image' : 'is not a valid name for an image'
  throw new ViolinError('usage', `${JSON.stringify(name)} ${why}`, 'choose another one: --as NAME')
}
