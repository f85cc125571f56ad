/**
 * Signed records, the only data that hosts store and spread. A record can be validated by its bytes alone, because they
 * include the author's chain up to the mesh root. Validation covers format, limits, signature and chain.
 *
 *     [format, kind, author, key, version, issuedAt, expiresAt, chain, body, signature]
 */
import { specToWire } from './format/spec-body.ts'
import { fitsSmallRecord, type Packing } from './format/packed-spec.ts'
import { formerLimits } from '../spec/limits.ts'
import {
  type Chain,
  earliestDate,
  hasAncestor,
  isPermanent,
  isInvalidChain,
  verifyChain
} from '../admission/chain.ts'
import { keyBytes } from '../admission/host-id.ts'
import { type CertLink, linksFromWire, linksToWire, ownerProofBytes, readKey } from '../admission/link.ts'
import { never } from '../admission/never.ts'
import { isPermanentAdmin } from '../admission/promotion.ts'
import { ascii, hex } from '../base/derive.ts'
import { ViolinError } from '../base/errors.ts'
import {
  type Crypto,
  type HostId,
  type PublicKey,
  type Signer,
  type ViolinId,
  type WallTime,
  unreachable
} from '../base/ids.ts'
import {
  type Bodies,
  type RecordKind,
  announcedOwners,
  bodyFromWire,
  bodyToWire,
  recordKinds,
  violinIdOf
} from './format/bodies.ts'
import {
  MalformedDataError,
  concatBytes,
  decodeCbor,
  encodeCbor,
  readBytes,
  readInteger,
  readList,
  sameBytes
} from '../base/cbor.ts'
import { assertShared } from './sharing/grants.ts'

/** Longest record that all releases read, and longest that is gossiped whole, bytes. */
export const maxRecordBytes: number = 64 * 1024
/** The kinds whose records may be longer, and their limit in bytes. */
export const largeKinds = ['violin', 'runs'] as const
export const maxLargeRecordBytes: number = 2 * 1024 * 1024
/** Numbers of kinds, including those of newer releases. */
export const maxRecordKinds = 16
/** Highest version. It leaves room in a u32 to publish a higher version than a forged one. */
export const maxVersion: number = 2 ** 31

const dayMs = 24 * 3600 * 1000
/**
 * Longest time from `issuedAt` to `expiresAt`, ms. That of a revocation begins at its issue or at the end of the revoked
 * chain, whichever is later. Revocations and most VIOLINs outlast `expiresAt`.
 */
export const maxLifetimeMs: { readonly [K in RecordKind]: number } = {
  host: 30 * dayMs,
  revocation: (366 + 90) * dayMs,
  violin: 400 * dayMs,
  entry: 400 * dayMs,
  'role-handover': 400 * dayMs,
  runs: dayMs,
  handover: never
}
/** Longest life of a record whose kind this release does not know, ms. */
const maxUnknownLifetimeMs = 400 * dayMs

/** A record of a kind that this release knows. */
interface Signed<K extends RecordKind> extends Frame {
  readonly kind: K
  readonly body: Bodies[K]
}

/** Fields of all kinds of records. */
interface Frame {
  /** The key that signed it: a host's, an owner's, or (revocations and handovers) the mesh root's. */
  readonly author: PublicKey
  /** Identifies the record together with kind and author: '' (host), a VIOLIN's id, or the revoked key. */
  readonly key: string
  readonly version: number
  readonly issuedAt: WallTime
  readonly expiresAt: WallTime
  /** The author's chain; null: the author is the mesh root. */
  readonly chain: Chain | null
  /** The bytes as sent and stored. */
  readonly bytes: Uint8Array
  /** SHA-256 of the bytes, 64 hex digits. */
  readonly hash: string
  /** When the record ends ({@link endOf}). */
  readonly endsAt: WallTime
}

export type HostRecord = Signed<'host'>
export type RevocationRecord = Signed<'revocation'> & {
  /** The verified chain that ends with the revoked key; null: the author did not know it. */
  readonly target: Chain | null
}
export type ViolinRecord = Signed<'violin'>
export type RunsRecord = Signed<'runs'>
export type HandoverRecord = Signed<'handover'>
export type EntryRecord = Signed<'entry'>
export type RoleHandoverRecord = Signed<'role-handover'>
/**
 * A record of a kind that a newer release introduced. This release keeps it and passes it on. Its key is a VIOLIN's id,
 * or empty for a record that all of the mesh holds.
 */
