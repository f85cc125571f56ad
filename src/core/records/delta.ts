/**
 * Sends a long record as its difference from a former version. The receiver rebuilds the exact bytes and verifies them
 * like those of any record, so a delta needs no trust.
 *
 *     [kind, author, violin, id of the base, [patch, …]]
 */
import { keyBytes } from '../admission/host-id.ts'
import { readKey } from '../admission/link.ts'
import {
  decodeCbor,
  encodeCbor,
  MalformedDataError,
  readBytes,
  readList,
  readOneOf,
  unlessMalformed
} from '../base/cbor.ts'
import { hex, unhex } from '../base/derive.ts'
import { readViolin, violinToWire } from './format/bodies.ts'
import { applyPatch, patchedLength, readPatch } from './format/patch.ts'
import { type Delta, idBytes, maxDeltaSteps } from './history.ts'
import {
  isLargeRecord,
  isSignedBy,
  largeKinds,
  maxLargeRecordBytes,
  maxRecordBytes,
  type SignedRecord
} from './record.ts'
import type { MergeResult, RecordSet } from './set.ts'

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

/** A record as it is gossiped. Deltas have topics of their own. */
export interface GossipMessage {
  readonly bytes: Uint8Array
  readonly isDelta: boolean
}

/**
 * Returns the message that gossips a record of the set; null: only synchronisation can spread it. A host that lacks the
 * base of a delta waits for its next synchronisation. Claims are urgent, so `runs` records stay whole if they can.
 */
export function gossipMessageOf(set: RecordSet, record: SignedRecord): GossipMessage | null {
  const whole = isLargeRecord(record) ? null : { bytes: record.bytes, isDelta: false }
  const delta = set.history.deltaOf(record, () => true)
  if (delta === null || (whole !== null && record.kind !== 'violin')) return whole
  const bytes = encodeCbor(deltaToWire(delta))
  return bytes.length > maxRecordBytes ? whole : { bytes, isDelta: true }
}

/** Returns the bytes of the record in a gossiped message, or the verdict on a message that gives none. */
export function recordInGossip(
  set: RecordSet,
  { bytes, isDelta }: GossipMessage
): Uint8Array | Exclude<MergeResult['verdict'], 'accepted'> {
  if (!isDelta) return bytes.length > maxRecordBytes ? 'rejected' : bytes
  return (
    unlessMalformed(() => rebuildRecord(set, readDelta(decodeCbor(bytes, maxRecordBytes))) ?? 'ignored') ??
    'rejected'
  )
}
