/**
 * Remembers how hosts joined if this admin renewed their membership or cancelled their invite. A renewed chain no
 * longer shows which host admitted the member. Until the member publishes it, other hosts also cannot see which host
 * has the slot.
 */
import { type Chain, inviteOf, isInvalidChain, slotOf, verifyChain } from '#core/admission/chain.ts'
import { isEphemeral } from '#core/admission/ephemeral.ts'
import type { PublicKey, WallTime } from '#core/base/ids.ts'
import { renewBeforeMs } from '#core/records/renewal.ts'
import type { RecordSet } from '#core/records/set.ts'
import { asBytes } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'
import { crypto } from '../local/crypto.ts'

export class KnownJoins {
  readonly #store: Store
  readonly #table: Table<PublicKey, Uint8Array>
  readonly #set: RecordSet
  readonly #self: PublicKey
  readonly #chains = new Map<PublicKey, Chain>()
  /** Hosts by `TOKEN SLOT`. */
  readonly #hosts = new Map<string, PublicKey>()

  constructor(store: Store, set: RecordSet, self: PublicKey) {
    this.#store = store
    this.#table = new Table(store, 'known-joins', asBytes)
    this.#set = set
    this.#self = self
    for (const [, value] of this.#table.all()) {
      const chain = verifyChain(value, set.root, crypto)
      if (!isInvalidChain(chain)) this.#keep(chain)
    }
  }

  get chains(): readonly Chain[] {
    return [...this.#chains.values()]
  }

  has(host: PublicKey): boolean {
    return this.#chains.has(host)
  }

  /** Adds the chains that come from an invite. Others do not show how the host joined, or are never renewed. */
  async add(chains: readonly Chain[]): Promise<void> {
    const joined = chains.filter((chain) => inviteOf(chain) !== null && !isEphemeral(chain))
    for (const chain of joined) this.#keep(chain)
    const changes = joined.map(({ subject, bytes }) => this.#table.change(subject, bytes))
    await this.#store.write(changes, { sync: true })
  }

  async forget(host: PublicKey): Promise<void> {
    const chain = this.#chains.get(host)
    if (chain === undefined) return
    this.#chains.delete(host)
    if (this.#hosts.get(nameOf(chain)) === host) this.#hosts.delete(nameOf(chain))
    await this.#table.set(host, undefined, { sync: false })
  }

  /**
   * Returns the host that has a slot but has not published its renewed chain; null: the records show which host has the
   * slot.
   */
  holderOf(slot: { readonly token: PublicKey; readonly slot: number }): PublicKey | null {
    const host = this.#hosts.get(`${slot.token} ${slot.slot}`)
    if (host === undefined) return null
    const published = this.#set.chainOf(host)
    return published === null || inviteOf(published) !== null ? host : null
  }

  /**
   * Returns the joins that `set` revokes, of hosts that are still members because this admin renewed their membership.
   * After half a year, a host no longer depends on its witness.
   */
  revokedJoins(set: RecordSet, now: WallTime): readonly Chain[] {
    return this.chains.filter((chain) => {
      if ((inviteOf(chain)?.redeemBy ?? 0) + renewBeforeMs <= now) return false
      const revocation = set.revocationOf(chain)
      if (revocation === null || revocation.body.key === chain.subject) return false
      const present = set.chainOf(chain.subject)
      return present === null || (this.#isRenewedHere(present) && !set.isRevoked(present))
    })
  }

  #isRenewedHere({ path }: Chain): boolean {
    const link = path.at(-1)
    return link?.kind === 'renewed' && link.issuer === this.#self
  }

  #keep(chain: Chain): void {
    this.#chains.set(chain.subject, chain)
    this.#hosts.set(nameOf(chain), chain.subject)
  }
}

function nameOf(chain: Chain): string {
  const slot = slotOf(chain)
  return `${slot?.token} ${slot?.slot}`
}
