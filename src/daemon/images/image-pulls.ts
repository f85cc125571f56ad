/** Pulls images. All requests for an image share one pull, which stops when no request waits for it any more. */
import type { HostId } from '#core/base/ids.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { pullImage, type PullOptions, type PullProgress } from '#images/pull.ts'
import type { ImageStore } from '#images/store.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { ImageExchange } from './image-exchange.ts'
import type { Peers } from '../peers/peers.ts'

/** A request that waits for an image until its signal aborts. */
export interface Waiter {
  /** Name of the image in the request; null: none. */
  readonly name: string | null
  readonly onProgress: (progress: PullProgress) => void
  readonly signal: AbortSignal
}

/** A running pull. When no request waits for it any more, it is stopped. */
interface Pull {
  readonly done: Promise<void>
  readonly stop: AbortController
  readonly waiting: Set<Waiter>
  progress: PullProgress | null
}

export interface ImagePullsParts {
  readonly store: ImageStore
  readonly mesh: Mesh
  readonly peers: Pick<Peers, 'connect'>
  readonly exchange: ImageExchange
}

export class ImagePulls {
  readonly #parts: ImagePullsParts
  readonly #pulls = new Map<ImageHash, Pull>()
  readonly #closing = new AbortController()

  constructor(parts: ImagePullsParts) {
    this.#parts = parts
  }

  close(): void {
    this.#closing.abort(new Error('the daemon is stopping'))
  }

  /** Returns the images that are being pulled. */
  images(): Iterable<ImageHash> {
    return this.#pulls.keys()
  }

  has(image: ImageHash): boolean {
    return this.#pulls.has(image)
  }

  /** Returns the progress of a pull; null: there is no progress yet. */
  progressOf(image: ImageHash): PullProgress | null {
    return this.#pulls.get(image)?.progress ?? null
  }

  /** Returns the names that waiting requests use for an image. */
  namesOf(image: ImageHash): string[] {
    const waiting = [...(this.#pulls.get(image)?.waiting ?? [])]
    return waiting.map(({ name }) => name).filter((name) => name !== null)
  }

  /**
   * Resolves when an image is complete. Fetches from `firstHosts` before other members. Throws ViolinError, or the
   * signal's reason.
   */
  async wait(
    image: ImageHash,
    firstHosts: readonly HostId[],
    waiter: Waiter,
    accept?: PullOptions['accept']
  ): Promise<void> {
    let pull = this.#pulls.get(image)
    for (; pull?.stop.signal.aborted === true; pull = this.#pulls.get(image))
      await pull.done.catch(() => undefined)
    waiter.signal.throwIfAborted()
    pull ??= this.#start(image, firstHosts, accept)
    pull.waiting.add(waiter)
    if (pull.progress !== null) waiter.onProgress(pull.progress)
    try {
      await Promise.race([pull.done, rejectOnAbort(waiter.signal)])
    } finally {
      pull.waiting.delete(waiter)
      if (pull.waiting.size === 0) {
        pull.stop.abort(new Error('cancelled'))
        await pull.done.catch(() => undefined)
      }
    }
  }

  #start(image: ImageHash, firstHosts: readonly HostId[], accept: PullOptions['accept']): Pull {
    const stop = new AbortController()
    const signal = AbortSignal.any([this.#closing.signal, stop.signal])
    const reportProgress = (progress: PullProgress): void => {
      pull.progress = progress
      for (const waiter of pull.waiting) waiter.onProgress(progress)
    }
    const run = async (): Promise<void> => {
      const { store, mesh, peers, exchange } = this.#parts
      await Promise.all(firstHosts.map((host) => peers.connect(host).catch(() => undefined)))
      const hosts = (): HostId[] => {
        const reachable = mesh.members()
        const first = firstHosts.filter((host) => reachable.includes(host))
        return [...first, ...reachable.filter((host) => !first.includes(host))]
      }
      const fetch = exchange.partFetcher(image, hosts)
      await pullImage(store, image, {
        fetch,
        onProgress: reportProgress,
        signal,
        ...(accept === undefined ? {} : { accept })
      })
    }
    const done = run().finally(() => this.#pulls.delete(image))
    const pull: Pull = { done, stop, waiting: new Set(), progress: null }
    this.#pulls.set(image, pull)
    return pull
  }
}

/** Rejects with the signal's reason when it aborts. */
function rejectOnAbort(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    const fail = (): void => reject(signal.reason as Error)
    if (signal.aborted) fail()
    else signal.addEventListener('abort', fail, { once: true })
  })
}
