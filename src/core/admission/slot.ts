/**
 * Decides whether a host keeps its slot of an invite. During a partition, two hosts can take the same slot. They detect
 * this when the partition ends. The host that loses the slot takes another one while the invite is valid.
 */
import type { PublicKey, WallTime } from '../base/ids.ts'
import { slotOf, type Chain } from './chain.ts'
import type { TokenLink } from './link.ts'

/** What a host should do about its slot. */
export type SlotAction =
  | 'keep'
  /** Request another slot of the same invite from any member. */
  | 'request-slot'
  /** The slot is lost, and the invite has no other: the operator must get a new invite. */
  | 'report-loss'

/** Returns whether an invite is still useful after joining: it has other slots that this host may take. */
export function hasOtherSlots(invite: TokenLink): boolean {
  return invite.slots > 1 && invite.for === null
}

/**
 * Returns the next step. `invite`: the invite with which this host joined, if stored; `displaced`: according to this
 * host's records, another host keeps the slot; `shunned`: no member accepts this host; `revoked`: this host was
 * revoked, so another slot would not help.
 */
export function nextSlotAction(
  invite: TokenLink | null,
  {
    displaced,
    shunned,
    revoked
  }: { readonly displaced: boolean; readonly shunned: boolean; readonly revoked: boolean },
  now: WallTime
): SlotAction {
  if (revoked) return 'keep'
  const usable = invite !== null && invite.redeemBy > now
  if (usable && (displaced || shunned)) return 'request-slot'
  return displaced ? 'report-loss' : 'keep'
}

/** Returns whether a chain keeps its slot, given the hosts that keep disputed slots (by `TOKEN SLOT`). */
export function keepsSlot(chain: Chain, winners: ReadonlyMap<string, PublicKey>): boolean {
  return displacingHost(chain, winners) === null
}

/** Returns the other host that won a chain's slot; null: the chain's own host keeps the slot. */
export function displacingHost(chain: Chain, winners: ReadonlyMap<string, PublicKey>): PublicKey | null {
  const claim = slotOf(chain)
  if (claim === null) return null
  const hostKey = chain.kind === 'owner' ? chain.path.at(-2)?.subject : chain.subject
  const winner = winners.get(`${claim.token} ${claim.slot}`)
  return winner === undefined || winner === hostKey ? null : winner
}

/** Returns whether two chains claim the same slot. */
export function claimSameSlot(a: Chain, b: Chain): boolean {
  const first = slotOf(a)
  const other = slotOf(b)
  return first !== null && first.token === other?.token && first.slot === other.slot
}
