/** Lists the hosts with a role in a shared VIOLIN, and decides what a host has to sign for it. */
import { publicKeyOf } from '../../admission/host-id.ts'
import { hex } from '../../base/derive.ts'
import type { HostId, PublicKey } from '../../base/ids.ts'
import type { Spec } from '../../spec/spec.ts'
import { announcedOwners } from '../format/bodies.ts'
import type { Grant, ShareRole, Sharing } from '../format/sharing-body.ts'
import type { ViolinRecord } from '../record.ts'
import type { MeshView, ViolinView } from '../view.ts'
import { grantsOf } from './grants.ts'
import { includesAll, withChange } from './merge.ts'
import { grantedHosts, historyOf, roleOfRecord, type SharedState, signerOf } from './shared-state.ts'

/** Returns the role that a grant gives to a host; null: none. The creator has no grant. */
export function grantedRole({ sharing }: Pick<ViolinView, 'sharing'>, host: HostId): ShareRole | null {
  return sharing?.roles.grants.get(host)?.role ?? null
}

/** Returns the field `sharing` of a record that repeats the current state. */
export function currentSharing({ creator, roles, history }: SharedState): Sharing {
  return { creator, grants: grantsOf(roles), ...history }
}

/** Returns the field `sharing` of the version after a host's change. `spec` null: the host deletes the VIOLIN. */
export function nextSharing(
  before: Pick<ViolinView, 'record' | 'signedSpec' | 'sharing'>,
  host: HostId,
  spec: Spec | null,
  { creator, grants }: Pick<Sharing, 'creator' | 'grants'>
): Sharing {
  const history = before.sharing?.history ?? historyOf(before.record)
  // A discarded record of this host may have used further counts.
  const own = (before.sharing?.records ?? []).filter((record) => signerOf(record) === host).map(historyOf)
  const count = Math.max(...[history, ...own].map(({ seen }) => seen.get(host) ?? 0)) + 1
  const former = { ...history, spec: before.signedSpec as Spec }
  return { creator, grants, ...withChange(former, spec ?? former.spec, { host, count }) }
}

/**
 * Returns whether a host has to sign the current state again. An owner keeps a copy of all of it, because the
 * revocation of another owner removes that owner's record. Any other host only replaces an outdated record of its own.
 * `key`: the owner key with which the host signs.
 */
export function needsCopy(
  { sharing, ended, founding }: Pick<ViolinView, 'sharing' | 'ended' | 'founding'>,
  host: HostId,
  key: PublicKey,
  isOwner: boolean
): boolean {
  if (sharing === null) return false
  // A record is valid only if one of its grants names its signer.
  if (!founding.owners.includes(key) && !sharing.roles.grants.has(host)) return false
  const own = sharing.records.find(({ author }) => author === key)
  if (own === undefined) return isOwner && ended === null
  // Hosts with the same key have one record together. A copy by one could replace a change by the other.
  if (signerOf(own) !== host || own.body.ended !== null) return false
  if (ended !== null || !hasGrants(own, [...sharing.roles.grants.values()])) return true
  return isOwner && !includesAll(historyOf(own), sharing.history)
}

function hasGrants({ body }: ViolinRecord, grants: readonly Grant[]): boolean {
  const known = new Set(body.sharing?.grants.map(({ signature }) => hex(signature)))
  return grants.every(({ signature }) => known.has(hex(signature)))
}

/** Returns the parts whose change by a host is not in force: after a conflict, or because its role changed meanwhile. */
export function lostParts({ roles, history, records }: SharedState, host: HostId): readonly string[] {
  const discarded = records
    .filter((record) => signerOf(record) === host && roleOfRecord(record, roles) === null)
    .flatMap((record) => [...historyOf(record).stamps])
    .filter(([, stamp]) => stamp.host === host && stamp.count > (history.seen.get(host) ?? 0))
  return [
    ...history.lost.filter((one) => one.host === host).map(({ part }) => part),
    ...discarded.map(([part]) => part)
  ]
}

/** Describes lost changes of a host, and the remedy. */
export function describeLostParts(host: string, parts: readonly string[]): string {
  return `a concurrent change replaced the change of ${parts.join(', ')} by ${host}; repeat it if it is still needed`
}

/** An owner as the settings of a host name it: by its host, or by all of its keys. */
interface Owner {
  readonly owners: readonly PublicKey[]
  readonly ownerHost: HostId
}

/** Returns the creator of a VIOLIN. If the VIOLIN is shared, `others` has all owners except the host `self`. */
export function ownersOf(
  violin: ViolinView,
  mesh: Pick<MeshView, 'members' | 'revoked'>,
  self: HostId
): Owner & { readonly others: readonly Owner[]; readonly self: HostId } {
  const creator = { owners: violin.founding.owners, ownerHost: violin.ownerHost }
  if (violin.sharing === null) return { ...creator, others: [], self }
  const isCreator = hostAsOwner(violin, mesh, self).owners.includes(violin.owner)
  const granted = grantedHosts(violin.sharing, 'owner').map((host) => hostAsOwner(violin, mesh, host))
  const others = [...(isCreator ? [] : [creator]), ...granted].filter(
    ({ ownerHost }) => ownerHost !== self && !mesh.revoked.has(publicKeyOf(ownerHost) as PublicKey)
  )
  return { ...creator, others, self }
}

/** Returns a host with the owner keys that it announces, and those with which it signed for a VIOLIN. */
export function hostAsOwner(
  { sharing }: ViolinView,
  { members }: Pick<MeshView, 'members'>,
  host: HostId
): Owner {
  const body = members.get(host)?.body
  const announced = body === undefined ? [] : announcedOwners(body).map(({ key }) => key)
  const used = (sharing?.records ?? [])
    .filter((record) => signerOf(record) === host)
    .map(({ author }) => author)
  return { owners: [...new Set([...announced, ...used])], ownerHost: host }
}
