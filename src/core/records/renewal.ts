/**
 * Decides when memberships and records are signed again. An admin makes a membership permanent when it renews it. The
 * renewal attaches the host to the admin directly, which shortens chains; records signed under the old chain stay valid.
 */
import { type ErrorCode, ViolinError } from '../base/errors.ts'
import type { Crypto, HostId, PublicKey, Signer, WallTime } from '../base/ids.ts'
import {
  decodeCbor,
  encodeCbor,
  MalformedDataError,
  readBytes,
  readInteger,
  readList,
  unlessMalformed
} from '../base/cbor.ts'
import { type ViolinRecord, maxLifetimeMs } from './record.ts'
import { isPostdated } from './republish.ts'
import {
  type Chain,
  earliestDate,
  isPermanent,
  inviteOf,
  hasAncestor,
  isInvalidChain,
  maxChainBytes,
  maxPathLinks,
  membershipLifetimeMs,
  issueRenewedChain,
  slotOf,
  verifyChain
} from '../admission/chain.ts'
import { isEphemeral } from '../admission/ephemeral.ts'
import type { JoinAnswer } from '../admission/join.ts'
import type { Diagnosis } from '../base/diagnosis.ts'
import { keepsSlot } from '../admission/slot.ts'
import { inviteGraceMs } from '../admission/token.ts'

const dayMs = 24 * 3600 * 1000
/** Time before its expiry from which the renewal of a membership or a VIOLIN is due. */
export const renewBeforeMs: number = membershipLifetimeMs / 2
/** Time after its expiry in which a membership can still be renewed. */
export const renewalGraceMs: number = 90 * dayMs
/** Minimum time that a renewal must gain to be worth a new chain. */
const minGainMs = dayMs
/** Format number of requests to renew; requests to join have the number 1. */
const format = 2

/** Whether a membership should or can be renewed. */
export type RenewalState =
  /** The membership is permanent, or has more than half a year left. */
  | 'current'
  | 'due'
  /** The membership has expired, and can still be renewed. */
  | 'grace'
  /** The membership has expired for good. */
  | 'ended'

export function renewalState(chain: Chain, now: WallTime): RenewalState {
  const leftMs = chain.endsAt - now
  // Until an admin confirms a join, everybody with the invite's text can claim the same slot.
  if (leftMs > 0) return leftMs > renewBeforeMs && inviteOf(chain) === null ? 'current' : 'due'
  return leftMs > -renewalGraceMs && !endsWithInvite(chain) ? 'grace' : 'ended'
}

/** Returns whether an admin should make a membership permanent. */
export function needsRenewal(chain: Chain): boolean {
  return !isPermanent(chain) && !isEphemeral(chain)
}

/** Returns the warning about a membership that no admin has made permanent, with its remedy; null: it needs none. */
export function missingRenewal(chain: Chain, now: WallTime): Diagnosis | null {
  if (!needsRenewal(chain)) return null
  const days = Math.ceil((chain.endsAt - now) / dayMs)
  return {
    detail:
      days > 0
        ? `the membership of this host ends in ${days} days, unless an admin renews it`
        : 'the membership of this host has expired',
    remedy:
      chain.role === 'admin'
        ? 'start the founding host, or copy the root key to this host for a minute'
        : 'start an admin, and see `violin doctor` there'
  }
}

/**
 * Returns whether a membership expires soon after its invite, because later a timely join cannot be distinguished from
 * a late one. Invites of earlier releases gave a membership of a year.
 */
export function endsWithInvite(chain: Chain): boolean {
  const invite = inviteOf(chain)
  return invite !== null && invite.notAfter <= invite.redeemBy + inviteGraceMs
}

/**
 * Returns `expiresAt` of a new revocation. The format requires that date, although the revocation outlasts it. It is later
 * than the end of the known membership and of any yearly one, plus the time in which they can be renewed.
 */
export function revocationEnd(target: Chain | null, now: WallTime): WallTime {
  const afterTarget = (target === null ? 0 : earliestDate(target)) + renewalGraceMs
  // Memberships from an invite do not outlast the invite's chain.
  if (target?.kind === 'token') return afterTarget as WallTime
  return Math.max(now + maxLifetimeMs.revocation, afterTarget) as WallTime
}

/**
 * Returns the admins to ask, in order. The inviter is first, so that the host keeps its place in the chain. Other
 * admins that are already above the host follow, then the admins nearest to the root.
 */
