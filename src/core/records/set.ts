/**
 * Holds all records of a host: one for each (kind, author, key). Merging does not depend on the order or the number of
 * copies received, so hosts with the same input have the same set. The clock has one effect: records dated more than
 * ten minutes ahead, or expired for more than ten minutes, are rejected. Quotas far above normal use limit the memory.
 *
 * Invariant: no record is stored whose author is revoked, except revocations and handovers.
 */
import { type Chain, inviteOf } from '../admission/chain.ts'
import { withSignatureCache } from '../admission/signature-cache.ts'
import type { Crypto, PublicKey, ViolinId, WallTime } from '../base/ids.ts'
import type { RecordKind } from './format/bodies.ts'
import { RecordHistory } from './history.ts'
import { Quota } from './quota.ts'
import {
  type HandoverRecord,
  type InvalidRecord,
  type RecordName,
  type RevocationRecord,
  type Scope,
  type SignedRecord,
  type ViolinRecord,
  isInvalidRecord,
  maxRecordKinds,
  verifyRecord,
  maxRecordBytes
} from './record.ts'
import { Revocations, isRevoking } from './revocation/revocations.ts'
import { SlotClaims } from './slots.ts'
import { type ShareNode, type Tree, expiringBy, find, insert, recordsOf, remove, subtree } from './tree.ts'

/** How far clocks may differ, ms. */
export const clockToleranceMs: number = 10 * 60_000
/** Remembered versions of VIOLINs that this host no longer holds; the oldest are dropped first. */
const maxDropped = 1024
const maxDroppedBytes = maxDropped * maxRecordBytes

export type IgnoredReason = 'known' | 'not-newer' | 'expired' | 'too-new' | 'revoked' | 'quota' | 'unwanted'

/** Result of a merge, as gossip needs it. */
export type MergeResult =
  /** Stored, and to be forwarded. `replaced` is the former version. */
  | {
      readonly verdict: 'accepted'
      readonly reason: ''
      readonly record: SignedRecord
      /** Removed records: the former version, and all that a revocation covers. */
      readonly removed: readonly SignedRecord[]
    }
  /** Nothing changed, and the sender made no mistake. */
  | { readonly verdict: 'ignored'; readonly reason: IgnoredReason; readonly record: SignedRecord }
  /** The bytes are invalid. */
  | { readonly verdict: 'rejected'; readonly reason: string; readonly record: null }

/** Records that are synchronised together: revocations before the hosts that they may remove, then each VIOLIN. */
export type Domain = MeshDomain | ViolinId
type MeshDomain = (typeof meshDomains)[number]
/** In wire order: the index is the number. */
export const meshDomains = ['revocations', 'hosts', 'handovers'] as const

export function isMeshDomain(domain: Domain): domain is MeshDomain {
  return (meshDomains as readonly string[]).includes(domain)
}

export interface RecordSetOptions {
  readonly root: PublicKey
  readonly crypto: Crypto
  /**
   * Decodes and verifies records. Many sets in one process can share a function that caches results. Default:
   * verifyRecord.
   */
  readonly verify?: (bytes: Uint8Array) => SignedRecord | InvalidRecord
  /** Shares the nodes of trees between sets: {@link sharedNodes}. */
  readonly share?: ShareNode
}

export class RecordSet {
  readonly root: PublicKey
  readonly crypto: Crypto
  readonly history: RecordHistory
  readonly #options: RecordSetOptions
  readonly #open: (bytes: Uint8Array) => SignedRecord | InvalidRecord
  readonly #share: ShareNode
  readonly #trees: Map<Domain, Tree>
  readonly #claims: SlotClaims
  readonly #quota: Quota
  #revocations: Revocations
  /**
   * Versions of VIOLINs that this host no longer holds, by domain and key, so that a host with old records cannot
   * restore them.
   */
  readonly #dropped: Map<string, ViolinRecord>
  #revision = 0

