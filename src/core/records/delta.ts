/**
 * Sends a long record as its difference from a former version. The receiver rebuilds the exact bytes and verifies them
 * like those of any record, so a delta needs no trust.
 *
 *     [kind, author, violin, id of the base, [patch, …]]
 */
import { keyBytes } from '../admission/host-id.ts'
import { readKey } from '../admission/link.ts'
import { decodeCbor, encodeCbor, MalformedDataError, readBytes, readList, readOneOf } from '../base/cbor.ts'
import { hex, unhex } from '../base/derive.ts'
import type { PublicKey, ViolinId } from '../base/ids.ts'
import { readViolin, violinToWire } from './format/bodies.ts'
import { applyPatch, createPatch, type Patch, patchedLength, readPatch } from './format/patch.ts'
import {
  isLargeRecord,
  isSignedBy,
  largeKinds,
  maxLargeRecordBytes,
  maxRecordBytes,
  type SignedRecord
} from './record.ts'
import type { MergeResult, RecordSet } from './set.ts'

/** Shorter records are always sent whole. */
export const minDeltaBytes = 4_096
/** Former versions of a record from which a host can send a delta. */
export const maxDeltaSteps = 16
/** Bytes of the base's hash that a delta names. */
const idBytes = 16

export interface Delta {
  readonly kind: (typeof largeKinds)[number]
  readonly author: PublicKey
  readonly violin: ViolinId
  /** The beginning of the base's hash, hex. */
  readonly base: string
  /** One for each version after the base. */
  readonly patches: readonly Patch[]
}

interface Step {
  readonly base: string
  readonly patch: Patch
  /** Length of the patch on the wire. */
  readonly bytes: number
}

/** The last step that led to each record. Sets in one process, as in the simulator, compute it only once. */
const lastSteps = new WeakMap<SignedRecord, Step>()

/** The patches that led to the records of a set. They are in memory only, and take at most half of a record's size. */
export class RecordHistory {
  readonly #steps = new WeakMap<SignedRecord, readonly Step[]>()

  noteReplaced(former: SignedRecord, record: SignedRecord): void {
    if (!mayHaveDelta(record)) return
    const base = former.hash.slice(0, 2 * idBytes)
    let step = lastSteps.get(record)
    if (step?.base !== base) {
      const patch = createPatch(former.bytes, record.bytes)
      lastSteps.set(record, (step = { base, patch, bytes: encodeCbor(patch).length }))
    }
    const steps = [...(this.#steps.get(former) ?? []), step].slice(-maxDeltaSteps)
    while (steps.reduce((sum, { bytes }) => sum + bytes, 0) > record.bytes.length / 2) steps.shift()
    this.#steps.set(record, steps)
  }

  /** Returns the delta from the latest former version whose id `isBase` accepts; null: there is none. */
  deltaOf(record: SignedRecord, isBase: (id: string) => boolean): Delta | null {
    const steps = this.#steps.get(record) ?? []
    const first = steps.findLastIndex(({ base }) => isBase(base))
    if (first < 0) return null
    return {
      kind: record.kind as Delta['kind'],
      author: record.author,
      violin: record.key as ViolinId,
      base: (steps[first] as Step).base,
      patches: steps.slice(first).map(({ patch }) => patch)
    }
  }
}

export function mayHaveDelta({ kind, bytes }: SignedRecord): boolean {
  return bytes.length >= minDeltaBytes && largeKinds.some((one) => one === kind)
}

/** Returns the length of the longest version that a delta rebuilds. */
export function expandedBytes({ patches }: Delta): number {
  return Math.max(...patches.map(patchedLength))
}

/** Returns the bytes of the record; null: the set lacks the base. Throws {@link MalformedDataError}. */
export function rebuildRecord(
  set: RecordSet,
  { kind, author, violin, base, patches }: Delta
): Uint8Array | null {
  const former = set.get(kind, author, violin)
  if (former?.hash.startsWith(base) !== true) return null
  const bytes = patches.reduce(applyPatch, former.bytes)
  // Decoding takes far longer, and a forged delta of a few bytes must not cause that.
  if (!isSignedBy(bytes, author, set.root, set.crypto))
    throw new MalformedDataError('the signature of a rebuilt record does not verify')
  return bytes
}

export function deltaToWire({ kind, author, violin, base, patches }: Delta): unknown {
  return [kind, keyBytes(author), violinToWire(violin), unhex(base), patches]
}

/** Reverses {@link deltaToWire}, and expands nothing. Throws {@link MalformedDataError}. */
export function readDelta(value: unknown): Delta {
  const wire = readList(value, 'delta', 5, 5)
  return {
    kind: readOneOf(wire[0], 'kind', largeKinds),
    author: readKey(wire[1], 'author'),
    violin: readViolin(wire[2]),
    base: hex(readBytes(wire[3], 'base', idBytes, idBytes)),
    patches: readList(wire[4], 'patches', 1, maxDeltaSteps).map((one) => readPatch(one, maxLargeRecordBytes))
  }
}

/** A record as it is gossiped. Deltas have topics of their own, to which older releases do not subscribe. */
export interface GossipMessage {
  readonly bytes: Uint8Array
  readonly isDelta: boolean
}

/**
 * Returns the message that gossips a record of the set; null: only synchronisation can spread it. A host that lacks the
 * base of a delta waits for its next synchronisation. Claims are urgent, so `runs` records stay whole if they can.
 */
export function gossipMessageOf(
  set: RecordSet,
  record: SignedRecord,
  holdersReadDeltas: () => boolean
): GossipMessage | null {
  const whole = isLargeRecord(record) ? null : { bytes: record.bytes, isDelta: false }
  const delta = set.history.deltaOf(record, () => true)
  if (delta === null || (whole !== null && (record.kind !== 'violin' || !holdersReadDeltas()))) return whole
  const bytes = encodeCbor(deltaToWire(delta))
  return bytes.length > maxRecordBytes ? whole : { bytes, isDelta: true }
}

/** Returns the bytes of the record in a gossiped message, or the verdict on a message that gives none. */
export function recordInGossip(
  set: RecordSet,
  { bytes, isDelta }: GossipMessage
): Uint8Array | Exclude<MergeResult['verdict'], 'accepted'> {
  if (!isDelta) return bytes.length > maxRecordBytes ? 'rejected' : bytes
  try {
    return rebuildRecord(set, readDelta(decodeCbor(bytes, maxRecordBytes))) ?? 'ignored'
  } catch (error: unknown) {
    if (error instanceof MalformedDataError) return 'rejected'
    throw error
  }
}
