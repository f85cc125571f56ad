/**
 * Decides which hosts are members and which are revoked, from records and from the certificate chains that peers
 * presented when they connected.
 */
import { type Chain, isInvalidChain, verifyChain } from '#core/admission/chain.ts'
import { isEphemeral } from '#core/admission/ephemeral.ts'
import { hostIdOf, publicKeyOf } from '#core/admission/host-id.ts'
import { keepsSlot, displacingHost } from '#core/admission/slot.ts'
import type { HostId, PublicKey, WallTime } from '#core/base/ids.ts'
import type { HostRecord, SignedRecord } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import type { MeshView } from '#core/records/view.ts'
import { crypto } from '../local/crypto.ts'
import type { FormerRecords } from './former-records.ts'

/** Number of remembered chains above which those of disconnected peers are dropped. */
const maxPresentedChains = 1024

/** The current records and their view, and the connected peers. */
export interface MembershipStatusOptions {
  readonly set: RecordSet
  readonly former: FormerRecords
  readonly view: () => MeshView
  readonly now: () => WallTime
  readonly isConnected: (host: HostId) => boolean
  /** Returns whether this daemon has had the time to replace the records that expired while it was off. */
  readonly isCaughtUp: () => boolean
}

export class MembershipStatus {
  readonly #set: RecordSet
  readonly #options: MembershipStatusOptions
  /** Chains of the hosts whose records were removed by revocations. */
  readonly #removed = new Map<HostId, Chain | null>()
  /** Chains that members presented. Some of these members have no record yet, or no longer have one. */
  readonly #presented = new Map<HostId, Chain>()

  constructor(options: MembershipStatusOptions) {
    this.#set = options.set
    this.#options = options
  }

  /**
   * Returns whether the presented chain makes a peer a member: it is valid, starts at this mesh's root and ends with
   * the peer's key.
   */
  admits(peer: HostId, presented: Uint8Array): boolean {
    const chain = verifyChain(presented, this.#set.root, crypto)
    if (isInvalidChain(chain) || chain.kind !== 'host' || chain.host !== peer) return false
    const { view, now } = this.#options
    // An ephemeral host that has left can return as if it joined again.
    const isShutOut = isEphemeral(chain) && this.#set.isInviteCancelled(chain) && !view().members.has(peer)
    const isMember =
      chain.endsAt > now() &&
      !this.#set.isRevoked(chain) &&
      keepsSlot(chain, view().slotWinners) &&
      !isShutOut
    if (isMember) this.#rememberPresented(peer, chain)
    return isMember
  }

  #rememberPresented(peer: HostId, chain: Chain): void {
    this.#presented.set(peer, chain)
    if (this.#presented.size <= maxPresentedChains) return
    for (const host of this.#presented.keys())
      if (host !== peer && !this.#options.isConnected(host)) this.#presented.delete(host)
  }

  /** Returns the chain of a host from its record, a revocation or its connection; null: unknown. */
  chainOf(host: PublicKey): Chain | null {
    const last = this.#options.former.hostOf(host)?.chain
    return this.#set.chainOf(host) ?? this.#presented.get(hostIdOf(host)) ?? last ?? null
  }

  isConnected(host: HostId): boolean {
    return this.#options.isConnected(host)
  }

  /** Returns whether a host has left, by a command or by its absence. An expired record counts while it is kept. */
  hasLeft(host: HostId): boolean {
    return this.#lastRecordOf(host)?.body.left === true || this.hasDeparted(host)
  }

  #lastRecordOf(host: HostId): HostRecord | null {
    const key = publicKeyOf(host)
    return key === null ? null : (this.#set.get('host', key, '') ?? this.#options.former.hostOf(key))
  }

  /** Returns whether a host is ephemeral, and has been absent for so long that it has left. */
  hasDeparted(host: HostId): boolean {
    return this.isOverdue(host) && this.#options.isCaughtUp()
  }

  /** As {@link hasDeparted}, but also just after the daemon's start, when a newer record may still arrive. */
  isOverdue(host: HostId): boolean {
    const { now, isConnected } = this.#options
    const record = this.#lastRecordOf(host)
    if (record === null || record.endsAt > now()) return false
    return isEphemeral(record.chain) && !isConnected(host)
  }

  /** Returns the last records of the ephemeral hosts that have left by their absence, and are not revoked. */
  departedRecords(): readonly HostRecord[] {
    const { former, now } = this.#options
    return [...this.#set.entries('mesh'), ...former.all]
      .filter((record) => record.kind === 'host')
      .filter(({ endsAt, body }) => endsAt <= now() && !body.left)
      .filter(({ chain }) => isEphemeral(chain) && !this.#set.isRevoked(chain))
  }

  /** Returns the record of each member; for a member that has been off for long, its last one. */
  hostRecords(): readonly HostRecord[] {
    const { view, former } = this.#options
    return [...Array.from(view().members.values(), ({ record }) => record), ...former.absentHosts]
  }

  /**
   * Returns the proof that excludes a peer: the revocation of the peer's chain, or the record of the host that won the
   * peer's slot. If the winner was revoked later, returns its revocation instead. Null: there is no proof.
   */
  exclusionProof(peer: HostId, presented: Uint8Array): Uint8Array | null {
    const chain = verifyChain(presented, this.#set.root, crypto)
    if (isInvalidChain(chain) || chain.host !== peer) return null
    const revocation = this.#set.revocationOf(chain)
    if (revocation !== null) return revocation.bytes
    const holder = displacingHost(chain, this.#options.view().slotWinners)
    if (holder === null) return null
    const record = this.#set.get('host', holder, '') ?? this.#revocationAt(holder)
    return record?.bytes ?? null
  }

  #revocationAt(host: PublicKey): SignedRecord | null {
    const chain = this.#set.chainOf(host)
    return chain === null ? null : this.#set.revocationOf(chain)
  }

  /** Returns the host that won the slot of another host; null: there is none. */
  slotHolderOf(host: HostId): HostId | null {
    const key = publicKeyOf(host)
    const chain = key === null ? null : this.chainOf(key)
    const holder = chain === null ? null : displacingHost(chain, this.#options.view().slotWinners)
    return holder === null ? null : hostIdOf(holder)
  }

  /** Notes the hosts whose records a revocation removed. */
  noteRemoved(removed: readonly SignedRecord[]): void {
    for (const record of removed)
      if (record.kind === 'host') this.#removed.set(record.body.host, record.chain)
  }

  /** Returns which of the given hosts are revoked, through their own key or a key higher in their chain. */
  revokedAmong(hosts: Iterable<HostId>): ReadonlySet<HostId> {
    const { revoked } = this.#options.view()
    const revokedHosts = new Set<HostId>()
    if (this.#set.tree('revocations') === null) return revokedHosts
    for (const host of hosts) {
      const key = publicKeyOf(host)
      if ((key !== null && revoked.has(key)) || this.#isRemoved(host)) revokedHosts.add(host)
    }
    return revokedHosts
  }

  /** Returns whether a revocation removed a host's record, or covers the chain that it presented. */
  #isRemoved(host: HostId): boolean {
    const key = publicKeyOf(host)
    const last = key === null ? null : this.#options.former.hostOf(key)
    const chains = [this.#removed.get(host), this.#presented.get(host), last?.chain]
    return chains.some((chain) => this.#set.isRevoked(chain ?? null))
  }
}
