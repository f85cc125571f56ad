/** The body of a handover: the hosts that stay members after the admin that admitted them was revoked. */
import { keyBytes } from '../../admission/host-id.ts'
import { readKey } from '../../admission/link.ts'
import { MalformedDataError, readBytes, readMap } from '../../base/cbor.ts'
import { hex, unhex } from '../../base/derive.ts'
import type { PublicKey } from '../../base/ids.ts'

/** Bytes of a key that a handover lists. A thief would need about 2^83 tries to match one of 5,000 keys. */
const prefixBytes = 12
/** Most hosts in one handover, so that it fits in a record with the longest chain. */
export const maxHandoverHosts = 4_900

export interface HandoverBody {
  /** The revoked admin. */
  readonly key: PublicKey
  /** Beginnings of keys ({@link keyPrefix}) by the highest role that the host may have. */
  readonly members: ReadonlySet<string>
  readonly admins: ReadonlySet<string>
}

/** Returns the part of a key that a handover lists. */
export function keyPrefix(key: PublicKey): string {
  return key.slice(0, 2 * prefixBytes)
}

export function handoverToWire({ key, members, admins }: HandoverBody): unknown {
  return { key: keyBytes(key), members: prefixesToWire(members), admins: prefixesToWire(admins) }
}

/** Reverses {@link handoverToWire}. Throws {@link MalformedDataError}. */
export function handoverFromWire(value: unknown): HandoverBody {
  const wire = readMap(value, 'handover', ['key', 'members', 'admins'])
  return {
    key: readKey(wire.key, 'key'),
    members: prefixesFromWire(wire.members, 'members'),
    admins: prefixesFromWire(wire.admins, 'admins')
  }
}

function prefixesToWire(prefixes: ReadonlySet<string>): Uint8Array {
  return unhex([...prefixes].toSorted().join('')) ?? new Uint8Array()
}

function prefixesFromWire(value: unknown, field: string): ReadonlySet<string> {
  const bytes = readBytes(value, field, 0, maxHandoverHosts * prefixBytes)
  if (bytes.length % prefixBytes !== 0) throw new MalformedDataError(`${field} ends within a key`)
  const prefixAt = (index: number): string =>
    hex(bytes.subarray(index * prefixBytes, (index + 1) * prefixBytes))
  return new Set(Array.from({ length: bytes.length / prefixBytes }, (_, index) => prefixAt(index)))
}