export interface UnknownRecord extends Frame {
  readonly kind: 'unknown'
  /** The number of its kind. */
  readonly kindNumber: number
}
export type SignedRecord =
  | HostRecord
  | RevocationRecord
  | ViolinRecord
  | RunsRecord
  | HandoverRecord
  | EntryRecord
  | RoleHandoverRecord
  | UnknownRecord

/** What all versions of a record share. */
export type RecordName =
  | { readonly kind: RecordKind; readonly author: PublicKey; readonly key: string }
  | Pick<UnknownRecord, 'kind' | 'kindNumber' | 'author' | 'key'>

/** The hosts that hold a record: all of the mesh, or the holders of one VIOLIN. */
export type Scope = 'mesh' | ViolinId

/** Why the bytes are invalid, on every host and at any time. */
export interface InvalidRecord {
  readonly reason: string
}

/** A record before it is signed. */
export type RecordDraft = {
  [K in RecordKind]: {
    readonly kind: K
    readonly version: number
    readonly issuedAt: WallTime
    readonly expiresAt: WallTime
    readonly body: Bodies[K]
    /** The author's chain; null for the mesh root. */
    readonly chain: Chain | null
  }
}[RecordKind]

/** A version of a VIOLIN, or its deletion, before it is signed. */
export type ViolinDraft = Extract<RecordDraft, { kind: 'violin' }>

export const recordFormat = 1
const signatureBytes = 64

export function isInvalidRecord(result: object): result is InvalidRecord {
  return 'reason' in result
}

/** Returns the scope of a record. */
export function scopeOf(record: SignedRecord): Scope {
  const isOfMesh = record.kind === 'revocation' || record.kind === 'handover' || record.key === ''
  return isOfMesh ? 'mesh' : (record.key as ViolinId)
}

/**
 * Signs a record. Throws ViolinError `too-large` above the limit of its kind, and `refused` for a record that other
 * hosts would reject, so that a defect is detected on the host that causes it.
 */
export function signRecord(
  draft: RecordDraft,
  root: PublicKey,
  signer: Signer,
  crypto: Crypto
): SignedRecord {
  const bytes = withSignature(draft, encodeDraft(draft, signer.publicKey, crypto), root, signer)
  return validOwnRecord(draft, verifyRecord(bytes, root, crypto))
}

/** The first step of {@link signRecord}. It needs no secret, so another thread can take it. */
export function encodeDraft(draft: RecordDraft, author: PublicKey, crypto: Crypto): Uint8Array {
  return encodeCbor(fieldsOf(draft, author, crypto))
}

/** Returns the bytes of the record for an encoded draft. Throws ViolinError `too-large`. */
export function withSignature(
  draft: RecordDraft,
  encoded: Uint8Array,
  root: PublicKey,
  signer: Signer
): Uint8Array {
  const signature = signer.sign(signedBytes(root, recordKinds.indexOf(draft.kind), encoded))
  // 0x8a is the head of a list of ten fields.
  const bytes = concatBytes(Uint8Array.of(0x8a), encoded.subarray(1), encodeCbor(signature))
  const { spec = null } = draft.kind === 'violin' ? draft.body : {}
  const maxBytes = maxBytesOf(draft.kind)
  if (bytes.length > maxBytes) {
    const subject =
      spec === null
        ? `a ${draft.kind} record`
        : `${spec.name} with ${spec.entities.length} machines and doors`
    throw new ViolinError(
      'too-large',
      `${subject} needs a record of ${bytes.length} bytes; the limit is ${maxBytes}`,
      'split it into several VIOLINs, or move large files into an image (docs/reference/limits.md)'
    )
  }
  return bytes
}

/** Returns the verified record of a draft. Throws ViolinError `refused` if it is invalid. */
export function validOwnRecord(draft: RecordDraft, record: SignedRecord | InvalidRecord): SignedRecord {
  if (!isInvalidRecord(record)) return record
  const name = (draft.kind === 'violin' ? draft.body.spec?.name : null) ?? `this ${draft.kind} record`
  throw new ViolinError(
    'refused',
    `${name} cannot be stored: ${record.reason}`,
    'see docs/reference/limits.md'
  )
}

