/**
 * Synchronises the records of two hosts: finds the records that one of them lacks, and sends them. Uses range-based set
 * reconciliation (Meyer 2022) over the digits of the records' keys. Request and answer have the same format, and
 * neither side keeps state in between. The requester continues until it has nothing more to send or to request.
 *
 * A range contains the records whose keys begin with a prefix. If the fingerprints of a range differ, the answer to a
 * large range contains the fingerprints of its 16 parts. The answer to a small range lists its records, first by short
 * ids. The other side sends the records that are not listed, and requests those that it lacks. Handovers come first, then
 * revocations, hosts and VIOLINs. If a message reaches its maximum size, the next round continues. Fingerprints omit
 * records that expire within ten minutes, so that clocks may differ.
 */
import { deltaToWire, expandedBytes, readDelta, rebuildRecord } from './delta.ts'
import { hex, unhex } from '../base/derive.ts'
import { ViolinError } from '../base/errors.ts'
import type { WallTime } from '../base/ids.ts'
import { readViolin, violinToWire } from './format/bodies.ts'
import {
  MalformedDataError,
  concatBytes,
  decodeCbor,
  encodeCbor,
  readBytes,
  readInteger,
  readList,
  readText
} from '../base/cbor.ts'
import { type Delta, mayHaveDelta, minDeltaBytes, type RecordHistory } from './history.ts'
import { type Scope, type SignedRecord, maxLargeRecordBytes, maxTime, maxRecordBytes } from './record.ts'
import {
  type Domain,
  type RecordSet,
  clockToleranceMs,
  domainOf,
  isMeshDomain,
  meshDomains,
  treeKeyOf
} from './set.ts'
import { type Tree, partsOf, recordsOf, summaryAfter, subtree } from './tree.ts'

/** Maximum bytes of records in one message, which take some 40 ms to verify. Longer records have room of their own. */
const recordsPage: number = 128 * 1024
const maxExpandedBytes = recordsPage + maxLargeRecordBytes
/** Statements about ranges in one message. */
const maxItems = 1024
/** Ranges up to this size are listed, larger ones are split into 16. */
const maxListed = 32
/** A received list is compared with at most this many own records; a larger range is split first. */
const maxCompared = 128
/** Longest prefix: a key has one digit and at most two ids. */
const maxPrefix = 129
/** Bytes of a fingerprint and of a short id; long ids distinguish two records with the same short id. */
const shortBytes = 16
const longBytes = 32
/** Longest message, bytes; a server of the protocol must accept it. */
export const maxSyncBytes: number = maxExpandedBytes + maxItems * (maxListed * longBytes + maxPrefix + 48)
/** Maximum rounds of one synchronisation. */
export const maxSyncRounds = 256

type IdBytes = typeof shortBytes | typeof longBytes

/** A statement about the records whose key begins with `prefix`. */
type Item = { readonly domain: Domain; readonly prefix: string } & (
  | { readonly kind: 'range'; readonly fingerprint: string }
  /** Fingerprints of the 16 parts, by the next digit. */
  | { readonly kind: 'parts'; readonly fingerprints: readonly string[] }
  /** All records of the range: beginnings of their hashes, hex. `have` answers a `list`, and asks for deltas. */
  | { readonly kind: 'list' | 'have'; readonly idBytes: IdBytes; readonly ids: readonly string[] }
  /** Records that the other side should send. */
  | { readonly kind: 'want'; readonly idBytes: IdBytes; readonly ids: readonly string[] }
)

type Listing = Extract<Item, { kind: 'list' | 'have' }>

interface Message {
  /** The sender's time, for the comparison of clocks. */
  readonly now: WallTime
  readonly items: readonly Item[]
  readonly records: readonly Uint8Array[]
  readonly deltas: readonly Delta[]
}

