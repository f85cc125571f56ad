/**
 * Limits the stored records of each author, and of all authors below one host or token together, so that an admin gains
 * nothing by creating many keys.
 */
import type { PublicKey } from '../base/ids.ts'
import { isLargeRecord, type SignedRecord } from './record.ts'

/** VIOLINs of one owner key. */
export const maxViolinsPerOwner = 64
/** Bytes of one author's records. */
export const maxBytesPerAuthor: number = 4 * 1024 * 1024
/** Limits for a branch of the chain: 10,000 hosts with records of 2 KB need 20 MB. */
export const maxViolinsPerBranch = 1024
export const maxBytesPerBranch: number = 64 * 1024 * 1024
/**
 * Bytes of records of unknown kinds. They count separately, so that they cannot displace records that this release
 * uses.
 */
export const maxUnknownBytesPerAuthor: number = 1024 * 1024
export const maxUnknownBytesPerBranch: number = 16 * 1024 * 1024
/** Bytes of large records. They count separately from the small ones. */
export const maxLargeBytesPerAuthor: number = 16 * 1024 * 1024
const maxLargeBytesPerBranch: number = 64 * 1024 * 1024

interface Used {
  readonly largeBytes: number
  readonly bytes: number
  readonly unknownBytes: number
  readonly violins: number
}

const limitsOfAuthor: Used = {
  bytes: maxBytesPerAuthor,
  largeBytes: maxLargeBytesPerAuthor,
  unknownBytes: maxUnknownBytesPerAuthor,
  violins: maxViolinsPerOwner
}
const limitsOfBranch: Used = {
  bytes: maxBytesPerBranch,
  largeBytes: maxLargeBytesPerBranch,
  unknownBytes: maxUnknownBytesPerBranch,
  violins: maxViolinsPerBranch
}
const nothing: Used = { bytes: 0, largeBytes: 0, unknownBytes: 0, violins: 0 }

export class Quota {
  /** Host records are not counted: each key has at most one, so most keys need no entry. */
  readonly #authors: Map<PublicKey, Used>
  readonly #branches: Map<PublicKey, Used>

  constructor(from?: Quota) {
    this.#authors = new Map(from === undefined ? [] : from.#authors)
    this.#branches = new Map(from === undefined ? [] : from.#branches)
  }

  /** Returns whether a record may be stored in place of its former version. */
  admits(record: SignedRecord, replaced: SignedRecord | null): boolean {
    const added = replaced === null ? useOf(record) : sum(useOf(record), useOf(replaced), -1)
    const author = this.#authors.get(record.author) ?? nothing
    if (record.kind !== 'host' && exceeds(author, added, limitsOfAuthor)) return false
    return branchesOf(record).every(
      (key) => !exceeds(this.#branches.get(key) ?? nothing, added, limitsOfBranch)
    )
  }

  /** Notes that a record was added (1) or removed (-1). */
  count(record: SignedRecord, sign: 1 | -1): void {
    if (record.kind !== 'host') add(this.#authors, record.author, record, sign)
    for (const key of branchesOf(record)) add(this.#branches, key, record, sign)
  }
}

/** Returns whether a value exceeds its limit by growing; smaller and equal values are always accepted. */
function exceeds(used: Used, more: Used, limits: Used): boolean {
  const isAbove = (what: keyof Used): boolean => more[what] > 0 && used[what] + more[what] > limits[what]
  return isAbove('bytes') || isAbove('largeBytes') || isAbove('unknownBytes') || isAbove('violins')
}

function add(all: Map<PublicKey, Used>, key: PublicKey, record: SignedRecord, sign: 1 | -1): void {
  const used = sum(all.get(key) ?? nothing, useOf(record), sign)
  if (used.bytes + used.largeBytes + used.unknownBytes === 0) all.delete(key)
  else all.set(key, used)
}

function sum(used: Used, more: Used, sign: 1 | -1): Used {
  return {
    bytes: used.bytes + sign * more.bytes,
    largeBytes: used.largeBytes + sign * more.largeBytes,
    unknownBytes: used.unknownBytes + sign * more.unknownBytes,
    violins: used.violins + sign * more.violins
  }
}

function useOf(record: SignedRecord): Used {
  const { length } = record.bytes
  return record.kind === 'unknown'
    ? { ...nothing, unknownBytes: length }
    : { ...nothing, [isLargeRecord(record) ? 'largeBytes' : 'bytes']: length, violins: liveViolins(record) }
}

/** Returns the hosts and tokens above an author, except the founding host, whose branch is the whole mesh. */
function branchesOf({ chain }: SignedRecord): readonly PublicKey[] {
  return chain === null ? [] : chain.path.slice(1, -1).map(({ subject }) => subject)
}

/** Returns 1 for the record of a VIOLIN that still exists. A deleted one counts only by its bytes. */
function liveViolins(record: SignedRecord): 0 | 1 {
  return record.kind === 'violin' && record.body.ended === null ? 1 : 0
}
