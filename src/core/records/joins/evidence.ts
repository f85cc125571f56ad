/**
 * Determines whether a host joined before its invite had ended. A membership contains no time of the join, and only the
 * member that admitted the host checks the expiry. That member may be hostile. So an admin that was offline at the end
 * of the invite asks other members what they know.
 */
import { type Chain, inviteOf } from '../../admission/chain.ts'
import { isEphemeral } from '../../admission/ephemeral.ts'
import type { PublicKey, WallTime } from '../../base/ids.ts'
import { endsWithInvite } from '../renewal.ts'

/** Time in which connected hosts learn of a join, and a daemon restarts. */
export const joinSpreadMs: number = 10 * 60 * 1000

/** Knowledge of one member about a join. */
export type JoinEvidence = 'timely' | 'late' | 'unknown'

/**
 * Returns what this host knows about the join of a host that was unknown until now. `since`: when this host connected.
 */
export function evidenceOfNewHost(redeemBy: WallTime, since: WallTime, now: WallTime): JoinEvidence {
  if (now <= redeemBy + joinSpreadMs) return 'timely'
  return since <= redeemBy ? 'late' : 'unknown'
}

/** Returns the end of the invite of a membership that an admin must confirm soon after it; null: this is another one. */
export function inviteEnd(chain: Chain): WallTime | null {
  return endsWithInvite(chain) && !isEphemeral(chain) ? (inviteOf(chain)?.redeemBy ?? null) : null
}

/**
 * Returns the members that can testify for a join; null: the join needs no testimony, because an admin admitted the
 * host. Hosts whose own join is not confirmed cannot testify, nor can the member that admitted the host.
 */
export function joinWitnesses(joined: Chain, members: Iterable<Chain>): readonly Chain[] | null {
  const link = joined.path.at(-1)
  const admittedBy: PublicKey | null = link?.kind === 'joined' ? link.witness : null
  const all = [...members]
  if (all.some(({ subject, role }) => subject === admittedBy && role === 'admin')) return null
  return all.filter(
    (member) =>
      member.subject !== joined.subject && member.subject !== admittedBy && inviteOf(member) === null
  )
}

/**
 * Decides by the answers of the witnesses. Most of the informed ones must confirm the join. If none is informed, the
 * signature of the admitting member counts, but only after all witnesses have answered. Otherwise that member could
 * choose a moment when the others are unreachable.
 */
export function isJoinConfirmed(answers: readonly (JoinEvidence | 'silent')[]): boolean {
  const count = (kind: JoinEvidence | 'silent'): number => answers.filter((answer) => answer === kind).length
  const timely = count('timely')
  const late = count('late')
  return timely + late > 0 ? timely > late : count('silent') === 0
}
