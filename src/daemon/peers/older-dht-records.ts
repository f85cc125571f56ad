/** Checks the host records that releases before 0.4.0 store in the DHT. They would repeat a refused attempt. */
import { hostIdOf } from '#core/admission/host-id.ts'
import type { PublicKey } from '#core/base/ids.ts'
import { isInvalidRecord, verifyRecord } from '#core/records/record.ts'
import { crypto } from '../local/crypto.ts'

const keyPrefix = 'host/'

export function isHostKey(key: string): boolean {
  return key.startsWith(keyPrefix)
}

/** Returns the version of the host record in a DHT value; -1: the value is no valid record of its key. */
export function hostRecordVersion(key: string, value: Uint8Array, root: PublicKey): number {
  const record = verifyRecord(value, root, crypto)
  if (isInvalidRecord(record) || record.kind !== 'host' || key !== keyPrefix + record.author) return -1
  return record.endsAt < Date.now() || record.body.host !== hostIdOf(record.author) ? -1 : record.version
}

/** Returns the index of the newest value. */
export function newestHostRecord(key: string, values: readonly Uint8Array[], root: PublicKey): number {
  const versions = values.map((value) => hostRecordVersion(key, value, root))
  return versions.indexOf(Math.max(...versions))
}
