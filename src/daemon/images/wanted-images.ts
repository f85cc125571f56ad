/** Downloads the images that entities of this host need from other members, and tries again after a failure. */
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Limits } from '#core/layout/limits.ts'
import { listPartials } from '#images/partial.ts'
import type { PullProgress } from '#images/pull.ts'
import type { ImageStore } from '#images/store.ts'
import type { EventLog } from '../events/event-log.ts'
import type { ImageOwners } from './image-owners.ts'
import { mib, progressIntervalMs, shortHash, sizeText } from './image-progress.ts'
import type { ImagePulls } from './image-pulls.ts'

/** Delay before a failed download is retried. Downloads are also retried when a member connects. */
const retryMs = 10_000

/** An image that entities wait for. */
export interface WantedImage {
  readonly name: string
  /** Hosts to ask before other members. */
  readonly hosts: readonly HostId[]
  /** It has files of the VIOLIN with this `name`. */
  readonly isFileSet?: true
}

interface Fetching {
  wanted: WantedImage
  reason: string
  readonly stop: AbortController
  retry: NodeJS.Timeout | null
}

export interface WantedImagesParts {
  readonly store: ImageStore
  readonly pulls: ImagePulls
  readonly owners: ImageOwners
  readonly eventLog: EventLog
  readonly limits: () => Pick<Limits, 'imagesMiB'>
  /** Called when an image is complete or its download progressed. */
  readonly onChange: () => void
}

export class WantedImages {
  readonly #parts: WantedImagesParts
  readonly #fetching = new Map<ImageHash, Fetching>()
  #closed = false

  constructor(parts: WantedImagesParts) {
    this.#parts = parts
  }

  close(): void {
    this.#closed = true
    for (const { retry } of this.#fetching.values()) if (retry !== null) clearTimeout(retry)
  }

  /** Returns the images that are missing. */
  missing(): Iterable<ImageHash> {
    return this.#fetching.keys()
  }

  has(image: ImageHash): boolean {
    return this.#fetching.has(image)
  }

  /** Returns the name that entities use for a missing image, and why it is missing; undefined: no entity needs it. */
  find(image: ImageHash): { readonly name: string; readonly reason: string } | undefined {
    const fetching = this.#fetching.get(image)
    return fetching === undefined ? undefined : { name: fetching.wanted.name, reason: fetching.reason }
  }

  /**
   * Fetches the missing images of this list, and stops fetching others. Returns the missing images, each with the
   * reason.
   */
  set(wantedImages: ReadonlyMap<ImageHash, WantedImage>): ReadonlyMap<ImageHash, string> {
    for (const [image, { stop, retry }] of this.#fetching) {
      if (wantedImages.has(image)) continue
      stop.abort(new Error('no longer needed'))
      if (retry !== null) clearTimeout(retry)
      this.#fetching.delete(image)
    }
    const missing = new Map<ImageHash, string>()
    for (const [image, wantedImage] of wantedImages) {
      if (this.#parts.store.has(image)) continue
      const fetching = this.#fetching.get(image)
      if (fetching === undefined) this.#startFetching(image, wantedImage)
      else fetching.wanted = wantedImage
      missing.set(image, this.#fetching.get(image)?.reason ?? '')
    }
    return missing
  }

  /** Tries all failed downloads again now. */
  retryAll(): void {
    for (const [image, fetching] of this.#fetching) if (fetching.retry !== null) this.#retry(image, fetching)
  }

  #startFetching(image: ImageHash, wanted: WantedImage): void {
    const fetching: Fetching = {
      wanted,
      reason: `downloading ${describe(image, wanted)}`,
      stop: new AbortController(),
      retry: null
    }
    this.#fetching.set(image, fetching)
    void this.#fetch(image, fetching)
  }

  async #fetch(image: ImageHash, fetching: Fetching): Promise<void> {
    const { name } = fetching.wanted
    const what = describe(image, fetching.wanted)
    let reportedAt = -Infinity
    try {
      const onProgress = (progress: PullProgress): void => {
        fetching.reason = `downloading ${what}: ${sizeText(progress)}`
        if (performance.now() - reportedAt < progressIntervalMs) return
        reportedAt = performance.now()
        this.#parts.onChange()
      }
      await this.#parts.pulls.wait(
        image,
        fetching.wanted.hosts,
        { name, onProgress, signal: fetching.stop.signal },
        (totalBytes) => this.checkDiskLimit(image, totalBytes)
      )
      await this.#parts.owners.addFetched(image)
      this.#parts.eventLog.add('image-fetched', null, `downloaded ${what}`)
      this.#fetching.delete(image)
    } catch (error: unknown) {
      if (fetching.stop.signal.aborted || this.#closed) return
      fetching.reason = `waiting for ${what}: ${errorData(error).message}`
      fetching.retry = setTimeout(() => this.#retry(image, fetching), retryMs)
    }
    this.#parts.onChange()
  }

  #retry(image: ImageHash, fetching: Fetching): void {
    if (fetching.retry !== null) clearTimeout(fetching.retry)
    fetching.retry = null
    // The image may have been built on this host meanwhile.
    if (this.#parts.store.has(image)) this.#fetching.delete(image)
    else void this.#fetch(image, fetching)
    this.#parts.onChange()
  }

  /** Throws ViolinError `too-large` if an image would exceed the disk space that the operator permits for images. */
  async checkDiskLimit(image: ImageHash | null, totalBytes: number): Promise<void> {
    const partials = (await listPartials(this.#parts.store)).filter(({ hash }) => hash !== image)
    const totalOfAll = [
      await this.#parts.store.totalBytes(),
      ...partials.map(({ storedBytes }) => storedBytes)
    ].reduce((sum, bytes) => sum + bytes, totalBytes)
    const { imagesMiB } = this.#parts.limits()
    if (mib(totalOfAll) <= imagesMiB) return
    throw new ViolinError(
      'too-large',
      `the images on this host would need ${mib(totalOfAll)} MiB with this one (${mib(totalBytes)} MiB), more than the limit of ${imagesMiB}`,
      'remove unused images (violin image list), or raise imagesMiB in settings.json'
    )
  }
}

function describe(image: ImageHash, { name, isFileSet }: WantedImage): string {
  return `${isFileSet === true ? 'the files of' : 'the image'} ${name} (${shortHash(image)})`
}
