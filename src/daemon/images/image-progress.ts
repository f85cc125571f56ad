/** Shows how far a download of an image is. */
import type { ImageHash } from '#core/spec/image.ts'
import type { PullProgress } from '#images/pull.ts'

/** Minimum interval between progress reports. */
export const progressIntervalMs = 500

/** Iterates over the progress of a pull. A slow reader gets only the latest progress. */
export class LatestProgress {
  #last: PullProgress | null = null
  #ended = false
  #wake: () => void = () => undefined

  set(progress: PullProgress): void {
    this.#last = progress
    this.#wake()
  }

  end(): void {
    this.#ended = true
    this.#wake()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<PullProgress> {
    let reportedAt = -Infinity
    while (!this.#ended) {
      const last = this.#last
      if (last !== null && performance.now() - reportedAt >= progressIntervalMs) {
        this.#last = null
        reportedAt = performance.now()
        yield last
      } else await new Promise<void>((resolve) => (this.#wake = resolve))
    }
  }
}

export function progressText(image: ImageHash, progress: PullProgress): string {
  return `${shortHash(image)}: ${sizeText(progress)}`
}

/** Formats how much of an image this host has. */
export function sizeText({ bytes, totalBytes }: PullProgress): string {
  return `${mib(bytes)} of ${mib(totalBytes)} MiB`
}

export function mib(bytes: number): number {
  return Math.ceil(bytes / 2 ** 20)
}

export function shortHash(image: ImageHash): string {
  return image.slice(0, 12)
}
