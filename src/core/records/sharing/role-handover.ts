/**
 * Fixes the grants of a revoked key. A grant has no date that a host could trust, so the admin lists those that exist when
 * it revokes the key.
 */
import type { PublicKey, ViolinId } from '../../base/ids.ts'
import { maxHandoverGrants, type RoleHandoverBody } from '../format/role-handover-body.ts'
import { type GrantTerms, maxGrants } from '../format/sharing-body.ts'

type Handovers = readonly { readonly body: RoleHandoverBody }[]

/** Returns whether every handover of a grant's issuer lists the grant. */
export function staysInForce(grant: GrantTerms, handovers: Handovers): boolean {
  return handovers.every(
    ({ body }) => !body.keys.includes(grant.by) || body.grants.some((one) => isSameGrant(one, grant))
  )
}

/**
 * Returns the handover that retires some keys, and keeps `kept` of their grants. It also takes over former handovers,
 * and so never brings a grant back. Null: it would exceed the limits.
 */
export function nextRoleHandover(
  violin: ViolinId,
  keys: readonly PublicKey[],
  kept: readonly GrantTerms[],
  former: Handovers
): RoleHandoverBody | null {
  const ofOthers = former.flatMap(({ body }) => body.grants).filter(({ by }) => !keys.includes(by))
  const grants = [...kept, ...ofOthers]
    .filter((grant, index, all) => all.findIndex((one) => isSameGrant(one, grant)) === index)
    .filter((grant) => staysInForce(grant, former))
  const retired = [...new Set([...keys, ...former.flatMap(({ body }) => body.keys)])]
  return grants.length > maxHandoverGrants || retired.length > maxGrants
    ? null
    : { violin, keys: retired, grants }
}

function isSameGrant(a: GrantTerms, b: GrantTerms): boolean {
  return a.by === b.by && a.to === b.to && a.role === b.role && a.serial === b.serial
}
