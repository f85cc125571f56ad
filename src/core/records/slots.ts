/**
 * Decides which host keeps a slot of an invite that two hosts claim. The decision depends only on the records, so it is
 * the same on all hosts.
 */
import { inviteOf, slotOf } from '../admission/chain.ts'
import { releasesSlot } from '../admission/ephemeral.ts'
import { keyBytes } from '../admission/host-id.ts'
import { ascii, hex } from '../base/derive.ts'
import type { Crypto, PublicKey } from '../base/ids.ts'
import { concatBytes, encodeCbor } from '../base/cbor.ts'
import type { SignedRecord } from './record.ts'
import { type ShareNode, type Tree, insert, recordsOf, remove, subtree } from './tree.ts'

/** A slot of an invite with the host that claims it. */
interface SlotClaim {
  readonly token: PublicKey
  readonly slot: number
  readonly host: PublicKey
  /** Whether an admin confirmed the claim by a renewal. An unconfirmed claim requires only the invite's text. */
  readonly isRenewed: boolean
}

/** Collects the claims to slots from records of members and revoked hosts, because only an ephemeral host frees one. */
export class SlotClaims {
  readonly #crypto: Crypto
  readonly #share: ShareNode
  #tree: Tree | null
  #winners: ReadonlyMap<string, PublicKey>
  /** The hosts that lost each slot, by the same keys as the winners. */
  readonly #losers: Map<string, readonly PublicKey[]>

  constructor(crypto: Crypto, share: ShareNode, from?: SlotClaims) {
    this.#crypto = crypto
    this.#share = share
    this.#tree = from === undefined ? null : from.#tree
    this.#winners = from === undefined ? new Map() : from.#winners
    this.#losers = new Map(from === undefined ? [] : from.#losers)
  }

  add(record: SignedRecord): void {
    const claim = claimOf(record)
    if (claim === null) return
    this.#tree = insert(this.#tree, record, keyOf, this.#share)
    this.#settle(claim)
  }

  remove(record: SignedRecord): void {
    const claim = claimOf(record)
    if (claim === null) return
    this.#tree = remove(this.#tree, keyOf(record), keyOf, this.#share)
    this.#settle(claim)
  }

  /** Returns the host that keeps each slot with several claims, by `TOKEN SLOT`; a new map after each change. */
  get winners(): ReadonlyMap<string, PublicKey> {
    return this.#winners
  }

  /** Returns the hosts that lost a slot to another. */
  losers(): readonly PublicKey[] {
    return [...this.#losers.values()].flat()
  }

  /** Returns the used slots of one invite with the host that keeps each. */
  usedSlots(token: PublicKey): ReadonlyMap<number, PublicKey> {
    const used = new Map<number, PublicKey>()
    for (const record of recordsOf(this.#tree)) {
      const claim = claimOf(record)
      if (claim?.token !== token) continue
      used.set(claim.slot, this.#winners.get(nameOf(claim)) ?? claim.host)
    }
    return used
  }

  /** Returns the host that keeps a slot; null: none claims it. */
  holderOf(slot: Pick<SlotClaim, 'token' | 'slot'>): PublicKey | null {
    return this.#ranked(slot)[0] ?? null
  }

  /** Returns the hosts that claim a slot, the one that keeps it first. */
  #ranked(slot: Pick<SlotClaim, 'token' | 'slot'>): readonly PublicKey[] {
    const claims = new Map<PublicKey, SlotClaim>()
    for (const record of recordsOf(subtree(this.#tree, slotKey(slot), keyOf))) {
      const claim = claimOf(record) as SlotClaim
      if (claims.get(claim.host)?.isRenewed !== true) claims.set(claim.host, claim)
    }
    return [...claims.values()]
      .toSorted((a, b) => (outranks(a, b, this.#crypto) ? -1 : 1))
      .map(({ host }) => host)
  }

  #settle(claim: SlotClaim): void {
    const name = nameOf(claim)
    const [winner, ...losers] = this.#ranked(claim)
    if (losers.length === 0 && !this.#losers.has(name)) return
    const winners = new Map(this.#winners)
    if (winner === undefined || losers.length === 0) {
      winners.delete(name)
      this.#losers.delete(name)
    } else {
      winners.set(name, winner)
      this.#losers.set(name, losers)
    }
    this.#winners = winners
  }
}

/** A confirmed claim outranks an unconfirmed one; otherwise {@link winsSlot} decides. */
function outranks(a: SlotClaim, b: SlotClaim, crypto: Crypto): boolean {
  return a.isRenewed === b.isRenewed ? winsSlot(a.token, a.slot, a.host, b.host, crypto) : a.isRenewed
}

/** Returns whether host key `a` keeps the slot and `b` loses it: the lower hash of (token, slot, host) wins. */
export function winsSlot(
  token: PublicKey,
  slot: number,
  a: PublicKey,
  b: PublicKey,
  crypto: Crypto
): boolean {
  return slotHash(token, slot, a, crypto) < slotHash(token, slot, b, crypto)
}

function slotHash(token: PublicKey, slot: number, host: PublicKey, crypto: Crypto): string {
  const claim = encodeCbor([keyBytes(token), slot, keyBytes(host)])
  return hex(crypto.sha256(concatBytes(ascii('violin slot claim 1\0'), claim)))
}

function claimOf(record: SignedRecord): SlotClaim | null {
  if (record.kind !== 'host' && record.kind !== 'revocation') return null
  if (record.kind === 'host' && releasesSlot(record.chain, record.body)) return null
  const chain = record.kind === 'revocation' ? record.target : record.chain
  const claim = chain?.kind === 'host' ? slotOf(chain) : null
  if (claim === null || chain === null) return null
  return { ...claim, host: chain.subject, isRenewed: inviteOf(chain) === null }
}

function nameOf({ token, slot }: SlotClaim): string {
  return `${token} ${slot}`
}

/**
 * Puts the slot's low digits first, so that claims are distributed evenly for invites with one slot and with thousands.
 */
function slotKey({ token, slot }: Pick<SlotClaim, 'token' | 'slot'>): string {
  const digits = Array.from(slot.toString(16).padStart(8, '0'))
  return digits.toReversed().join('') + token
}

/** Caches keys: each change of the tree reads those of a whole leaf. */
const keys = new WeakMap<SignedRecord, string>()

function keyOf(record: SignedRecord): string {
  const cached = keys.get(record)
  if (cached !== undefined) return cached
  const claim = claimOf(record) as SlotClaim
  const key = slotKey(claim) + claim.host + record.author
  keys.set(record, key)
  return key
}