function maxBytesOf(kind: RecordKind | undefined): number {
  return largeKinds.some((one) => one === kind) ? maxLargeRecordBytes : maxRecordBytes
}

/** Returns the fields of a record, except the signature. */
function fieldsOf(draft: RecordDraft, author: PublicKey, crypto: Crypto): readonly unknown[] {
  return [
    recordFormat,
    recordKinds.indexOf(draft.kind),
    keyBytes(author),
    ascii(keyOfBody(draft.kind, draft.body, crypto)),
    draft.version,
    draft.issuedAt,
    draft.expiresAt,
    draft.chain === null ? [] : linksToWire(draft.chain.links),
    bodyToWire(draft.kind, draft.body)
  ]
}

/**
 * Packs the specification of a VIOLIN whose record would be too large otherwise. All other records stay as they are,
 * because a record has the lowest format that can express it.
 */
export function packedIfLarge(draft: ViolinDraft, author: PublicKey, crypto: Crypto): ViolinDraft {
  const { spec } = draft.body
  if (spec === null) return draft
  const packedAs = (packed: Packing): ViolinDraft => ({ ...draft, body: { ...draft.body, packed } })
  const fits = (one: ViolinDraft): boolean =>
    encodeCbor([...fieldsOf(one, author, crypto), new Uint8Array(signatureBytes)]).length <= maxRecordBytes
  if (spec.lans.length > formerLimits.lans || spec.entities.length > formerLimits.entities)
    return packedAs('large')
  const wire = specToWire(spec) as { readonly hosts: readonly unknown[] }
  if (wire.hosts.length > formerLimits.hosts) return packedAs('large')
  if (fits(draft)) return draft
  return packedAs(fits(packedAs(true)) && fitsSmallRecord(wire) ? true : 'large')
}

/** Returns whether only hosts with the capability `largeRecords` accept a record. */
export function isLargeRecord(record: SignedRecord): boolean {
  if (record.bytes.length > maxRecordBytes) return true
  if (record.kind === 'runs') return record.body.switches.length > formerLimits.lans
  if (record.kind !== 'violin') return false
  return record.body.packed === 'large' || (record.body.ended?.hosts.length ?? 0) > formerLimits.hosts
}

/**
 * Verifies the bytes of a record and decodes it. Ignores the time, so the result is the same on every host. Never
 * throws for hostile bytes. `linkCrypto` may cache verified links, which many records share.
 */
export function verifyRecord(
  bytes: Uint8Array,
  root: PublicKey,
  crypto: Crypto,
  linkCrypto: Crypto = crypto
): SignedRecord | InvalidRecord {
  try {
    return open(bytes, root, crypto, linkCrypto)
  } catch (error: unknown) {
    if (error instanceof MalformedDataError) return { reason: error.message }
    throw error
  }
}

function open(bytes: Uint8Array, root: PublicKey, crypto: Crypto, linkCrypto: Crypto): SignedRecord {
  const wire = readList(decodeCbor(bytes, maxBytesOf(recordKinds[kindNumberIn(bytes)])), 'record', 10, 10)
  readInteger(wire[0], 'format', recordFormat, recordFormat)
  const kindNumber = readInteger(wire[1], 'kind', 0, maxRecordKinds - 1)
  const kind = recordKinds[kindNumber]
  if (kind === undefined) return openUnknown(kindNumber, openFrame(wire, bytes, root, crypto, linkCrypto))
  const body = bodyFromWire(kind, wire[8])
  // Each body has one encoding; otherwise the same content could spread under several hashes.
  if (!sameBytes(encodeCbor(bodyToWire(kind, body)), encodeCbor(wire[8]))) {
    throw new MalformedDataError('the body is not in canonical form')
  }
  const key = keyOfBody(kind, body, crypto)
  if (!sameBytes(readBytes(wire[3], 'key', 0, 64), ascii(key)))
    throw new MalformedDataError('the key does not match the body')
  const frame = openFrame(wire, bytes, root, crypto, linkCrypto)
  const endsAt = endOf(kind, body, frame.expiresAt, frame.chain)
  return authorised({ ...frame, kind, key, body, endsAt } as KnownRecord, root, linkCrypto)
}

/** Returns the third byte, which follows the head of the list and the format. */
function kindNumberIn(bytes: Uint8Array): number {
  return bytes[2] ?? 0
}

