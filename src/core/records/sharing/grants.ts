/**
 * Decides which host has which role in a shared VIOLIN. Owners have an order of seniority: first the keys of the
 * founding block, then the other owners in the order of their grants. A grant about an owner counts only if a senior
 * owner signed it. So two owners cannot withdraw each other, and a withdrawn owner cannot restore its role.
 *
 * A host answers its grant with a grant to itself that has the same serial. One with the role accepts it, and one without
 * declines it.
 */
import { hostIdOf, publicKeyOf } from '../../admission/host-id.ts'
import { MalformedDataError, concatBytes, encodeCbor } from '../../base/cbor.ts'
import { ascii, hex } from '../../base/derive.ts'
import type { Crypto, HostId, PublicKey, Signer, ViolinId } from '../../base/ids.ts'
import {
  type Grant,
  type ShareRole,
  type Sharing,
  grantFields,
  maxGrants,
  maxSerial,
  shareRoles
} from '../format/sharing-body.ts'

/** Changes by one host without a founding key. It keeps the sum of all counts below the highest version. */
export const maxChangesPerHost: number = 2 ** 23

export interface Roles {
  /** The grant in force for each host, withdrawals included. Owners come first, in the order of seniority. */
  readonly grants: ReadonlyMap<HostId, Grant>
  /** The hosts that have answered their last grant. A decline is in force in place of that grant. */
  readonly answered: ReadonlyMap<HostId, readonly [grant: Grant, answer: Grant]>
  /** The serial for the next grant. */
  readonly nextSerial: number
}

/** Returns whether a role has the rights of another one. */
export function includesRole(role: ShareRole | null, needed: ShareRole): boolean {
  return role !== null && shareRoles.indexOf(role) >= shareRoles.indexOf(needed)
}

/** Returns the roles that follow from verified grants, in whatever order they are listed. */
export function resolveRoles(founders: readonly PublicKey[], all: readonly Grant[]): Roles {
  const byIssuer = Map.groupBy(all.toSorted(byPrecedence), ({ by }) => by)
  const owners = new Map<HostId, Grant>()
  const others = new Map<HostId, Grant>()
  const answered = new Map<HostId, readonly [Grant, Grant]>()
  let highest = 0
  const count = (grant: Grant): void => {
    const answer = byIssuer.get(publicKeyOf(grant.to) as PublicKey)?.find((one) => answers(one, grant))
    others.set(grant.to, answer?.role === null ? answer : grant)
    if (answer === undefined) answered.delete(grant.to)
    else answered.set(grant.to, [grant, answer])
  }
  const countGrantsOf = (issuer: PublicKey): void => {
    for (const grant of byIssuer.get(issuer) ?? []) {
      highest = Math.max(highest, grant.serial)
      // Of equal serials, that of the senior issuer stays.
      if (!owners.has(grant.to) && grant.serial > (others.get(grant.to)?.serial ?? 0)) count(grant)
    }
  }
  const inOrder = (): Grant[] => [...others.values()].toSorted(byPrecedence)
  for (const founder of founders) countGrantsOf(founder)
  for (;;) {
    const next = inOrder().find(({ role }) => role === 'owner')
    if (next === undefined) break
    others.delete(next.to)
    owners.set(next.to, next)
    countGrantsOf(publicKeyOf(next.to) as PublicKey)
  }
  return {
    grants: new Map([...owners.values(), ...inOrder()].map((grant) => [grant.to, grant])),
    answered,
    nextSerial: Math.min(highest + 1, maxSerial)
  }
}

function answers(answer: Grant, { to, role, serial }: Grant): boolean {
  return role !== null && answer.to === to && answer.serial === serial && (answer.role ?? role) === role
}

/** Returns the grants that a record needs to show some roles. */
export function grantsOf({ grants, answered }: Roles): readonly Grant[] {
  return [...new Set([...grants.values(), ...[...answered.values()].flat()])].slice(0, maxGrants)
}

/** Signs the answer of a host to its grant. */
export function signAnswer(
  id: ViolinId,
  { to, role, serial }: Grant,
  hostKey: Signer,
  accepts: boolean
): Grant {
  const fields = { by: hostKey.publicKey, to, role: accepts ? role : null, serial }
  return { ...fields, signature: hostKey.sign(grantBytes(id, fields)) }
}

