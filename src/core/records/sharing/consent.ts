/**
 * Decides whether a host has agreed to its role. That follows only from what was typed on the host: another owner could
 * leave an answer out of its record, or repeat an old one.
 */
import type { HostId, PublicKey } from '../../base/ids.ts'
import type { Grant, ShareRole } from '../format/sharing-body.ts'
import type { ViolinView } from '../view.ts'
import { includesRole } from './grants.ts'
import { roleOfRecord, signerOf } from './shared-state.ts'

/** What a host has stored about its role in one VIOLIN. */
export interface Consent {
  /** The grant to which it has agreed; null: none. */
  readonly accepted: { readonly role: ShareRole; readonly serial: number } | null
  /** The serial of the grant that it has declined; 0: none. */
  readonly declined: number
}

export const noConsent: Consent = { accepted: null, declined: 0 }

export type RoleState = 'none' | 'pending' | 'accepted' | 'declined'

type Shared = Pick<ViolinView, 'sharing'>

export function grantTo({ sharing }: Shared, host: HostId): Grant | undefined {
  return sharing?.roles.grants.get(host)
}

export function consentTo(grant: Grant | undefined): Consent {
  return grant?.role == null
    ? noConsent
    : { ...noConsent, accepted: { role: grant.role, serial: grant.serial } }
}

/**
 * Returns the role with which this host may make changes. Of two different roles, the lesser one counts. Another grant
 * of the same role needs a new consent, because a withdrawal may lie between the two.
 */
export function agreedRole(violin: Shared, self: HostId, { accepted }: Consent): ShareRole | null {
  const grant = grantTo(violin, self)
  if (grant?.role == null || accepted === null) return null
  if (grant.role === accepted.role) return grant.serial === accepted.serial ? grant.role : null
  return includesRole(accepted.role, grant.role) ? grant.role : accepted.role
}

/** Returns the consent to store under the current grant. It never grows, so a former role does not return. */
export function followGrant(violin: Shared, self: HostId, consent: Consent): Consent {
  const grant = grantTo(violin, self)
  const { accepted } = consent
  if (grant === undefined || accepted === null || grant.serial < accepted.serial) return consent
  const role = agreedRole(violin, self, consent)
  return role === accepted.role ? consent : consentTo({ ...grant, role })
}

/** Returns the state of the role that the records give to this host. `declined`: they do not show that yet. */
export function roleState(violin: Shared, self: HostId, consent: Consent): RoleState {
  const grant = grantTo(violin, self)
  if (grant?.role == null) return 'none'
  if (grant.serial === consent.declined) return 'declined'
  return agreedRole(violin, self, consent) === grant.role ? 'accepted' : 'pending'
}

/** Returns whether the records show that a host has accepted its role. */
export function hasAccepted({ sharing }: Shared, host: HostId): boolean {
  return sharing?.roles.answered.get(host)?.[1].role != null
}

/** Returns whether this host has an answer that the records lack. */
export function needsAnswer(violin: Shared, self: HostId, state: RoleState): boolean {
  return state === 'declined' || (state === 'accepted' && !hasAccepted(violin, self))
}

/** Returns whether a record of a host keeps a VIOLIN alive after some keys end. Release 0.3.0 signs one without consent. */
export function keepsAlive({ sharing }: Shared, host: HostId, ending: readonly PublicKey[] = []): boolean {
  return (
    sharing?.records.some(
      (one) =>
        signerOf(one) === host && !ending.includes(one.author) && roleOfRecord(one, sharing.roles) === 'owner'
    ) === true
  )
}