  constructor(options: RecordSetOptions, from?: RecordSet) {
    const { root, crypto, verify: open, share } = options
    this.root = root
    this.crypto = crypto
    this.history = from?.history ?? new RecordHistory()
    this.#options = options
    this.#share = share ?? ((node) => node)
    this.#trees = new Map(from === undefined ? [] : from.#trees)
    this.#claims = new SlotClaims(crypto, this.#share, from === undefined ? undefined : from.#claims)
    this.#quota = new Quota(from === undefined ? undefined : from.#quota)
    this.#revocations = from === undefined ? new Revocations() : from.#revocations
    this.#dropped = new Map(from === undefined ? [] : from.#dropped)
    if (open !== undefined) {
      this.#open = open
      return
    }
    const linkCrypto = withSignatureCache(crypto)
    this.#open = (bytes) => verifyRecord(bytes, root, crypto, linkCrypto)
  }

  /** Returns a copy, which shares its records with this set. */
  fork(): RecordSet {
    return new RecordSet(this.#options, this)
  }

  get size(): number {
    let size = 0
    for (const tree of this.#trees.values()) size += tree.count
    return size
  }

  /** Increases with every change. */
  get revision(): number {
    return this.#revision
  }

  get revocations(): Revocations {
    return this.#revocations
  }

  /** Claims to slots of invites, and the hosts that keep them. */
  get slotClaims(): SlotClaims {
    return this.#claims
  }

  /**
   * Checks the bytes of a record and stores it if it is new and `isWanted` (default: every valid one). Never throws for
   * hostile bytes. A record that `signRecord` returned is not checked again.
   */
  merge(
    bytes: Uint8Array | SignedRecord,
    now: WallTime,
    isWanted?: (record: SignedRecord) => boolean
  ): MergeResult {
    const result = this.#merge(bytes, now, isWanted)
    if (result.verdict !== 'accepted' || !isRevoking(result.record)) return result
    return { ...result, removed: [...result.removed, ...this.#removeRevoked()] }
  }

  /**
   * Merges records that arrived together. Removes revoked records only at the end, so that a revocation which the same
   * records overrule has no effect. `removed` of the results has only former versions.
   */
  mergeAll(
    records: readonly Uint8Array[],
    now: WallTime,
    isWanted?: (record: SignedRecord) => boolean
  ): { readonly results: readonly MergeResult[]; readonly revoked: readonly SignedRecord[] } {
    const before = this.#revocations
    const results = records.map((bytes) => this.#merge(bytes, now, isWanted))
    return { results, revoked: this.#revocations === before ? [] : this.#removeRevoked() }
  }

  #merge(
    bytes: Uint8Array | SignedRecord,
    now: WallTime,
    isWanted?: (record: SignedRecord) => boolean
  ): MergeResult {
    const record = bytes instanceof Uint8Array ? this.#open(bytes) : bytes
    if (isInvalidRecord(record)) return { verdict: 'rejected', reason: record.reason, record: null }
    const formerRecord = find(this.tree(domainOf(record)), treeKeyOf(record), treeKeyOf)
    const reason =
      isWanted?.(record) === false
        ? 'unwanted'
        : this.#rejectionReason(record, formerRecord, now, isWanted !== undefined)
    if (reason !== null) return { verdict: 'ignored', reason, record }
    if (formerRecord !== null) {
      this.#delete(formerRecord)
      this.history.noteReplaced(formerRecord, record)
    }
    if (record.kind === 'violin') this.#dropped.delete(nameOf(record))
    this.#store(record)
    if (isRevoking(record)) this.#addRevoking(record)
    return { verdict: 'accepted', reason: '', record, removed: formerRecord === null ? [] : [formerRecord] }
  }

  /** `again`: also accepts a dropped record, because the owner's key may have been added to this host since then. */
  #rejectionReason(
    record: SignedRecord,
    formerRecord: SignedRecord | null,
    now: WallTime,
    again: boolean
  ): IgnoredReason | null {
    const knownRecord =
      formerRecord ?? (record.kind === 'violin' ? this.#dropped.get(nameOf(record)) : undefined)
    const isKnown = knownRecord?.hash === record.hash
    if (isKnown && (formerRecord !== null || !again)) return 'known'
    // A revocation applies at once, because a date from a fast clock would delay it unnoticed.
    if (!isRevoking(record) && record.issuedAt > now + clockToleranceMs) return 'too-new'
    if (hasEnded(record, now)) return 'expired'
    if (!isRevoking(record) && this.isRevoked(record.chain)) return 'revoked'
    if (knownRecord !== undefined && !isKnown && !supersedes(record, knownRecord)) return 'not-newer'
    return this.#quota.admits(record, formerRecord) ? null : 'quota'
  }

  /**
   * Removes records that expired longer ago than clocks may differ; returns them. An old deletion moves to {@link
   * dropped}, where it no longer counts for the quota of its owner.
   */
  removeExpired(now: WallTime): readonly SignedRecord[] {
    const ended = [...this.#trees.values()].flatMap((tree) => [...expiringBy(tree, now - clockToleranceMs)])
    for (const record of ended) {
      this.#delete(record)
      if (record.kind === 'revocation') this.#revocations = this.#revocations.without(record)
    }
    const endedDropped = [...this.#dropped.values()].filter((record) => hasEnded(record, now))
    for (const record of endedDropped) this.#dropped.delete(nameOf(record))
    const isOldDeletion = (record: SignedRecord): boolean =>
      record.kind === 'violin' && record.body.ended !== null && record.expiresAt <= now
    const deleted = this.violins().filter((violin) => this.entries(violin).some(isOldDeletion))
    return [...ended, ...endedDropped, ...deleted.flatMap((violin) => this.dropViolin(violin))]
  }

  /**
   * Removes all records of a VIOLIN that this host no longer holds; returns them. Their versions are remembered ({@link
   * dropped}), so that older ones are not accepted again. The result includes the versions that this displaces.
   */
  dropViolin(violin: ViolinId): readonly SignedRecord[] {
    const records = this.entries(violin)
    for (const record of records) {
      this.#delete(record)
      if (record.kind === 'violin') this.#dropped.set(nameOf(record), record)
    }
    let bytes = 0
    const isExcess = (record: ViolinRecord, newer: number): boolean =>
      (bytes += record.bytes.length) > maxDroppedBytes || newer >= maxDropped
    const excess = this.dropped.toReversed().filter(isExcess).toReversed()
    for (const record of excess) this.#dropped.delete(nameOf(record))
    return [...records, ...excess]
  }

  /** Returns the last versions of VIOLINs that this host no longer holds. */
  get dropped(): readonly ViolinRecord[] {
    return [...this.#dropped.values()]
  }

  get<K extends RecordKind>(
    kind: K,
    author: PublicKey,
    key: string
  ): Extract<SignedRecord, { kind: K }> | null {
    const treeKey = treeKeyOf({ kind, author, key })
    const record = find(this.tree(domainOf({ kind, key })), treeKey, treeKeyOf)
    return record as Extract<SignedRecord, { kind: K }> | null
  }

  *all(): Generator<SignedRecord, void, void> {
    for (const tree of this.#trees.values()) yield* recordsOf(tree)
  }

  /** Returns the records of a scope. Their order depends only on the records themselves. */
  entries(scope: Scope): readonly SignedRecord[] {
    const domains: readonly Domain[] = scope === 'mesh' ? meshDomains : [scope]
    return domains.flatMap((domain) => [...recordsOf(this.tree(domain))])
  }

  /** Returns the VIOLINs with any record. */
  violins(): readonly ViolinId[] {
    return [...this.#trees.keys()].filter((domain) => !isMeshDomain(domain)) as ViolinId[]
  }

  /** Returns whether there is any record of a VIOLIN. */
  hasViolin(violin: ViolinId): boolean {
    return this.#trees.has(violin)
  }

  /** Returns the records of a domain in order of {@link treeKeyOf}; a new tree after each change. */
  tree(domain: Domain): Tree | null {
    return this.#trees.get(domain) ?? null
  }

  /** Returns whether a chain is revoked. The mesh root's (null) never is. */
  isRevoked(chain: Chain | null): boolean {
    return this.revocationOf(chain) !== null
  }

  /** Returns a revocation that covers this chain; null: none does. */
  revocationOf(chain: Chain | null): RevocationRecord | null {
    return chain === null ? null : this.#revocations.covering(chain)
  }

  /**
   * Returns whether a host is a member only by an invite that was cancelled. The cancellation itself revokes no host
   * that joined before.
   */
  isInviteCancelled(chain: Chain): boolean {
    const invite = inviteOf(chain)
    return invite !== null && this.#revocations.ofKey(invite.subject, chain) !== null
  }

  /** Returns the chain of a host key from its record, or from the revocation that removed it; null: unknown. */
  chainOf(host: PublicKey): Chain | null {
    const hostRecord = this.get('host', host, '')
    if (hostRecord !== null) return hostRecord.chain
    for (const record of recordsOf(subtree(this.tree('revocations'), host, treeKeyOf)))
      if (record.kind === 'revocation' && record.target !== null) return record.target
    return null
  }

  /** Returns the used slots of one invite with the host that keeps each. */
  usedSlots(token: PublicKey): ReadonlyMap<number, PublicKey> {
    return this.#claims.usedSlots(token)
  }

  #addRevoking(record: RevocationRecord | HandoverRecord): void {
    const before = new Set(this.#revocations.overruled())
    this.#revocations = this.#revocations.with(record)
    // A revoked admin could otherwise take the slots of members, with the chains in its revocations.
    for (const one of this.#revocations.overruled()) if (!before.delete(one)) this.#claims.remove(one)
    for (const one of before) if (this.get('revocation', one.author, one.key) === one) this.#claims.add(one)
  }

  #removeRevoked(): readonly SignedRecord[] {
    const revoked = [...this.all()].filter((one) => !isRevoking(one) && this.isRevoked(one.chain))
    for (const one of revoked) this.#delete(one)
    return revoked
  }

  #store(record: SignedRecord): void {
    const domain = domainOf(record)
    this.#trees.set(domain, insert(this.tree(domain), record, treeKeyOf, this.#share))
    this.#claims.add(record)
    this.#quota.count(record, 1)
    this.#revision++
  }

  #delete(record: SignedRecord): void {
    const domain = domainOf(record)
    const tree = remove(this.tree(domain), treeKeyOf(record), treeKeyOf, this.#share)
    if (tree === null) this.#trees.delete(domain)
    else this.#trees.set(domain, tree)
    this.#claims.remove(record)
    this.#quota.count(record, -1)
    this.#revision++
  }
}

/** Returns the domain with which this record is synchronised. */
export function domainOf({ kind, key }: Pick<RecordName, 'kind' | 'key'>): Domain {
  if (kind === 'revocation') return 'revocations'
  if (kind === 'handover') return 'handovers'
  return kind === 'host' || key === '' ? 'hosts' : (key as ViolinId)
}

/** Returns the key of a record within its domain, in hex digits; all versions of a record have the same key. */
export function treeKeyOf(record: RecordName): string {
  const { author, key } = record
  switch (record.kind) {
    case 'host':
      return author
    case 'revocation':
    case 'handover':
      return key + author
    case 'violin':
      return `${author}0`
    case 'runs':
      return `${author}1`
    case 'entry':
      return `${author}5`
    case 'role-handover':
      return `${author}6`
    case 'unknown':
      return author + record.kindNumber.toString(maxRecordKinds)
  }
}

function nameOf(record: ViolinRecord): string {
  return `${record.key} ${record.author}`
}

/** Returns whether a record expired so long ago that no clock within tolerance still accepts it. */
function hasEnded(record: SignedRecord, now: WallTime): boolean {
  return record.endsAt + clockToleranceMs <= now
}

/**
 * Returns whether record `a` replaces record `b` with the same key. The deletion of a VIOLIN replaces every version.
 * Revocations are permanent: of two, the wider one wins, then a proven one, then the longer one. Otherwise the higher
 * version wins, then the lower hash. This is a total order.
 */
export function supersedes(a: SignedRecord, b: SignedRecord): boolean {
  const ofA = rankOf(a)
  const ofB = rankOf(b)
  const index = ofA.findIndex((rank, i) => rank !== ofB[i])
  return index < 0 ? a.hash < b.hash : (ofA[index] as number) > (ofB[index] as number)
}

function rankOf(record: SignedRecord): readonly number[] {
  switch (record.kind) {
    case 'violin':
      return [record.body.ended === null ? 0 : 1, record.version]
    case 'revocation':
      return [record.body.andBelow ? 1 : 0, record.target === null ? 0 : 1, record.expiresAt, record.version]
    case 'host':
    case 'runs':
    case 'handover':
    case 'entry':
    case 'role-handover':
    case 'unknown':
      return [record.version]
  }
}
