/**
 * Ephemeral members leave the mesh by being absent. They sign their records for a short time only, and no admin renews
 * their membership. So every host drops such a member when its record expires.
 */
import { type Chain, inviteOf } from './chain.ts'
import type { TokenLink } from './link.ts'

/** Shortest absence, ms. A member then signs its record about as often as gossip forwards it. */
export const minAbsenceMs = 30_000
/** Longest absence, ms. It must be below `inviteGraceMs`, by which ordinary invites are recognised. */
export const maxAbsenceMs: number = 7 * 24 * 3600 * 1000

/**
 * Returns the absence after which the members of an invite leave, ms; null: they stay. It is the time by which their
 * memberships outlast the invite, so that the inviter signs it in a link that every release reads.
 */
export function absenceOfInvite({ notAfter, redeemBy }: TokenLink): number | null {
  const absenceMs = notAfter - redeemBy
  return absenceMs >= minAbsenceMs && absenceMs <= maxAbsenceMs ? absenceMs : null
}

/** Returns the absence after which the host of a chain leaves, ms; null: it is not ephemeral. */
export function absenceOf(chain: Chain | null): number | null {
  const invite = chain === null ? null : inviteOf(chain)
  return invite === null ? null : absenceOfInvite(invite)
}

export function isEphemeral(chain: Chain | null): boolean {
  return absenceOf(chain) !== null
}

/** Returns whether the record of a host frees its slot of the invite: an ephemeral member has left by a command. */
export function releasesSlot(chain: Chain | null, { left }: { readonly left: boolean }): boolean {
  return left && isEphemeral(chain)
}

/** The times of an ephemeral member's record, ms. It always has at least the absence left. */
export interface Lease {
  readonly lifetimeMs: number
  /** The record is signed again when less than this is left. */
  readonly minLeftMs: number
  readonly checkEveryMs: number
}

export function leaseFor(absenceMs: number): Lease {
  return { lifetimeMs: 1.5 * absenceMs, minLeftMs: 1.25 * absenceMs, checkEveryMs: absenceMs / 4 }
}
