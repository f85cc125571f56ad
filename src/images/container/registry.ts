/**
 * Downloads container images from registries (OCI distribution specification 1.1). All content is checked by its digest,
 * and an interrupted download continues where it stopped.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { contentInFile } from '../download/partial-content.ts'
import { downloadFile, type RemoteFile } from '../download/resume.ts'
import { retry } from '../download/retry.ts'
import { imagesForMachines, readConfig } from './archive.ts'
import { type Descriptor, isIndex, parseMetadata } from './format.ts'
import { maxUnpackedBytes } from './layer.ts'
import { readMetadata, type RegistrySession } from './registry-session.ts'
import { imageError, smallerImage } from './errors.ts'

/** Layers that are downloaded at the same time, as in Docker. */
const maxParallelLayers = 3
/** Attempts to find an image, and attempts without progress after which the download of a layer fails. */
const maxFindAttempts = 2
const maxLayerAttempts = 5

const manifestTypes = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.docker.distribution.manifest.v2+json'
].join(', ')

/** An image in a registry, for the platform of this host. */
export interface RemoteImage {
  /** Digest of its manifest, which identifies the image. */
  readonly digest: string
  readonly manifest: Uint8Array
}

export interface DownloadProgress {
  readonly onProgress: (bytes: number, totalBytes: number) => void
  /** Gets the reasons of pauses. */
  readonly report: (text: string) => void
  readonly signal: AbortSignal
}

/** Finds an image in its registry. Throws ViolinError `usage`, `image-missing`, `nobody-reachable`, `refused`. */
export async function findRemoteImage(
  session: RegistrySession,
  signal: AbortSignal,
  report: (text: string) => void = () => undefined
): Promise<RemoteImage> {
  const retrying = { maxAttempts: maxFindAttempts, signal, report }
  let { version } = session.reference
  // An index can refer to another index.
  for (let depth = 0; depth < 3; depth++) {
    const { bytes, type } = await retry(retrying, () => readManifest(session, version, signal))
    const digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`
    if (version.startsWith('sha256:') && version !== digest)
      throw imageError(`its manifest is not ${version}`)
    const text = new TextDecoder().decode(bytes)
    if (!isIndex(type)) return { digest, manifest: bytes }
    version = imagesForMachines(parseMetadata('image index', text).manifests)[0].digest
  }
  throw imageError('its image index names only others')
}

async function readManifest(
  session: RegistrySession,
  version: string,
  signal: AbortSignal
): Promise<{ readonly bytes: Uint8Array; readonly type: string }> {
  const response = await session.get(`manifests/${version}`, { accept: manifestTypes }, signal)
  return { bytes: await readMetadata(response), type: response.headers['content-type'] ?? '' }
}

/**
 * Downloads an image to a folder in the OCI format, which may have parts of it from an interrupted download. Leaves out the
 * layers whose uncompressed digest `isStored`. Throws as {@link findRemoteImage} does.
 */
export async function downloadImage(
  session: RegistrySession,
  { digest, manifest }: RemoteImage,
  folder: string,
  isStored: (digest: string) => boolean,
  { onProgress, report, signal }: DownloadProgress
): Promise<void> {
  const { config, layers } = parseMetadata('image manifest', new TextDecoder().decode(manifest))
  const sizeOf = (blobs: readonly Descriptor[]): number => blobs.reduce((sum, { size = 0 }) => sum + size, 0)
  let blobs = [...new Map([config, ...layers].map((blob) => [blob.digest, blob])).values()]
  if (sizeOf(blobs) > maxUnpackedBytes)
    throw new ViolinError('too-large', `its layers have over ${maxUnpackedBytes / 2 ** 30} GiB`, smallerImage)
  await mkdir(join(folder, 'blobs/sha256'), { recursive: true })
  const done = new Map<string, number>()
  const stop = new AbortController()
  const either = AbortSignal.any([signal, stop.signal])
  const fetchBlob = (blob: Descriptor): Promise<void> =>
    downloadBlob(session, blob, blobPath(folder, blob.digest), { signal: either, report }, (bytes) => {
      done.set(blob.digest, bytes)
      onProgress(
        [...done.values()].reduce((sum, one) => sum + one, 0),
        sizeOf(blobs)
      )
    })
  // An image for another platform is refused before its layers are downloaded.
  await fetchBlob(config)
  const { rootfs } = await readConfig(blobPath(folder, config.digest))
  const missing = layers.filter((_, index) => !isStored(rootfs.diff_ids[index] ?? ''))
  blobs = blobs.filter((blob) => [config, ...missing].some((one) => one.digest === blob.digest))
  // All downloads end before this function does, because the next pull continues with their files.
  await inParallel(blobs.values(), maxParallelLayers, async (blob) => {
    if (!stop.signal.aborted) await fetchBlob(blob).catch((error: unknown) => stop.abort(error))
  })
  stop.signal.throwIfAborted()
  await writeFile(blobPath(folder, digest), manifest)
  await writeFile(join(folder, 'index.json'), JSON.stringify({ schemaVersion: 2, manifests: [{ digest }] }))
}

function blobPath(folder: string, digest: string): string {
  return join(folder, 'blobs/sha256', digest.slice('sha256:'.length))
}

/** Downloads a blob, unless it is complete. Its data is in a file with the suffix `.part` until it is verified. */
async function downloadBlob(
  session: RegistrySession,
  { digest, size = 0 }: Descriptor,
  path: string,
  { signal, report }: Pick<DownloadProgress, 'signal' | 'report'>,
  onProgress: (bytes: number) => void
): Promise<void> {
  const partial = `${path}.part`
  if (!existsSync(path)) {
    const request: RemoteFile['request'] = (headers) => session.get(`blobs/${digest}`, headers, signal)
    const file = { size, sha256: digest.slice('sha256:'.length), request }
    const options = { maxAttempts: maxLayerAttempts, signal, report, onProgress }
    if (!(await downloadFile(file, contentInFile(partial), options)))
      throw imageError(`the registry sends other content than ${digest}`)
    await rename(partial, path)
  }
  onProgress(size)
}