/** Changes that one message caused here. */
export interface SyncResult {
  readonly accepted: readonly SignedRecord[]
  /** Records that the accepted ones removed: former versions, and revoked records. */
  readonly removed: readonly SignedRecord[]
  /** Number of invalid records, which are the other side's fault. */
  readonly rejected: number
  /** The other side's time when it wrote the message. */
  readonly remoteTime: WallTime
}

/** What the other side may read and write, and which of its records are accepted. */
export interface SyncAccess {
  readonly allows: (scope: Scope) => boolean
  readonly wants: (record: SignedRecord) => boolean
  /**
   * Returns whether a received record shows that the other side holds the VIOLIN, or once held it. If it does, a newer
   * record is accepted, and an older one is answered with the current record. So a host that was offline learns that it
   * was removed from the VIOLIN.
   */
  readonly provesHolder: (record: SignedRecord) => boolean
}

/** Creates the first request for these scopes. The caller only passes scopes that both sides hold. */
export function syncRequest(set: RecordSet, scopes: readonly Scope[], now: WallTime): Uint8Array {
  const digest = new Digest(set, now)
  const ofMesh: readonly Domain[] = ['handovers', 'revocations', 'hosts']
  const domains = scopes.flatMap((scope) => (scope === 'mesh' ? ofMesh : [scope]))
  const items = domains.slice(0, maxItems).map((domain) => digest.range(domain, '', set.tree(domain)))
  return encodeMessage({ now, items, records: [], deltas: [] })
}

/**
 * Answers a request: merges its records and returns the missing ones. `access` is the requester's. Throws ViolinError
 * `refused` for an invalid message.
 */
export function answerSync(
  set: RecordSet,
  bytes: Uint8Array,
  now: WallTime,
  access: SyncAccess
): SyncResult & { readonly answer: Uint8Array } {
  const { synced, reply } = handleMessage(set, bytes, now, access)
  return { ...synced, answer: encodeMessage(reply) }
}

/**
 * Processes an answer: merges its records. `next` is the next request; null: both sides are equal. Throws ViolinError
 * `refused` for an invalid message.
 */
export function applySync(
  set: RecordSet,
  bytes: Uint8Array,
  now: WallTime,
  access: SyncAccess
): SyncResult & { readonly next: Uint8Array | null } {
  const { synced, reply } = handleMessage(set, bytes, now, access)
  const isComplete = reply.items.length + reply.records.length + reply.deltas.length === 0
  return { ...synced, next: isComplete ? null : encodeMessage(reply) }
}

/** Returns the records that a message would make a set verify. Throws ViolinError `refused` for an invalid message. */
export function recordsInSync(set: RecordSet, bytes: Uint8Array, access: SyncAccess): Uint8Array[] {
  return unpack(set, decodeMessage(bytes), access).records
}

/** `withoutBase`: the deltas whose base was replaced after this host had listed it. */
function unpack(
  set: RecordSet,
  message: Message,
  access: SyncAccess
): { records: Uint8Array[]; withoutBase: Delta[] } {
  const deltas = message.deltas.filter(({ violin }) => access.allows(violin))
  const rebuilt = refusingMalformed(() => deltas.map((delta) => rebuildRecord(set, delta)))
  return {
    records: [...rebuilt.filter((one) => one !== null), ...message.records],
    withoutBase: deltas.filter((_, index) => rebuilt[index] === null)
  }
}

