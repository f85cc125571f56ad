/**
 * Token bucket: allows a burst, then a steady rate.
 */
export class TokenBucket {
  readonly #burst: number
  readonly #perSecond: number
  /** Negative after an overdraft. */
  #tokens: number
  /** Time of the last refill in ms of the monotonic clock. */
  #filledAt = 0

  constructor(burst: number, perSecond: number) {
    this.#burst = burst
    this.#perSecond = perSecond
    this.#tokens = burst
  }

  /** Takes one token; returns false if none is left. */
  take(nowMs: number): boolean {
    this.#refill(nowMs)
    if (this.#tokens < 1) return false
    this.#tokens -= 1
    return true
  }

  /** Takes `count` tokens even if fewer are left; returns the time in ms until the overdraft is refilled. */
  overdraw(count: number, nowMs: number): number {
    this.#refill(nowMs)
    this.#tokens -= count
    return Math.max(0, (-this.#tokens / this.#perSecond) * 1000)
  }

  #refill(nowMs: number): void {
    this.#tokens = Math.min(this.#burst, this.#tokens + ((nowMs - this.#filledAt) / 1000) * this.#perSecond)
    this.#filledAt = nowMs
  }
}

/**
 * One token bucket per peer. Above `maxPeers`, the least recently used bucket is dropped; its peer later starts with a
 * full one.
 */
export class TokenBuckets {
  readonly #burst: number
  readonly #perSecond: number
  readonly #maxPeers: number
  readonly #buckets = new Map<string, TokenBucket>()

  constructor(burst: number, perSecond: number, maxPeers: number) {
    this.#burst = burst
    this.#perSecond = perSecond
    this.#maxPeers = maxPeers
  }

  get(peer: string): TokenBucket {
    const bucket = this.#buckets.get(peer) ?? new TokenBucket(this.#burst, this.#perSecond)
    this.#buckets.delete(peer)
    if (this.#buckets.size >= this.#maxPeers)
      this.#buckets.delete(this.#buckets.keys().next().value as string)
    this.#buckets.set(peer, bucket)
    return bucket
  }
}
