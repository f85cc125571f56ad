/**
 * Records on which versions each version of a VIOLIN is based, to detect lost changes. One owner key on two hosts, or a
 * host and its backup, can make two versions independently. Only one of them stays in force.
 *
 * A version names each host that signed an earlier version, with the date of that host's last one. The dates of a host
 * only increase. So a host can tell which of its own versions the author had, even if the host no longer remembers
 * them. (If a clock was set back between two versions, the loss of the second may go unnoticed.)
 */
import { hex } from '../base/derive.ts'
import type { Crypto, HostId, WallTime } from '../base/ids.ts'
import { type LineageEntry, type ViolinBody, bodyLimits } from './format/bodies.ts'
import { encodeCbor } from '../base/cbor.ts'
import type { ViolinRecord } from './record.ts'
import { specToWire } from './format/spec-body.ts'

/** A version that a host signed. */
export interface SignedVersion {
  readonly host: HostId
  readonly version: number
  readonly at: WallTime
  readonly hash: string
}

/** A signed version whose change was lost, and the version that is in force instead. */
export interface SupersededVersion {
  readonly version: number
  readonly at: WallTime
  readonly current: SignedVersion
}

export function signedVersionOf(record: ViolinRecord): SignedVersion {
  const { version, issuedAt, hash, chain } = record
  return { host: chain?.host as HostId, version, at: issuedAt, hash }
}

/** Returns the lineage of a version that is based on this one; the host that signed longest ago is dropped first. */
export function nextLineage(before: ViolinRecord): readonly LineageEntry[] {
  const { host, at } = signedVersionOf(before)
  const others = (before.body.upon ?? []).filter((entry) => entry.host !== host)
  return [{ host, at }, ...others].slice(0, bodyLimits.upon)
}

/** Returns whether a record is that version, or is based on it. */
export function isBasedOn(record: ViolinRecord, signed: SignedVersion): boolean {
  const current = signedVersionOf(record)
  if (current.hash === signed.hash) return true
  if (current.version <= signed.version) return false
  const lastBySigner =
    current.host === signed.host ? current : record.body.upon?.find(({ host }) => host === signed.host)
  return lastBySigner !== undefined && lastBySigner.at >= signed.at
}

/** Returns the signed version if its change is lost while the record `current` is in force; null: it is not lost. */
export function supersededBy(current: ViolinRecord, signed: SignedVersion): SupersededVersion | null {
  if (isBasedOn(current, signed)) return null
  return { version: signed.version, at: signed.at, current: signedVersionOf(current) }
}

/** Returns a hash that is equal for versions with the same content, whichever host signed them. */
export function contentHash({ spec }: ViolinBody, crypto: Pick<Crypto, 'sha256'>): string {
  return spec === null ? '' : hex(crypto.sha256(encodeCbor(specToWire(spec))))
}
