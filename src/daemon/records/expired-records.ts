/**
 * Keeps the expired records that this host still needs. They stay in its store, and no other host receives them. A host
 * that is off for 30 days has no valid record, but it is still a member, and an admin must be able to find and revoke it.
 */
import { type Chain, isPermanent } from '#core/admission/chain.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import type { HostRecord, SignedRecord, ViolinRecord } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import { storeKey } from './record-store.ts'

export class ExpiredRecords {
  readonly #set: RecordSet
  readonly #self: HostId
  readonly #records = new Map<string, HostRecord | ViolinRecord>()

  constructor(set: RecordSet, self: HostId) {
    this.#set = set
    this.#self = self
  }

  /** Keeps an expired record if it is needed; returns whether it is. */
  keep(record: SignedRecord): boolean {
    const chain = record.chain as Chain
    const isAbsentHost = record.kind === 'host' && isPermanent(chain) && !record.body.left
    const isOwnViolin = record.kind === 'violin' && chain.host === this.#self
    if ((!isAbsentHost && !isOwnViolin) || this.#set.isRevoked(chain)) return false
    this.#records.set(storeKey(record), record)
    return true
  }

  /** Forgets the former version of a record that was accepted. */
  replace(record: SignedRecord): void {
    this.#records.delete(storeKey(record))
  }

  /** Returns the last records of the other members that have no valid one. */
  get hosts(): readonly HostRecord[] {
    return [...this.#records.values()].filter(
      (record): record is HostRecord =>
        record.kind === 'host' && record.body.host !== this.#self && !this.#set.isRevoked(record.chain)
    )
  }

  /** Returns the last record of a host, even if the host was revoked since this daemon's start. */
  hostOf(key: PublicKey): HostRecord | null {
    const record = this.#records.get(storeKey({ kind: 'host', author: key, key: '' }))
    return record?.kind === 'host' ? record : null
  }

  /** Returns the version of a VIOLIN that this host signed, if it expired and no other is known. */
  get violins(): readonly ViolinRecord[] {
    return [...this.#records.values()].filter((record) => record.kind === 'violin')
  }
}