export function rankRenewers(ownChain: Chain, members: Iterable<Chain>): readonly Chain[] {
  const inviter = inviteOf(ownChain)?.issuer
  const rank = (admin: Chain): number =>
    admin.subject === inviter ? 0 : (hasAncestor(ownChain, admin.subject) ? 0 : 100) + admin.path.length
  return [...members]
    .filter((admin) => admin.role === 'admin' && admin.endsAt >= ownChain.endsAt + minGainMs)
    .filter((admin) => admin.path.every(({ subject }) => subject !== ownChain.subject))
    .toSorted((a, b) => rank(a) - rank(b) || (a.subject < b.subject ? -1 : 1))
}

/** Encodes a renewal request: the host's current chain. */
export function encodeRenewRequest(ownChain: Chain): Uint8Array {
  return encodeCbor([format, ownChain.bytes])
}

/** Returns whether a non-member requests a renewal. */
export function isRenewRequest(bytes: Uint8Array): boolean {
  return (
    unlessMalformed(() => readList(decodeCbor(bytes, maxChainBytes + 64), 'request', 2, 2))?.[0] === format
  )
}

/** What an admin knows when it decides on a request. */
export interface Renewer {
  readonly chain: Chain
  readonly signer: Signer
  readonly isRevoked: (chain: Chain) => boolean
  /** Returns the host key that keeps the slot of a chain; null: this host knows none. */
  readonly slotHolder: (chain: Chain) => PublicKey | null
  /** Returns whether a host is a member only by a cancelled invite, and was unknown when the invite was cancelled. */
  readonly isCancelled: (chain: Chain) => boolean
  /** Returns whether a host was admitted after its invite had ended. */
  readonly isLate: (chain: Chain) => boolean
  /** Returns whether a peer is a connected member, which may forward the request of another host. */
  readonly isMember: (peer: HostId) => boolean
}

/**
 * Returns the membership to renew, or why the request is invalid; admins and other members apply the same rules. `from`
 * is the peer id that the connection proved: the host itself, or a member that forwards its request.
 */
export function checkRenewRequest(
  bytes: Uint8Array,
  from: HostId,
  renewer: Renewer,
  now: WallTime,
  crypto: Crypto
): Chain | JoinAnswer {
  try {
    const wire = readList(decodeCbor(bytes, maxChainBytes + 64), 'request', 2, 2)
    readInteger(wire[0], 'format', format, format)
    const member = verifyChain(readBytes(wire[1], 'chain', 1, maxChainBytes), renewer.chain.root, crypto)
    if (isInvalidChain(member)) throw new MalformedDataError(member.reason)
    return rejectionReason(member, from, renewer, now) ?? member
  } catch (error: unknown) {
    if (!(error instanceof MalformedDataError)) throw error
    return refuse('refused', `the request to renew is not valid: ${error.message}`)
  }
}

function rejectionReason(member: Chain, from: HostId, renewer: Renewer, now: WallTime): JoinAnswer | null {
  if (member.kind !== 'host' || (member.host !== from && !renewer.isMember(from)))
    return refuse('refused', 'the membership does not match the key of the connection')
  if (renewer.isRevoked(member)) return refuse('revoked', 'the host was revoked')
  if ((renewer.slotHolder(member) ?? member.subject) !== member.subject)
    return refuse('not-a-member', 'another host holds the invite slot')
  if (endsWithInvite(member) && renewer.isCancelled(member))
    return refuse('token-revoked', 'the invite was cancelled')
  if (renewer.isLate(member)) return refuse('token-expired', 'the host joined after its invite had ended')
  if (isPermanent(member)) return refuse('refused', 'the membership is permanent already')
  if (isEphemeral(member)) return refuse('refused', 'the membership is ephemeral')
  if (renewalState(member, now) === 'ended')
    return endsWithInvite(member)
      ? refuse('not-a-member', 'the membership ended soon after its invite, before an admin renewed it')
      : refuse('not-a-member', 'the membership expired more than 90 days ago')
  return null
}

/** The answer if no member confirms that a host joined before its invite had ended. */
export const unconfirmedJoin: JoinAnswer = refuse(
  'refused',
  'no member that was connected when the invite ended confirms that the host had joined by then'
)