/** Checks the signature in the bytes of a record, without decoding them. */
export function isSignedBy(bytes: Uint8Array, author: PublicKey, root: PublicKey, crypto: Crypto): boolean {
  // The signed list has nine fields (0x89). The tenth is the signature, with a head of two bytes.
  const fields = [Uint8Array.of(0x89), bytes.subarray(1, -signatureBytes - 2)]
  return crypto.verify(
    author,
    signedBytes(root, kindNumberIn(bytes), ...fields),
    bytes.subarray(-signatureBytes)
  )
}

type KnownRecord = Exclude<SignedRecord, UnknownRecord>

/** Reads and verifies what all kinds have in common. */
function openFrame(
  wire: readonly unknown[],
  bytes: Uint8Array,
  root: PublicKey,
  crypto: Crypto,
  linkCrypto: Crypto
): Frame {
  const author = readKey(wire[2], 'author')
  const key = String.fromCharCode(...readBytes(wire[3], 'key', 0, 64))
  const issuedAt = readInteger(wire[5], 'issuedAt', 0, maxTime) as WallTime
  const expiresAt = readInteger(wire[6], 'expiresAt', issuedAt + 1, maxTime) as WallTime
  readBytes(wire[9], 'signature', signatureBytes, signatureBytes)
  // Verified before the chain, so that a forged record costs only one verification.
  if (!isSignedBy(bytes, author, root, crypto)) {
    throw new MalformedDataError('the signature does not verify')
  }
  const chain = openChain(wire[7], author, root, linkCrypto)
  return {
    author,
    key,
    version: readInteger(wire[4], 'version', 1, maxVersion),
    issuedAt,
    expiresAt,
    chain,
    bytes: new Uint8Array(bytes),
    hash: hex(crypto.sha256(bytes)),
    endsAt: expiresAt
  }
}

/** Only hosts and owners may sign a record of an unknown kind, because they alone have quotas. */
function openUnknown(kindNumber: number, frame: Frame): UnknownRecord {
  const { chain, key, issuedAt, expiresAt } = frame
  if (chain === null || chain.kind === 'token')
    throw new MalformedDataError('a record of an unknown kind must be signed by a host or an owner')
  if (!/^([0-9a-f]{64})?$/.test(key))
    throw new MalformedDataError('the key of an unknown kind is not the id of a VIOLIN')
  if (expiresAt > issuedAt + maxUnknownLifetimeMs)
    throw new MalformedDataError('the lifetime of a record of an unknown kind is too long')
  return { ...frame, kind: 'unknown', kindNumber, endsAt: Math.min(expiresAt, chain.endsAt) as WallTime }
}

/** Latest time in a record, ms since 1970: the year 10000. JavaScript numbers are exact up to it. */
export const maxTime = 253_402_300_800_000

function openChain(wire: unknown, author: PublicKey, root: PublicKey, crypto: Crypto): Chain | null {
  const empty = readList(wire, 'chain', 0, 64).length === 0
  if (author === root) {
    if (!empty) throw new MalformedDataError('the root key must not have a chain')
    return null
  }
  const chain = verified(linksFromWire(wire), root, crypto)
  if (chain.subject !== author) throw new MalformedDataError('the chain belongs to another key')
  return chain
}

function verified(links: readonly CertLink[], root: PublicKey, crypto: Crypto): Chain {
  const chain = verifyChain(links, root, crypto)
  if (isInvalidChain(chain)) throw new MalformedDataError(chain.reason)
  return chain
}

