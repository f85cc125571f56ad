/** Finds the layers and the configuration of an image in a docker archive, an OCI archive or an OCI folder. */
import { statSync } from 'node:fs'
import { readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { hashOfFile } from '#process/files/read.ts'
import { hostArchitecture } from '../architecture.ts'
import { resolve } from '../layers/tree.ts'
import {
  type Descriptor,
  type ImageConfig,
  isIndex,
  maxMetadataBytes,
  parseMetadata,
  type Platform
} from './format.ts'
import { imageError } from './errors.ts'
import { type AddFile, openArchive, readArchive, type UnpackedBytes } from './layer.ts'

export interface LayerArchive {
  /** Returns the path of the archive on this machine. A download leaves out the layers that the store has. */
  readonly find: () => Promise<string>
  /**
   * It has the format zstd:chunked, and the digest of this file is verified. Podman 4 drops the zeros at the end of such
   * an archive, so that its uncompressed content differs from the digest in the configuration.
   */
  readonly isChunked: boolean
}

export interface ContainerImage {
  readonly config: ImageConfig
  /** Lowest first. */
  readonly layers: readonly LayerArchive[]
  /** Such as `docker.io/library/nginx:1.25`; null: the archive names none. */
  readonly reference: string | null
}

/** Returns the path on this machine of a file of the archive; null if it has none. */
type Find = (name: string) => string | null

/**
 * Opens an archive or a folder by its path, or the uncompressed content of an archive. The files of an archive go to the folder
 * `scratch`. Throws ViolinError `usage`, `refused`, `too-large`.
 */
export async function openImage(
  source: string | AsyncIterable<Uint8Array>,
  scratch: string,
  unpacked: UnpackedBytes
): Promise<ContainerImage> {
  const isInFolder = typeof source === 'string' && (await isFolder(source))
  const find = isInFolder ? findIn(source) : await unpack(source, scratch, unpacked)
  // Docker writes this file beside the OCI index. Only this file names the image that was saved.
  const manifest = isInFolder ? null : find('manifest.json')
  const image = manifest === null ? await openOci(find) : await openDocker(manifest, find)
  if (image.config.rootfs.diff_ids.length !== image.layers.length)
    throw imageError(`it has ${image.layers.length} layers, and names ${image.config.rootfs.diff_ids.length}`)
  return image
}

async function isFolder(path: string): Promise<boolean> {
  const info = await stat(path).catch((error: unknown) => {
    throw new ViolinError('usage', `${path} cannot be read`, 'name an existing file or folder', {
      cause: error
    })
  })
  return info.isDirectory()
}

function findIn(folder: string): Find {
  return (name) => {
    const path = join(folder, name)
    return statSync(path, { throwIfNoEntry: false })?.isFile() === true ? path : null
  }
}

async function unpack(
  source: string | AsyncIterable<Uint8Array>,
  scratch: string,
  unpacked: UnpackedBytes
): Promise<Find> {
  let files = 0
  const addFile: AddFile = async (attributes, data) => {
    const path = join(scratch, String(files++))
    await writeFile(path, data, { flag: 'wx', mode: 0o600 })
    return { kind: 'file', attributes, source: path, at: 0, bytes: 0 }
  }
  const root = await readArchive(
    typeof source === 'string' ? await openArchive(source) : source,
    addFile,
    unpacked
  )
  return (name) => {
    const node = resolve(root, Buffer.from(name).toString('latin1'))?.node
    return node?.kind === 'file' ? node.source : null
  }
}

async function openDocker(manifest: string, find: Find): Promise<ContainerImage> {
  const [image, ...others] = parseMetadata('manifest.json', await readText(manifest))
  if (image === undefined || others.length > 0) throw severalImages(others.length + 1)
  const config = requireFile(find, image.Config)
  const named = /([0-9a-f]{64})(?:\.json)?$/.exec(image.Config)?.[1]
  if (named !== undefined) await verify(config, `sha256:${named}`)
  return {
    config: await readConfig(config),
    layers: image.Layers.map((name) => ({ find: async () => requireFile(find, name), isChunked: false })),
    reference: image.RepoTags?.[0] ?? null
  }
}

async function openOci(find: Find): Promise<ContainerImage> {
  const blob = async ({ digest }: Descriptor): Promise<string> => {
    const path = requireFile(find, `blobs/sha256/${digest.slice('sha256:'.length)}`)
    await verify(path, digest)
    return path
  }
  let index = requireFile(find, 'index.json')
  let reference: string | null = null
  // An index can refer to another index, which has an image for each platform.
  for (let depth = 0; depth < 3; depth++) {
    const [chosen, ...rest] = imagesForMachines(parseMetadata('image index', await readText(index)).manifests)
    // The first index lists the images of the file, and others the variants of one image.
    const others = rest.filter(({ platform }) => platform?.variant === chosen.platform?.variant)
    if (depth === 0 && others.length > 0) throw severalImages(others.length + 1)
    const named = chosen.annotations?.['org.opencontainers.image.ref.name'] ?? ''
    // The annotation is often only a tag, such as `latest`.
    if (/[/:]/.test(named)) reference ??= named
    const path = await blob(chosen)
    if (isIndex(chosen.mediaType ?? '')) {
      index = path
      continue
    }
    const manifest = parseMetadata('image manifest', await readText(path))
    const config = await readConfig(await blob(manifest.config))
    const layers = manifest.layers.map((layer) => ({
      find: () => blob(layer),
      isChunked: Object.keys(layer.annotations ?? {}).some((name) => name.includes('.zstd-chunked.'))
    }))
    return { config, layers, reference }
  }
  throw imageError('its image index names only others')
}

/** Returns the images of an index that machines of an architecture can run, best first. Throws ViolinError `refused`. */
export function imagesForMachines(
  images: readonly Descriptor[],
  architecture: string = hostArchitecture
): [Descriptor, ...Descriptor[]] {
  // Every processor of an architecture runs its first variant, and the image can go to other hosts.
  const rank = ({ platform }: Descriptor): number =>
    platform === undefined ? 2 : /^(v1|v8)?$/.test(platform.variant ?? '') ? 0 : 1
  const [image, ...others] = images
    .filter(({ platform }) => platform === undefined || platformName(platform) === `linux/${architecture}`)
    .toSorted((a, b) => rank(a) - rank(b))
  if (image !== undefined) return [image, ...others]
  // Signatures and attestations have the platform `unknown`.
  const platforms = images.flatMap(({ platform }) => (platform?.os === 'unknown' ? [] : (platform ?? [])))
  throw platforms.length === 0
    ? imageError('its image index is empty')
    : platformError(platforms, architecture)
}

/** Reads the configuration of an image. Throws ViolinError `refused` if it is invalid, or for another platform. */
export async function readConfig(path: string): Promise<ImageConfig> {
  const config = parseMetadata('image configuration', await readText(path))
  if (platformName(config) !== `linux/${hostArchitecture}`) throw platformError([config], hostArchitecture)
  return config
}

function platformName({ os, architecture }: Platform): string {
  return `${os}/${architecture}`
}

function platformError(platforms: readonly Platform[], architecture: string): ViolinError {
  return new ViolinError(
    'refused',
    `the image is for ${[...new Set(platforms.map(platformName))].join(', ')}, and this host is linux/${architecture}`,
    `use a host of its platform, or build it with --platform linux/${architecture}`
  )
}

function severalImages(count: number): ViolinError {
  return new ViolinError('refused', `it has ${count} images`, 'save one image into a file')
}

function requireFile(find: Find, name: string): string {
  const path = find(name)
  if (path === null) throw imageError(`it has no file ${JSON.stringify(name)}`)
  return path
}

async function readText(path: string): Promise<string> {
  const { size } = await stat(path)
  if (size > maxMetadataBytes)
    throw imageError(`a JSON file of it has over ${maxMetadataBytes / 2 ** 20} MiB`)
  return readFile(path, 'utf8')
}

async function verify(path: string, digest: string): Promise<void> {
  if ((await fileDigest(path)) !== digest) throw imageError(`the content of ${digest} is damaged`)
}

/** Returns the digest of a file, `sha256:…`. */
async function fileDigest(path: string): Promise<string> {
  return `sha256:${await hashOfFile(path)}`
}
