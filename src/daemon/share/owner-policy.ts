/**
 * Blocks and unblocks owners: on this host through the operator's settings, or in the whole mesh through a revocation.
 * Also revokes hosts, and manages the permissions for jetways.
 */
import { isHostId } from '#core/admission/host-id.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import type { HostBody } from '#core/records/format/bodies.ts'
import { hostsOfOwner } from '#core/records/owners.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Service } from '#api/contract.ts'
import type { Revoked } from '#api/results.ts'
import { validValue } from '../local/settings-task.ts'
import type { Revocations } from '../membership/revocations.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import { findMember } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import type { Settings } from '../local/settings.ts'
import { isOwnerRef, type OwnerRef } from '../local/settings-file.ts'
import type { Leftovers } from './leftovers.ts'
import { type RefusedSparesParts, removeRefusedSpares } from './refused-spares.ts'

/** Lost files that a warning names. */
const maxNamed = 20

interface Parts extends RefusedSparesParts {
  readonly revocations: Revocations
  readonly leftovers: Leftovers
  readonly reconciler: Reconciler
  readonly eventLog: EventLog
}

/** An owner that a command names by key, host or VIOLIN. */
interface ResolvedOwner {
  /** The reference to store in the settings. */
  readonly ref: OwnerRef
  readonly name: string
  /** All keys and hosts under which the owner may be blocked. For a VIOLIN, they include those of all its owners. */
  readonly keys: readonly PublicKey[]
  readonly hosts: readonly HostId[]
}

/** Revokes a host, and reports what it leaves behind. Throws ViolinError. */
export async function revokeHost(
  { revocations, leftovers }: Parts,
  { host, andBelow, dryRun = false, undo, purge = false }: Parameters<Service['revoke']>[0]
): Promise<Revoked> {
  const preview = await revocations.revoke(host, andBelow, true, undo)
  const survey = await leftovers.surveyHosts([preview, ...preview.others].map(({ id }) => id as HostId))
  const { leftBehind, warnings } = leftovers.describe(survey, purge)
  if (survey.files.length > 0)
    warnings.push(
      `revoking ${preview.name} loses ${listFirst(survey.files, maxNamed)}; if you still trust it, first move its machines with \`violin drain\` there or another \`on:\``
    )
  const revoked = dryRun ? preview : await revocations.revoke(host, andBelow, false, undo)
  const failures = dryRun ? [] : await leftovers.settle(survey, purge)
  return { ...revoked, leftBehind, warnings: [...(revoked.warnings ?? []), ...warnings, ...failures] }
}

/** Blocks an owner here or in the whole mesh, or unblocks it here. Throws ViolinError. */
export async function blockOwner(
  parts: Parts,
  request: { readonly owner: string; readonly undo: boolean; readonly everywhere: boolean }
): ReturnType<Service['refuse']> {
  const owner = resolveOwner(parts, request.owner)
  if (request.undo && request.everywhere)
    throw new ViolinError(
      'usage',
      'a revocation in the whole mesh cannot be undone',
      'use --undo without --everywhere'
    )
  if (request.undo) return unblockOwner(parts, owner)
  const { identity, ownerKeys } = parts.host
  if (
    owner.hosts.includes(identity.id) ||
    ownerKeys.some(({ signer }) => owner.keys.includes(signer.publicKey))
  )
    throw new ViolinError(
      'refused',
      `${request.owner} belongs to the owner of this host, which it cannot block`,
      'delete a VIOLIN with `violin down`, or leave the mesh with `violin leave`'
    )
  if (request.everywhere) return revokeOwner(parts, owner)
  await parts.settings.block(owner.ref)
  const text = `${owner.name} is blocked on this host`
  parts.eventLog.add('owner-refused', null, text)
  parts.reconciler.reconcile()
  const warnings = await removeRefusedSpares(parts)
  return { owner: owner.ref, text, ...(warnings.length > 0 && { warnings }) }
}

/** Removes all entries that block an owner, by key or by host; reports if there was none. */
async function unblockOwner(parts: Parts, resolved: ResolvedOwner): Promise<{ owner: string; text: string }> {
  const { settings, eventLog, reconciler } = parts
  const owner = resolved.ref
  const removed = await settings.unblock([resolved.ref, ...resolved.keys, ...resolved.hosts])
  // Only the operator edits the list `allow`, so report if the list still excludes the owner.
  const { allow } = settings.limits
  const isListed =
    allow?.some((one) => [...resolved.keys, ...resolved.hosts, owner].includes(one as never)) ?? true
  const exclusion = isListed ? '' : '; but `allow` in settings.json admits only other owners'
  if (removed.length === 0)
    return { owner, text: `${resolved.name} was not blocked on this host${exclusion}` }
  const text = `${resolved.name} is unblocked on this host${exclusion}`
  eventLog.add('owner-taken', null, text)
  reconciler.reconcile()
  return { owner, text }
}

async function revokeOwner(parts: Parts, whose: ResolvedOwner): ReturnType<Service['refuse']> {
  const [owner] = whose.keys
  if (owner === undefined)
    throw new ViolinError(
      'unknown-violin',
      `the owner key of ${whose.name} is unknown on this host`,
      'use the name of one of its VIOLINs, or revoke the host: violin revoke HOST'
    )
  const name = whose.name === owner ? `the owner ${owner}` : `the owner of ${whose.name} (${owner})`
  const { records, revocations, leftovers } = parts
  const survey = await leftovers.surveyOwner(owner)
  const { leftBehind, warnings } = leftovers.describe(survey, false)
  const wasRevoked = records.view.revoked.has(owner)
  const isKnown = wasRevoked || (await revocations.revokeOwner(owner, whose.hosts, name))
  const ends = isKnown ? 'its VIOLINs end' : 'this host knows none of its VIOLINs; those on other hosts end'
  const except = leftBehind.some(({ kind }) => kind === 'violin') ? ', unless they have another owner' : ''
  const text = wasRevoked ? `${name} is already revoked` : `revoked ${name}: ${ends}${except}`
  return { owner, text, leftBehind, warnings: [...warnings, ...(await leftovers.settle(survey, false))] }
}

