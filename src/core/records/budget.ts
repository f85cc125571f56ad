/**
 * Limits how often a host forwards records of one key by gossip. Each author has a token bucket (RFC 2697's committed
 * rate, in records). Each branch of the chain above the author has a larger one, so that an admin gains nothing by
 * creating many keys. Synchronisation still spreads the other records, only slower.
 */
import type { Chain } from '../admission/chain.ts'
import type { PublicKey } from '../base/ids.ts'

/** Records that an author can publish at once. */
export const authorBurst = 8
/** Time in which an author earns another record, ms. */
export const msPerAuthorRecord = 5000
/** The same limits for all authors below one host or token together. */
export const branchBurst = 1024
export const msPerBranchRecord = 20
/**
 * Maximum number of buckets; enough for 10,000 hosts with owner keys. The least recently used buckets are dropped, and
 * are full when they are used again.
 */
export const maxBuckets = 32_768

interface Bucket {
  level: number
  at: number
}

export class AuthorRateLimit {
  readonly #authors = new Map<PublicKey, Bucket>()
  readonly #branches = new Map<PublicKey, Bucket>()

  /**
   * Returns whether another record of this author can be forwarded now, and counts it. `now` is any clock in ms that
   * never goes back. The mesh root (null) has no limit.
   */
  take(chain: Chain | null, now: number): boolean {
    if (chain === null) return true
    const buckets = [level(this.#authors, chain.subject, authorBurst, msPerAuthorRecord, now)]
    // The founding link stands for the whole mesh, not for a branch.
    for (const link of chain.path.slice(1, -1)) {
      buckets.push(level(this.#branches, link.subject, branchBurst, msPerBranchRecord, now))
    }
    if (buckets.some((bucket) => bucket.level < 1)) return false
    for (const bucket of buckets) bucket.level -= 1
    return true
  }
}

function level(
  buckets: Map<PublicKey, Bucket>,
  key: PublicKey,
  burst: number,
  refillMs: number,
  now: number
): Bucket {
  const bucket = buckets.get(key) ?? { level: burst, at: now }
  bucket.level = Math.min(burst, bucket.level + Math.max(0, now - bucket.at) / refillMs)
  bucket.at = now
  buckets.delete(key)
  if (buckets.size >= maxBuckets) buckets.delete(buckets.keys().next().value as PublicKey)
  buckets.set(key, bucket)
  return bucket
}

/**
 * After it forwards a message, gossipsub announces its id to this many further peers, in this many heartbeats. Its defaults
 * are a quarter of all peers in three heartbeats, which costs more than the records themselves.
 */
export const announcedPeers = 6
export const announcementRounds = 1