function handleMessage(
  set: RecordSet,
  bytes: Uint8Array,
  now: WallTime,
  access: SyncAccess
): { synced: SyncResult; reply: Message } {
  const message = decodeMessage(bytes)
  const allowed = (domain: Domain): boolean => access.allows(isMeshDomain(domain) ? 'mesh' : domain)
  const isAcceptable = (record: SignedRecord): boolean =>
    (allowed(domainOf(record)) || access.provesHolder(record)) && access.wants(record)
  const { records, withoutBase } = unpack(set, message, access)
  const { outdated, beaten, ...taken } = mergeRecords(set, records, now, isAcceptable)
  const reply = new Reply(set, now)
  for (const { violin } of withoutBase) reply.compareAgain(violin)
  for (const record of beaten) reply.beaten(record)
  for (const item of message.items) {
    if (allowed(item.domain)) reply.answer(item)
    // The answer is the same as for an unknown VIOLIN, so that it does not reveal what this host holds. A former holder
    // then sends its records, which prove its role.
    else reply.answerStranger(item)
  }
  for (const record of outdated) {
    const domain = domainOf(record)
    const isHeld = allowed(domain) && set.tree(domain) !== null
    if (!isHeld && access.provesHolder(record)) reply.standing(domain, set.dropped)
  }
  return { synced: { ...taken, remoteTime: message.now }, reply }
}

function mergeRecords(
  set: RecordSet,
  records: readonly Uint8Array[],
  now: WallTime,
  isWanted: (record: SignedRecord) => boolean
): Omit<SyncResult, 'remoteTime'> & {
  readonly outdated: readonly SignedRecord[]
  readonly beaten: readonly SignedRecord[]
} {
  const accepted: SignedRecord[] = []
  const beaten: SignedRecord[] = []
  const outdated: SignedRecord[] = []
  const removed: SignedRecord[] = []
  let rejected = 0
  const { results, revoked } = set.mergeAll(records, now, isWanted)
  for (const merged of results) {
    if (merged.verdict === 'rejected') rejected++
    if (merged.reason === 'not-newer' && merged.record !== null) outdated.push(merged.record)
    if (merged.verdict !== 'accepted') continue
    accepted.push(merged.record)
    removed.push(...merged.removed)
    const { kind, version } = merged.record
    if (kind === 'violin') beaten.push(...merged.removed.filter((former) => former.version === version))
  }
  const gone = new Set(revoked)
  const kept = accepted.filter((record) => !gone.has(record))
  return { accepted: kept, removed: [...removed, ...revoked], rejected, outdated, beaten }
}

/** Describes the ranges of a set at a given time. */
class Digest {
  readonly #set: RecordSet
  /** Records that expire by this time are omitted. */
  readonly #until: number

  constructor(set: RecordSet, now: WallTime) {
    this.#set = set
    this.#until = now + clockToleranceMs
  }