/** Renews a membership with an admin's own link. */
export function grantRenewal(member: Chain, admin: Renewer, now: WallTime, crypto: Crypto): JoinAnswer {
  const { chain } = admin
  if (chain.role !== 'admin' || chain.endsAt <= now)
    return refuse('refused', 'the contacted host is not an admin')
  if (admin.isRevoked(chain)) return refuse('refused', 'the contacted host was revoked')
  if (chain.path.length + 2 > maxPathLinks) return refuse('refused', "the admin's chain is too long")
  return extendMembership(member, admin, crypto)
}

function extendMembership(member: Chain, admin: Renewer, crypto: Crypto): JoinAnswer {
  const notAfter = admin.chain.endsAt
  if (notAfter < member.endsAt + minGainMs)
    return refuse('refused', "the admin's own membership does not expire later")
  try {
    const renewed = { role: member.role, notAfter }
    return {
      kind: 'granted',
      chain: issueRenewedChain(admin.chain, admin.signer, member, renewed, crypto).bytes
    }
  } catch (error: unknown) {
    // A host that admitted this admin is above the admin in the chain, and must ask another one.
    if (error instanceof ViolinError) return { kind: 'refused', error: error.toData() }
    throw error
  }
}

function refuse(code: ErrorCode, message: string): JoinAnswer {
  return { kind: 'refused', error: { code, message, remedy: 'ask another admin of the mesh' } }
}

/** Verifies a renewed chain: the same host, rights and slot, with a later expiry. */
export function verifyRenewal(ownChain: Chain, granted: Uint8Array, crypto: Crypto): Chain | ViolinError {
  const chain = verifyChain(granted, ownChain.root, crypto)
  const reason = isInvalidChain(chain)
    ? chain.reason
    : chain.kind !== 'host' || chain.subject !== ownChain.subject
      ? 'it is for another host'
      : chain.endsAt <= ownChain.endsAt
        ? 'it does not expire later'
        : chain.role !== ownChain.role || !sameSlot(chain, ownChain)
          ? 'it changes more than the expiry'
          : null
  if (reason === null) return chain as Chain
  return new ViolinError(
    'refused',
    `the admin sent an invalid renewal: ${reason}`,
    'ask another admin of the mesh'
  )
}

function sameSlot(a: Chain, b: Chain): boolean {
  const ofA = slotOf(a)
  const ofB = slotOf(b)
  return ofA?.token === ofB?.token && ofA?.slot === ofB?.slot
}

/** What an owner's host knows when it decides whether to sign a VIOLIN again. */
export interface RecordKeeper {
  readonly owner: Chain
  readonly slots: ReadonlyMap<string, PublicKey>
  /** Whether neighbours confirm this host's clock. A clock that was set back would give the record an expiry in the past. */
  readonly clockIsRight: boolean
  /** Whether another host with the owner key may have signed a version that has not arrived yet. */
  readonly mayBeOutdated: boolean
}

/** Returns the new `expiresAt` if a VIOLIN's record must be signed again; null: it need not be. */
export function renewedViolinEnd(
  record: ViolinRecord,
  { owner, slots, clockIsRight, mayBeOutdated }: RecordKeeper,
  now: WallTime
): WallTime | null {
  const until = Math.min(now + maxLifetimeMs.violin, owner.endsAt) as WallTime
  if (clockIsRight && isPostdated(record, now)) return until
  if (record.body.ended !== null) return null
  const chain = record.chain as Chain
  if (!keepsSlot(chain, slots) || (isPermanent(owner) && !isPermanent(chain) && !mayBeOutdated)) return until
  const { endsAt } = record
  return endsAt - now < renewBeforeMs && until >= endsAt + minGainMs ? until : null
}

/** Returns how long a trunk may last without a new agreement of the daemons: not beyond either membership. */
export function trunkLeaseMs(ends: readonly WallTime[], mostMs: number, now: WallTime): number {
  return Math.max(0, Math.min(mostMs, ...ends.map((end) => end - now)))
}

/** Times before an expiry at which the operator is warned, and at the expiry itself. */
const noticesMs: readonly number[] = [30 * dayMs, 7 * dayMs, dayMs, 3600 * 1000, 0]

/**
 * Returns which warning before an expiry is due, as its time in ms before the expiry; null: none yet. Each warning is
 * reported once.
 */
export function dueExpiryWarning(endsAt: WallTime, now: WallTime): number | null {
  return noticesMs.findLast((beforeMs) => endsAt - now <= beforeMs) ?? null
}