/** Orders grants by serial, then the lesser role first. */
function byPrecedence(a: Grant, b: Grant): number {
  const rank = ({ role }: Grant): number => (role === null ? -1 : shareRoles.indexOf(role))
  return a.serial - b.serial || rank(a) - rank(b) || (hex(a.signature) < hex(b.signature) ? -1 : 1)
}

/**
 * Returns the grants in force after an owner has set the role of a host; null: that host is a senior owner, or the
 * issuer itself. If the host is no owner afterwards, the roles that it gave end, and its withdrawals stay.
 */
export function withRole(
  {
    id,
    founders,
    roles
  }: { readonly id: ViolinId; readonly founders: readonly PublicKey[]; readonly roles: Roles },
  issuer: Signer,
  to: HostId,
  role: ShareRole | null
): readonly Grant[] | null {
  const sign = (host: HostId, given: ShareRole | null): Grant => {
    const fields = { by: issuer.publicKey, to: host, role: given, serial: roles.nextSerial }
    return { ...fields, signature: issuer.sign(grantBytes(id, fields)) }
  }
  const former = [...roles.grants.values()]
  const rankOf = (host: HostId): number => former.findIndex((grant) => grant.to === host)
  const isFounder = founders.includes(issuer.publicKey)
  if (
    roles.grants.get(to)?.role === 'owner' &&
    !isFounder &&
    rankOf(to) <= rankOf(hostIdOf(issuer.publicKey))
  )
    return null
  const kept = resolveRoles(founders, [...former.filter((grant) => grant.to !== to), sign(to, role)]).grants
  // Without a withdrawal, an older grant for such a host would be in force again.
  const ended = former.filter((grant) => !kept.has(grant.to)).map((grant) => sign(grant.to, null))
  const first = [...kept.values()].filter((grant) => grant.to === to)
  const accepted = [...roles.answered.values()].flatMap(([grant, answer]) =>
    kept.get(grant.to) === grant ? answer : []
  )
  return [...new Set([...first, ...kept.values(), ...ended, ...accepted])].slice(0, maxGrants)
}

/** Signs that a host is the creator of a VIOLIN. */
export function signCreator(id: ViolinId, hostKey: Signer): Sharing['creator'] {
  return { host: hostIdOf(hostKey.publicKey), signature: hostKey.sign(creatorBytes(id)) }
}

/**
 * Throws {@link MalformedDataError} unless all signatures verify, and the record's own grants lead from the founding
 * block to its signer. A host whose role was withdrawn may sign, too, but only the grants of its record count.
 */
export function assertShared(
  id: ViolinId,
  founders: readonly PublicKey[],
  { creator, grants, seen }: Sharing,
  signer: { readonly author: PublicKey; readonly host: HostId },
  crypto: Crypto
): void {
  if (!founders.includes(signer.author)) {
    if (!resolveRoles(founders, grants).grants.has(signer.host))
      throw new MalformedDataError('not signed by an owner')
    if ((seen.get(signer.host) ?? 0) > maxChangesPerHost)
      throw new MalformedDataError(`a host has made more than ${maxChangesPerHost} changes`)
  }
  if (!crypto.verify(publicKeyOf(creator.host) as PublicKey, creatorBytes(id), creator.signature))
    throw new MalformedDataError("the creator's signature does not verify")
  if (!grants.every((grant) => isSignedGrant(id, grant, crypto)))
    throw new MalformedDataError('the signature of a grant does not verify')
}

export function isSignedGrant(id: ViolinId, grant: Grant, crypto: Crypto): boolean {
  return crypto.verify(grant.by, grantBytes(id, grant), grant.signature)
}

function grantBytes(id: ViolinId, grant: Omit<Grant, 'signature'>): Uint8Array {
  return concatBytes(ascii(`violin grant 1\0${id}`), encodeCbor(grantFields(grant)))
}

function creatorBytes(id: ViolinId): Uint8Array {
  return ascii(`violin creator 1\0${id}`)
}
