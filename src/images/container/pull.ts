/** Pulls a container image from its registry into the store of this host. */
import { type FileHandle, mkdir, open, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { nullOn, ViolinError } from '#core/base/errors.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { digestNameOf, imageNameOf, requireReference } from '#core/spec/image-reference.ts'
import { tryLock } from '#process/file-lock.ts'
import { progressText } from '../download/resume.ts'
import { KnownLayers } from '../layers/known-layers.ts'
import { stagingPrefix } from '../partial.ts'
import type { ImageStore } from '../store.ts'
import { importImage } from './import.ts'
import { downloadImage, findRemoteImage, type RemoteImage } from './registry.ts'
import { type RegistryAccess, RegistrySession } from './registry-session.ts'

/** Interval at which a pull checks whether another pull of its image has ended. */
const lockPollMs = 100

export interface RegistryPull extends RegistryAccess {
  readonly report: (text: string) => void
  readonly signal: AbortSignal
  /** Time until the registry's first answer; default: that of every download. */
  readonly findMs?: number
}

/**
 * Pulls an image, unless the store has the one with its digest. Returns its hash. Its layers are kept after a failure,
 * and the next call continues with them. Pulls of one digest share a download, also between processes. Throws
 * ViolinError `usage`, `image-missing`, `nobody-reachable`, `refused`, `too-large`, `tool-missing`.
 */
export async function pullFromRegistry(
  text: string,
  store: ImageStore,
  options: RegistryPull
): Promise<ImageHash> {
  const { report, signal } = options
  const session = new RegistrySession(requireReference(text), options)
  report(`looking for ${text}`)
  const image = await findInTime(session, options)
  const digestName = digestNameOf(image.digest)
  const folder = join(store.folder, `${stagingPrefix}${digestName}`)
  await using _lock = await lockFolder(folder, signal, () =>
    report(`waiting for another download of ${text}`)
  )
  let hash = await store.find(digestName)
  if (hash === null) {
    const onProgress = (bytes: number, total: number): void =>
      report(`downloading ${text}: ${progressText(bytes, total)}`)
    const known = await KnownLayers.in(store.folder)
    const isStored = (digest: string): boolean => known.withDigest(digest) !== null
    await downloadImage(session, image, folder, isStored, { onProgress, report, signal })
    const onStep = (step: string): void => report(`${text}: ${step}`)
    hash = (await importImage(text, imageNameOf(text), store, onStep, folder)).hash
    await store.name(digestName, hash)
  }
  await store.name(imageNameOf(text), hash)
  await store.discard(folder)
  return hash
}

async function findInTime(
  session: RegistrySession,
  { report, signal, findMs }: RegistryPull
): Promise<RemoteImage> {
  if (findMs === undefined) return findRemoteImage(session, signal, report)
  const limit = new AbortController()
  const silence = new ViolinError(
    'nobody-reachable',
    `${session.reference.registry} did not answer in ${findMs / 1_000} s`,
    'check the connection of this host to the registry, and try again'
  )
  const timer = setTimeout(() => session.hasAnswered || limit.abort(silence), findMs)
  try {
    return await findRemoteImage(session, AbortSignal.any([signal, limit.signal]), report)
  } finally {
    clearTimeout(timer)
  }
}

/** Creates the folder of a download, and waits until no other pull uses it. Closing the file releases the folder. */
async function lockFolder(folder: string, signal: AbortSignal, onWait: () => void): Promise<FileHandle> {
  const path = join(folder, 'lock')
  for (;;) {
    await mkdir(folder, { recursive: true, mode: 0o755 })
    // The other pull can remove the folder at any time.
    const file = await open(path, 'a').catch(nullOn('ENOENT'))
    if (file !== null && tryLock(file.fd)) {
      const [locked, current] = await Promise.all([file.stat(), stat(path).catch(nullOn('ENOENT'))])
      if (locked.ino === current?.ino) return file
    }
    await file?.close()
    onWait()
    await pause(lockPollMs, undefined, { signal })
  }
}
