/**
 * Invites to a private network. The key of the invite states this, because the inviter signs that key, and the admins of
 * every release copy it into a renewed membership.
 *
 * - The seed, which only the token contains, is a tag, the start of the network's id, and 128 random bits.
 * - The public key begins with a mark. The inviter draws seeds until it does.
 */
import { concatBytes } from '../base/cbor.ts'
import { ascii, hex, unhex } from '../base/derive.ts'
import type { PublicKey, ViolinId } from '../base/ids.ts'
import { type Chain, slotOf } from './chain.ts'
import type { Token } from './token.ts'

/** Each further digit makes an invite take 16 times as long. One in 4,096 old invites has the mark by chance. */
const keyMark = 'ace'
const seedTag = ascii('net1')
export const networkIdBytes = 12

/** Returns a seed that names a network. `random`: 32 random bytes. */
export function seedForNetwork(network: ViolinId, random: Uint8Array): Uint8Array {
  const head = concatBytes(seedTag, (unhex(network) as Uint8Array).subarray(0, networkIdBytes))
  return concatBytes(head, random.subarray(head.length))
}

export function hasNetworkMark(inviteKey: PublicKey): boolean {
  return inviteKey.startsWith(keyMark)
}

/** Returns the start of the id of an invite's private network; null: it is an invite to the mesh. */
export function invitedNetwork({ seed, invite }: Token): string | null {
  if (!hasNetworkMark(invite.subject) || !hex(seed).startsWith(hex(seedTag))) return null
  return hex(seed.subarray(seedTag.length, seedTag.length + networkIdBytes))
}

/** Returns whether the host of a chain became a member by the invite to a private network. */
export function cameByNetworkInvite(chain: Chain | null): boolean {
  const slot = chain === null ? null : slotOf(chain)
  return slot !== null && hasNetworkMark(slot.token)
}