  tree(domain: Domain, prefix: string): Tree | null {
    return subtree(this.#set.tree(domain), prefix, treeKeyOf)
  }

  range(domain: Domain, prefix: string, tree: Tree | null): Item {
    return { kind: 'range', domain, prefix, fingerprint: this.fingerprint(tree) }
  }

  /**
   * Returns the fingerprint of a range in hex, computed from the sum and the number of its hashes; zeros for an empty
   * range.
   */
  fingerprint(tree: Tree | null): string {
    const { count, sum } = summaryAfter(tree, this.#until)
    if (count === 0) return nothing
    const text = sum.toString(16).padStart(64, '0') + count.toString(16).padStart(16, '0')
    return hex(this.#set.crypto.sha256(unhex(text) as Uint8Array).subarray(0, shortBytes))
  }

  /**
   * Returns the visible records, the latest versions of a VIOLIN first. A host drops the other records of an unknown
   * VIOLIN, so they would fill every message.
   */
  inSendingOrder(domain: Domain, tree: Tree | null): Iterable<SignedRecord> {
    if (isMeshDomain(domain)) return this.visibleRecords(tree)
    const rank = ({ kind, issuedAt }: SignedRecord): number => (kind === 'violin' ? issuedAt : -1)
    return Array.from(this.visibleRecords(tree)).toSorted((a, b) => rank(b) - rank(a))
  }

  /** Returns the records that fingerprints include, in order. */
  *visibleRecords(tree: Tree | null): Generator<SignedRecord, void, void> {
    for (const record of recordsOf(tree)) if (record.endsAt > this.#until) yield record
  }
}

const nothing = '0'.repeat(2 * shortBytes)

/** The answer to one message. Each answered statement adds to it, up to the page size. */
class Reply implements Message {
  readonly items: Item[] = []
  readonly records: Uint8Array[] = []
  readonly deltas: Delta[] = []
  readonly now: WallTime
  readonly #digest: Digest
  readonly #history: RecordHistory
  readonly #sent = new Set<string>()
  readonly #room = { short: recordsPage, long: maxLargeRecordBytes }

  constructor(set: RecordSet, now: WallTime) {
    this.#history = set.history
    this.now = now
    this.#digest = new Digest(set, now)
  }

  answer(item: Item): void {
    const { domain, prefix } = item
    const tree = this.#digest.tree(domain, prefix)
    switch (item.kind) {
      case 'range':
        return this.#compare(domain, prefix, tree, item.fingerprint)
      case 'parts': {
        const parts = tree === null ? [] : partsOf(tree, prefix, treeKeyOf)
        for (const [digit, theirs] of item.fingerprints.entries()) {
          this.#compare(domain, prefix + digit.toString(16), parts[digit] ?? null, theirs)
        }
        return
      }
      case 'list':
      case 'have':
        return this.#answerList(item, tree)
      case 'want':
        return this.#answerWant(item, tree)
    }
  }

  /** Answers as if there were no records, because the other side may not learn of any. */
  answerStranger(item: Item): void {
    if (item.kind === 'parts' || (item.kind === 'range' && item.fingerprint !== nothing))
      this.#list(item.domain, '', null, shortBytes)
  }

  /** Sends only the current versions of a VIOLIN, or the last versions before this host dropped it. */
  standing(domain: Domain, dropped: readonly SignedRecord[]): void {
    for (const record of [...recordsOf(this.#digest.tree(domain, '')), ...dropped])
      if (record.kind === 'violin' && record.key === domain) this.#add(record)
  }

  /**
   * Sends a former record that a received one with the same version replaced, because both sides must know both
   * records.
   */
  beaten(record: SignedRecord): void {
    this.#add(record)
  }

  compareAgain(domain: Domain): void {
    this.#addItem(this.#digest.range(domain, '', this.#digest.tree(domain, '')))
  }

  #compare(domain: Domain, prefix: string, tree: Tree | null, theirs: string): void {
    if (this.#digest.fingerprint(tree) === theirs) return
    if (theirs === nothing) this.#sendRecords(domain, prefix, tree, () => true)
    else this.#sendFingerprints(domain, prefix, tree)
  }

  /** Answers a range with more detail. */
  #sendFingerprints(domain: Domain, prefix: string, tree: Tree | null): void {
    if (tree !== null && tree.count > maxListed && prefix.length < maxPrefix) {
      const parts = partsOf(tree, prefix, treeKeyOf)
      const fingerprints = parts.map((part) => this.#digest.fingerprint(part))
      this.#addItem({ kind: 'parts', domain, prefix, fingerprints })
    } else this.#list(domain, prefix, tree, shortBytes)
  }

  #list(
    domain: Domain,
    prefix: string,
    tree: Tree | null,
    idBytes: IdBytes,
    kind: Listing['kind'] = 'list'
  ): void {
    const ids = Array.from(this.#digest.visibleRecords(tree), ({ hash }) => hash.slice(0, 2 * idBytes))
    this.#addItem({ kind, domain, prefix, idBytes, ids })
  }

  #answerList(item: Listing, tree: Tree | null): void {
    const { domain, prefix, idBytes } = item
    if (item.ids.length === 0) return void this.#sendRecords(domain, prefix, tree, () => true)
    if ((tree?.count ?? 0) > maxCompared) return this.#sendFingerprints(domain, prefix, tree)
    const theirs = new Set(item.ids)
    const ownIds = new Set(Array.from(recordsOf(tree), ({ hash }) => hash.slice(0, 2 * idBytes)))
    const isLacking = ({ hash }: SignedRecord): boolean => !theirs.has(hash.slice(0, 2 * idBytes))
    const lacking = Array.from(this.#digest.visibleRecords(tree)).filter(isLacking)
    const deltas = this.#deltasOf(lacking, theirs)
    for (const { base } of deltas.values()) ownIds.add(base)
    const ids = item.ids.filter((id) => !ownIds.has(id))
    // An unknown record may be a later version of a long one here. The other side then has a delta for this host's list.
    const mayBeOutdated = ids.length > 0 && lacking.some((one) => mayHaveDelta(one) && !deltas.has(one))
    if (mayBeOutdated && item.kind === 'list') {
      if ((tree?.count ?? 0) > maxListed) return this.#sendFingerprints(domain, prefix, tree)
      if (this.#sendRecords(domain, prefix, tree, (record) => deltas.has(record), deltas))
        this.#list(domain, prefix, tree, idBytes, 'have')
      return
    }
    if (ids.length > 0) this.#addItem({ kind: 'want', domain, prefix, idBytes, ids })
    // The short ids are equal but the records differ: two records have the same short id.
    if (
      ids.length + lacking.length === 0 &&
      item.kind === 'list' &&
      idBytes === shortBytes &&
      theirs.size === countOf(this.#digest.visibleRecords(tree))
    )
      return this.#list(domain, prefix, tree, longBytes)
    this.#sendRecords(domain, prefix, tree, isLacking, deltas)
  }

  /** Returns the deltas of those records of which the other side has listed a former version. */
  #deltasOf(records: readonly SignedRecord[], theirs: ReadonlySet<string>): Map<SignedRecord, Delta> {
    const deltas = new Map<SignedRecord, Delta>()
    for (const record of records) {
      const delta = this.#history.deltaOf(record, (id) => theirs.has(id))
      if (delta !== null) deltas.set(record, delta)
    }
    return deltas
  }

  #answerWant({ domain, prefix, idBytes, ids }: Extract<Item, { kind: 'want' }>, tree: Tree | null): void {
    const wantedIds = new Set(ids)
    if ((tree?.count ?? 0) > maxCompared) return this.#sendFingerprints(domain, prefix, tree)
    this.#sendRecords(domain, prefix, tree, ({ hash }) => wantedIds.has(hash.slice(0, 2 * idBytes)))
  }

  /** Sends records of a range, and returns whether all fit. Otherwise the next round continues. */
  #sendRecords(
    domain: Domain,
    prefix: string,
    tree: Tree | null,
    chosen: (record: SignedRecord) => boolean,
    deltas?: ReadonlyMap<SignedRecord, Delta>
  ): boolean {
    for (const record of this.#digest.inSendingOrder(domain, tree)) {
      if (!chosen(record) || this.#add(record, deltas?.get(record))) continue
      this.#addItem(this.#digest.range(domain, prefix, tree))
      return false
    }
    return true
  }

  #add(record: SignedRecord, delta?: Delta): boolean {
    if (this.#sent.has(record.hash)) return true
    // A delta takes as long to verify as its record.
    const bytes = delta === undefined ? record.bytes.length : expandedBytes(delta)
    const size = bytes > maxRecordBytes ? 'long' : 'short'
    if (bytes > this.#room[size]) return false
    this.#sent.add(record.hash)
    if (delta === undefined) this.records.push(record.bytes)
    else this.deltas.push(delta)
    this.#room[size] -= bytes
    return true
  }

  #addItem(item: Item): void {
    if (this.items.length < maxItems) this.items.push(item)
  }
}

function countOf(records: Iterable<SignedRecord>): number {
  let count = 0
  for (const _ of records) count++
  return count
}

export const syncFormat = 3
/** The first request of release 0.6.0 has this format, which lacks the deltas. That host reads {@link syncFormat}. */
const openingFormat = 2
/** In wire order: the index is the number. */
const itemKinds = ['range', 'parts', 'list', 'want', 'have'] as const

function encodeMessage({ now, items, records, deltas }: Message): Uint8Array {
  return encodeCbor([syncFormat, Math.floor(now), items.map(itemToWire), records, deltas.map(deltaToWire)])
}

function decodeMessage(bytes: Uint8Array): Message {
  return refusingMalformed(() => {
    const wire = readList(decodeCbor(bytes, maxSyncBytes), 'message', 4, 5)
    const format = wire.length === 5 ? syncFormat : openingFormat
    readInteger(wire[0], 'format', format, format)
    const deltas = readList(wire[4] ?? [], 'deltas', 0, maxExpandedBytes / minDeltaBytes).map(readDelta)
    if (deltas.reduce((sum, delta) => sum + expandedBytes(delta), 0) > maxExpandedBytes)
      throw new MalformedDataError(`the results of its deltas exceed ${maxExpandedBytes} bytes`)
    return {
      now: readInteger(wire[1], 'now', 0, maxTime) as WallTime,
      items: readList(wire[2], 'items', 0, maxItems).map(itemFromWire),
      records: readList(wire[3], 'records', 0, recordsPage).map((item) =>
        readBytes(item, 'record', 1, maxLargeRecordBytes)
      ),
      deltas
    }
  })
}

function refusingMalformed<T>(read: () => T): T {
  try {
    return read()
  } catch (error: unknown) {
    if (!(error instanceof MalformedDataError)) throw error
    throw new ViolinError(
      'refused',
      `cannot compare records with a host: ${error.message}`,
      'upgrade that host'
    )
  }
}

/** [kind, domain, prefix, bytes], and for ids the length of each. */
function itemToWire(item: Item): unknown {
  const head = [itemKinds.indexOf(item.kind), domainToWire(item.domain), item.prefix]
  switch (item.kind) {
    case 'range':
      return [...head, joined([item.fingerprint])]
    case 'parts':
      return [...head, joined(item.fingerprints)]
    case 'list':
    case 'have':
    case 'want':
      return [...head, joined(item.ids), item.idBytes]
  }
}

function itemFromWire(value: unknown): Item {
  const wire = readList(value, 'item', 4, 5)
  const kind = itemKinds[readInteger(wire[0], 'kind', 0, itemKinds.length - 1)] as Item['kind']
  const domain = domainFromWire(wire[1])
  const prefix = readText(wire[2], 'prefix', maxPrefix)
  if (!/^[0-9a-f]*$/.test(prefix)) throw new MalformedDataError('prefix is not hex')
  switch (kind) {
    case 'range':
      return { kind, domain, prefix, fingerprint: readParts(wire[3], shortBytes, 1, 1)[0] as string }
    case 'parts':
      return { kind, domain, prefix, fingerprints: readParts(wire[3], shortBytes, 16, 16) }
    case 'list':
    case 'have':
    case 'want': {
      const idBytes = wire[4] === longBytes ? longBytes : shortBytes
      return { kind, domain, prefix, idBytes, ids: readParts(wire[3], idBytes, 0, maxListed) }
    }
  }
}

function joined(parts: readonly string[]): Uint8Array {
  return concatBytes(...parts.map((part) => unhex(part) as Uint8Array))
}

function readParts(value: unknown, each: number, min: number, max: number): readonly string[] {
  const bytes = readBytes(value, 'parts', min * each, max * each)
  if (bytes.length % each !== 0) throw new MalformedDataError('parts are missing')
  return Array.from({ length: bytes.length / each }, (_, i) => hex(bytes.subarray(i * each, (i + 1) * each)))
}

function domainToWire(domain: Domain): unknown {
  return isMeshDomain(domain) ? meshDomains.indexOf(domain) : violinToWire(domain)
}

function domainFromWire(value: unknown): Domain {
  if (typeof value !== 'number') return readViolin(value)
  return meshDomains[readInteger(value, 'domain', 0, meshDomains.length - 1)] as Domain
}
