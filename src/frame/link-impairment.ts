/**
 * Simulates one direction of a link: decides when each frame arrives, and which frames are lost, duplicated or
 * reordered. Time and random numbers are inputs.
 */
import { type DropCounters, type DropIndex, dropReason } from './drops.ts'
import { LinkRandom } from './link-random.ts'

/** Settings of a link, applied to each direction. */
export interface LinkImpairment {
  readonly delayMs: number
  /** Largest deviation from the delay; the order of frames is kept. */
  readonly jitterMs: number
  /** A share of all frames, 0 to 1. */
  readonly loss: number
  readonly duplicate: number
  /** Share of frames that skip the delay and overtake earlier frames. */
  readonly reorder: number
  /** Bits of Ethernet frames per second; Infinity: unlimited. */
  readonly rateBps: number
  /**
   * Number of frames that can wait for transmission at the limited rate; further frames are dropped. At most {@link
   * maxQueueFrames}.
   */
  readonly queueFrames: number
  /** Seed of the random decisions; null: they are not repeatable. */
  readonly seed: number | null
  /** Drops every frame. */
  readonly down: boolean
}

/** A link without any impairment. */
export const noImpairment: LinkImpairment = {
  delayMs: 0,
  jitterMs: 0,
  loss: 0,
  duplicate: 0,
  reorder: 0,
  rateBps: Infinity,
  queueFrames: 100,
  seed: null,
  down: false
}

/** Longest queue; it takes 16 bytes per frame and port. */
export const maxQueueFrames = 4096

/** Arrival time of a dropped frame. */
export const lost = -1

export class LinkDirection {
  readonly #unseeded: () => number
  #seeded: LinkRandom | null = null
  readonly #drops: DropCounters
  #settings: LinkImpairment = noImpairment
  /** Whether frames pass without any impairment. */
  isTransparent = true
  /** Ring buffer of the times at which waiting frames start transmission, in order; empty if the rate is unlimited. */
  #leaves = new Float64Array(0)
  #head = 0
  #waiting = 0
  /** End of the last transmission, ms. */
  #busyUntil = 0
  /** Arrival time of the last frame that was not reordered, ms. Later frames do not arrive before it. */
  #lastDue = 0

  constructor(random: () => number, drops: DropCounters) {
    this.#unseeded = random
    this.#drops = drops
  }

  /** Changes the settings for all later frames. */
  set(settings: LinkImpairment): void {
    this.#settings = settings
    this.isTransparent = Object.entries(noImpairment).every(
      ([setting, value]) =>
        setting === 'queueFrames' || setting === 'seed' || settings[setting as keyof LinkImpairment] === value
    )
    // The sequences continue while the seed stays, so that a change does not repeat earlier decisions.
    if (settings.seed !== this.#seeded?.seed)
      this.#seeded = settings.seed === null ? null : new LinkRandom(settings.seed)
    const queue = Number.isFinite(settings.rateBps)
      ? Math.max(1, Math.min(settings.queueFrames, maxQueueFrames))
      : 0
    this.#leaves = new Float64Array(queue)
    this.#head = this.#waiting = 0
    this.#busyUntil = this.#lastDue = 0
  }

  /** Names the frame of the next decisions, which matters only with a seed. */
  select(memory: Uint8Array, at: number, length: number): void {
    this.#seeded?.select(memory, at, length)
  }

  /** Returns when a frame that is sent now arrives, ms, or {@link lost}. */
  schedule(nowMs: number, bytes: number): number {
    const { delayMs, jitterMs, loss, reorder, rateBps, down } = this.#settings
    if (down) return this.#drop(dropReason['link-down'])
    if (loss > 0 && this.#random() < loss) return this.#drop(dropReason['link-loss'])
    const transmittedAt = rateBps === Infinity ? nowMs : this.#transmit(nowMs, (bytes * 8_000) / rateBps)
    if (transmittedAt < 0 || (reorder > 0 && this.#random() < reorder)) return transmittedAt
    const jitter = jitterMs === 0 ? 0 : (2 * this.#random() - 1) * jitterMs
    this.#lastDue = Math.max(transmittedAt, this.#lastDue, transmittedAt + delayMs + jitter)
    return this.#lastDue
  }

  /** Returns whether the frame just scheduled arrives twice. */
  duplicates(): boolean {
    const { duplicate } = this.#settings
    return duplicate > 0 && this.#random() < duplicate
  }

  /** Returns the end of a transmission of `takesMs`, or {@link lost} if the queue is full. */
  #transmit(nowMs: number, takesMs: number): number {
    const leaves = this.#leaves
    while (this.#waiting > 0 && (leaves[this.#head] as number) <= nowMs) {
      this.#head = (this.#head + 1) % leaves.length
      this.#waiting--
    }
    // The frame in transmission does not count as waiting.
    if (this.#waiting > 0 && this.#waiting >= leaves.length) return this.#drop(dropReason['link-queue'])
    const startsAt = Math.max(nowMs, this.#busyUntil)
    this.#busyUntil = startsAt + takesMs
    if (startsAt > nowMs) leaves[(this.#head + this.#waiting++) % leaves.length] = startsAt
    return this.#busyUntil
  }

  #random(): number {
    return this.#seeded === null ? this.#unseeded() : this.#seeded.next()
  }

  #drop(reason: DropIndex): typeof lost {
    this.#drops.add(reason)
    return lost
  }
}