/** Returns the record. Throws {@link MalformedDataError} if its author may not sign it, or if its lifetime is too long. */
function authorised(record: KnownRecord, root: PublicKey, crypto: Crypto): SignedRecord {
  const { chain } = record
  if (chain === null && record.kind !== 'revocation' && record.kind !== 'handover')
    throw new MalformedDataError('the root key may sign only revocations')
  if (record.kind !== 'revocation') checkLife(record, record.issuedAt)
  switch (record.kind) {
    case 'host':
      if (chain?.kind !== 'host' || chain.host !== record.body.host) {
        throw new MalformedDataError('a host may sign only its own record')
      }
      checkOwner(record, root, crypto)
      return record
    case 'runs':
      if (chain?.kind !== 'host') throw new MalformedDataError('a status record must be signed by a host')
      return record
    case 'entry':
      if (chain?.kind !== 'host') throw new MalformedDataError('an entry must be signed by a host')
      return record
    case 'role-handover':
      if (chain === null || !isPermanentAdmin(chain))
        throw new MalformedDataError('only a permanent admin may hand roles over')
      return record
    case 'violin':
      checkSigner(record, crypto)
      return record
    case 'handover':
      if (!isByAdmin(record)) throw new MalformedDataError('only an admin may sign a handover')
      return record
    case 'revocation': {
      if (record.body.target.length === 0) return conditional(record)
      const target = verified(record.body.target, root, crypto)
      if (target.subject !== record.body.key)
        throw new MalformedDataError('the chain does not belong to the revoked key')
      if (!hasAncestor(target, record.author))
        throw new MalformedDataError('only an issuer above a key may revoke it')
      checkLife(record, Math.max(record.issuedAt, earliestDate(target)))
      return { ...record, target }
    }
  }
}

function isByAdmin({ chain }: Frame): boolean {
  return chain === null || (chain.kind === 'host' && chain.role === 'admin')
}

/** Checks a revocation without the chain of the revoked key. */
function conditional(record: Signed<'revocation'>): RevocationRecord {
  if (!isByAdmin(record)) throw new MalformedDataError('only an admin may revoke a key without its chain')
  checkLife(record, record.issuedAt)
  return { ...record, target: null }
}

function checkSigner(
  { author, chain, key, body: { founding, sharing } }: ViolinRecord,
  crypto: Crypto
): void {
  if (chain?.kind !== 'owner' || (sharing === undefined && !founding.owners.includes(author)))
    throw new MalformedDataError('not signed by an owner')
  if (sharing !== undefined)
    assertShared(key as ViolinId, founding.owners, sharing, { author, host: chain.host as HostId }, crypto)
}

/** Only the owner key itself can prove that a host has it. */
function checkOwner({ author, body }: HostRecord, root: PublicKey, crypto: Crypto): void {
  const proven = ownerProofBytes(root, author)
  if (!announcedOwners(body).every(({ key, proof }) => crypto.verify(key, proven, proof)))
    throw new MalformedDataError('the owner key did not sign that this host has it')
}

function checkLife(record: Pick<KnownRecord, 'kind' | 'expiresAt'>, from: number): void {
  if (record.expiresAt > from + maxLifetimeMs[record.kind])
    throw new MalformedDataError(`the lifetime of a ${record.kind} record is too long`)
}

/**
 * Returns when a record ends. The version of a VIOLIN lasts as long as a permanent membership of its owner. Revocations
 * and deletions last for good, because what they end does not expire. A cancelled invite expires by itself.
 */
function endOf<K extends RecordKind>(
  kind: K,
  body: Bodies[K],
  expiresAt: WallTime,
  chain: Chain | null
): WallTime {
  if (kind === 'revocation')
    return (body as Bodies['revocation']).target.at(-1)?.kind === 'token' ? expiresAt : never
  if (chain === null || kind === 'handover' || kind === 'role-handover') return never
  if (kind === 'entry' && isPermanent(chain)) return never
  if (kind === 'violin' && (isPermanent(chain) || (body as Bodies['violin']).ended !== null)) return never
  return Math.min(expiresAt, chain.endsAt) as WallTime
}

function keyOfBody<K extends RecordKind>(kind: K, body: Bodies[K], crypto: Crypto): string {
  switch (kind) {
    case 'host':
      return ''
    case 'revocation':
    case 'handover':
      return (body as Bodies['revocation' | 'handover']).key
    case 'violin':
      return violinIdOf((body as Bodies['violin']).founding, crypto)
    case 'runs':
    case 'entry':
    case 'role-handover':
      return (body as Bodies['runs' | 'entry' | 'role-handover']).violin
    default:
      return unreachable(kind)
  }
}

/**
 * Kinds whose names are part of the signed bytes. Later kinds use their numbers instead, which older releases can
 * verify.
 */
const namedKinds = ['host', 'revocation', 'violin', 'runs'] as const

function signedBytes(root: PublicKey, kindNumber: number, ...fields: readonly Uint8Array[]): Uint8Array {
  const kind = namedKinds[kindNumber] ?? kindNumber
  return concatBytes(ascii(`violin record ${kind} 1\0`), keyBytes(root), ...fields)
}
