/**
 * Lets a host prove that its revocation is overruled. Members refuse its connections, so the proof cannot reach them as
 * other records do.
 */
import { type Chain, isInvalidChain, maxChainBytes, verifyChain } from '../../admission/chain.ts'
import { decodeCbor, encodeCbor, readBytes, readList, unlessMalformed } from '../../base/cbor.ts'
import type { HostId, WallTime } from '../../base/ids.ts'
import { maxRecordBytes, type SignedRecord } from '../record.ts'
import type { RecordSet } from '../set.ts'
import { isRevoking } from './revocations.ts'

/** Format number in the join protocol; requests to join and to renew have the numbers 1 and 2. */
const format = 3
/** Longest appeal, bytes: a chain, a revocation with two chains, and a handover. */
export const maxAppealBytes: number = 4 * maxChainBytes + maxRecordBytes

export interface Appeal {
  readonly chain: Uint8Array
  readonly records: readonly Uint8Array[]
}

export function encodeAppeal(own: Chain, proof: readonly SignedRecord[]): Uint8Array {
  return encodeCbor([format, own.bytes, proof.map(({ bytes }) => bytes)])
}

/** Returns the appeal in a request of the join protocol; null: it is another request. */
export function decodeAppeal(bytes: Uint8Array): Appeal | null {
  return unlessMalformed(() => {
    const wire = readList(decodeCbor(bytes, maxAppealBytes), 'appeal', 3, 3)
    if (wire[0] !== format) return null
    const records = readList(wire[2], 'records', 1, 2).map((one) =>
      readBytes(one, 'record', 1, maxRecordBytes)
    )
    return { chain: readBytes(wire[1], 'chain', 1, maxChainBytes), records }
  })
}

/** Returns whether the records of an appeal end the revocation of its sender. A revoked host can add no other record. */
export function isAppealValid(appeal: Appeal, from: HostId, set: RecordSet, now: WallTime): boolean {
  const chain = verifyChain(appeal.chain, set.root, set.crypto)
  if (isInvalidChain(chain) || chain.kind !== 'host' || chain.host !== from || !set.isRevoked(chain))
    return false
  const next = set.fork()
  for (const record of appeal.records) next.merge(record, now, isRevoking)
  return !next.isRevoked(chain)
}
