/**
 * Keeps the expired and revoked records that this host may still need. They stay in its store, and no other host receives
 * them. A host that is off for 30 days has no valid record, but an admin must be able to find and revoke it. And when a
 * revocation is overruled, no other host may have the records that it removed. The record of an ephemeral host shows that
 * it has left, while a VIOLIN still names it, and lets an admin revoke it by name while it can return.
 */
import { type Chain, isPermanent } from '#core/admission/chain.ts'
import { isEphemeral } from '#core/admission/ephemeral.ts'
import type { HostId, PublicKey, WallTime } from '#core/base/ids.ts'
import type { HostRecord, SignedRecord, ViolinRecord } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import { storeKey } from './record-store.ts'

/** Ephemeral hosts that are remembered only because they can return. The longest absent ones are forgotten first. */
const maxReturningHosts = 256

export class FormerRecords {
  readonly #set: RecordSet
  readonly #self: HostId
  readonly #records = new Map<string, HostRecord | ViolinRecord>()

  constructor(set: RecordSet, self: HostId) {
    this.#set = set
    this.#self = self
  }

  /** Keeps a record that expired or was revoked, if it is needed; returns whether it is. */
  keep(record: SignedRecord): boolean {
    const chain = record.chain as Chain
    const isOwnViolin = record.kind === 'violin' && chain.host === this.#self
    if (!isOwnViolin && (record.kind !== 'host' || !this.#isNeeded(record))) return false
    this.#records.set(storeKey(record), record)
    return true
  }

  /** Hosts that are revoked only through another one may be invented, in any number. */
  #isNeeded({ author, chain, body }: HostRecord): boolean {
    const revocation = this.#set.revocationOf(chain)
    if (revocation !== null) return revocation.body.key === author
    return isEphemeral(chain) || (isPermanent(chain as Chain) && !body.left)
  }

  /** Forgets the ephemeral hosts that cannot return and are not named any more; returns their records. */
  dropDeparted(isNamed: (host: HostId) => boolean, now: WallTime): readonly HostRecord[] {
    const unnamed = this.#notRevoked
      .filter((record) => record.kind === 'host')
      .filter(({ chain, body }) => isEphemeral(chain) && !isNamed(body.host))
    const returning = unnamed.filter((record) => this.#canReturn(record, now))
    const kept = new Set(returning.toSorted((a, b) => b.endsAt - a.endsAt).slice(0, maxReturningHosts))
    const dropped = unnamed.filter((record) => !kept.has(record))
    for (const record of dropped) this.replace(record)
    return dropped
  }

  #canReturn({ chain, body }: HostRecord, now: WallTime): boolean {
    return chain !== null && !body.left && chain.endsAt > now && !this.#set.isInviteCancelled(chain)
  }

  /** Forgets the former version of a record that was accepted. */
  replace(record: SignedRecord): void {
    this.#records.delete(storeKey(record))
  }

  get all(): readonly SignedRecord[] {
    return [...this.#records.values()]
  }

  /** Returns the last records of the other members that have no valid one. */
  get absentHosts(): readonly HostRecord[] {
    return this.#notRevoked
      .filter((record) => record.kind === 'host')
      .filter(({ body, chain }) => body.host !== this.#self && !isEphemeral(chain))
  }

  get revokedHosts(): readonly HostRecord[] {
    return this.all
      .filter((record) => record.kind === 'host')
      .filter(({ chain }) => this.#set.isRevoked(chain))
  }

  /** Returns the last record of an absent or revoked host. */
  hostOf(key: PublicKey): HostRecord | null {
    const record = this.#records.get(storeKey({ kind: 'host', author: key, key: '' }))
    return record?.kind === 'host' ? record : null
  }

  /** Returns the versions of VIOLINs that this host signed and that expired. */
  get expiredViolins(): readonly ViolinRecord[] {
    return this.#notRevoked.filter((record) => record.kind === 'violin')
  }

  /** Returns the records that are valid again, because their revocation was overruled. */
  restorable(now: WallTime): readonly SignedRecord[] {
    return this.#notRevoked.filter(({ endsAt }) => endsAt > now)
  }

  get #notRevoked(): readonly SignedRecord[] {
    return this.all.filter(({ chain }) => !this.#set.isRevoked(chain))
  }
}