/** Permits an owner to open jetways on this host, or withdraws the permission. Throws ViolinError. */
export async function setJetwayPermission(
  parts: Parts,
  request: {
    readonly owner: string
    readonly undo: boolean
    readonly bridges: readonly string[]
    readonly reach: readonly string[]
  }
): Promise<{ owner: string; text: string }> {
  const owner = ownerOf(parts, request.owner)
  const { undo, bridges, reach } = request
  await parts.settings.setJetwayPermission(owner, undo ? null : { bridges, reach })
  const name = nameOf(parts, owner)
  const text = undo
    ? `${name} may not open jetways on this host`
    : `${name} may open jetways on this host${formatPermission(parts.settings, owner)}`
  parts.eventLog.add(undo ? 'jetways-forbidden' : 'jetways-allowed', null, text)
  parts.reconciler.reconcile()
  return { owner, text }
}

/** Formats the bridges and networks that an owner's jetways may use, including earlier permissions. */
function formatPermission({ limits }: Settings, wanted: OwnerRef): string {
  const permissions = limits.jetways.filter(({ owner }) => owner === wanted)
  const bridges = permissions.flatMap((one) => one.bridges)
  const reach = permissions.flatMap((one) => one.reach)
  return [
    bridges.length === 0 ? '' : `; bridges: ${bridges.join(', ')}`,
    reach.length === 0 ? '' : `; reach: ${reach.join(', ')}`
  ].join('')
}

/** Returns the machines that this host would stop after the change of a setting. Throws ViolinError `usage`. */
export function machinesStoppedBy(
  { settings, reconciler, records }: Pick<Parts, 'settings' | 'reconciler' | 'records'>,
  change: Parameters<typeof validValue>[0]
): string[] {
  return reconciler
    .refusedBy(settings.limitsWith(change.name, validValue(change)))
    .map(({ violin, entity }) => `${records.view.violins.get(violin)?.name ?? violin}/${entity}`)
}

/**
 * Reloads the settings if the file changed. If the file is invalid, keeps the current settings and reports the error
 * once.
 */
export async function reloadSettings(parts: Omit<Parts, 'revocations' | 'leftovers'>): Promise<void> {
  const { settings, reconciler, eventLog } = parts
  const previousNotice = settings.notice
  const isChanged = await settings.reload().catch((error: unknown) => {
    const { notice } = settings
    if (notice === null || error !== settings.error) throw error
    if (notice !== previousNotice) eventLog.add('settings', null, notice)
    return false
  })
  if (isChanged) {
    eventLog.add('settings', null, 'reloaded the settings of this host')
    reconciler.reconcile()
  }
  // Also without a change, because a machine may have left a refused host since the last call.
  const warnings = await removeRefusedSpares(parts)
  if (isChanged) for (const warning of warnings) eventLog.add('settings', null, warning)
}

/** Returns the reference to store for an owner key, a host's name or id, or the owner of a VIOLIN. */
function ownerOf(parts: Parts, nameOrKey: string): OwnerRef {
  return resolveOwner(parts, nameOrKey).ref
}

function resolveOwner({ records, violins }: Parts, nameOrKey: string): ResolvedOwner {
  const { members } = records.view
  const hostsOf = (key: PublicKey): readonly HostId[] => hostsOfOwner(records.set.tree('hosts'), key)
  const isMember = [...members.values()].some(({ body }) => body.name === nameOrKey)
  const revoked = isMember ? undefined : findRevoked(records, nameOrKey)
  if (isHostId(nameOrKey) || isMember || revoked !== undefined) {
    const id = revoked?.host ?? (isHostId(nameOrKey) ? nameOrKey : findMember(nameOrKey, records).id)
    const body = revoked ?? members.get(id)?.body
    const key = body?.owner?.key
    const name = body?.name ?? id
    if (key === undefined) return { ref: id, name, keys: [], hosts: [id] }
    return { ref: id, name, keys: [key], hosts: [id, ...hostsOf(key)] }
  }
  if (isOwnerRef(nameOrKey)) {
    const key = nameOrKey as PublicKey
    return { ref: key, name: key, keys: [key], hosts: hostsOf(key) }
  }
  const { owner, founding, ownerHost } = violins.find(nameOrKey, { alsoBlocked: true })
  const keys = [owner, ...founding.owners]
  // `ownerHost` may only have a copy of the key.
  const origin = [...members.values(), ...records.former.revokedHosts].find(
    ({ body }) => body.owner?.key === owner
  )
  return {
    ref: owner,
    name: origin?.body.name ?? owner,
    keys,
    hosts: [ownerHost, ...keys.flatMap(hostsOf)]
  }
}

/** Finds the only revoked host with an id, or with a name that no VIOLIN has. */
function findRevoked({ former, view }: Records, nameOrId: string): HostBody | undefined {
  if ([...view.violins.values()].some(({ name, spec }) => spec !== null && name === nameOrId))
    return undefined
  const [only, other] = former.revokedHosts.filter(({ body }) => [body.host, body.name].includes(nameOrId))
  return other === undefined ? only?.body : undefined
}

function nameOf({ records }: Parts, owner: OwnerRef): string {
  return records.view.members.get(owner as HostId)?.body.name ?? owner
}
