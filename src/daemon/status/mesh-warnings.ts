/** Collects what would end this host's membership, or leave its mesh or a VIOLIN without anybody in charge. */
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { type Holder, soleAdminWarning, soleOwnerWarning } from '#core/admission/sole-host.ts'
import type { HostBody } from '#core/records/format/bodies.ts'
import { missingRenewal } from '#core/records/renewal.ts'
import { grantedRole } from '#core/records/sharing/access.ts'
import { keepsAlive } from '#core/records/sharing/consent.ts'
import type { ViolinView } from '#core/records/view.ts'
import { hasCapability } from '#core/spec/capabilities.ts'
import type { HostParts } from '../peers/host-parts.ts'

type Parts = HostParts<'host' | 'records'>

/** Returns the warnings; with `violin`, also that about its owners. */
export function meshWarnings(parts: Parts, violin?: ViolinView): Diagnosis[] {
  const warnings = [
    missingRenewal(parts.host.chain, parts.records.now),
    adminWarning(parts),
    violin === undefined ? null : ownerWarning(parts, violin)
  ]
  return warnings.filter((warning) => warning !== null)
}

export function adminWarning(parts: Parts): Diagnosis | null {
  const members = parts.records.membership.hostRecords().filter(({ body }) => !body.left)
  const admins = members
    .filter(({ chain }) => chain?.role === 'admin')
    .map(({ body }) => holderOf(parts, body))
  return soleAdminWarning(admins, members.length)
}

function ownerWarning(parts: Parts, violin: ViolinView): Diagnosis | null {
  const ids = new Set(
    violin.ownerHosts.filter((host) => grantedRole(violin, host) === null || keepsAlive(violin, host))
  )
  const owners = parts.records.membership.hostRecords().filter(({ body }) => ids.has(body.host) && !body.left)
  if (violin.holders.size < 2) return null
  return soleOwnerWarning(
    violin.name,
    owners.map(({ body }) => holderOf(parts, body))
  )
}

/** Returns whether a host has written a recovery file. The record of this host may not say so yet. */
export function hasBackup({ host }: Pick<Parts, 'host'>, body: HostBody): boolean {
  return body.host === host.identity.id ? host.hasBackup() : hasCapability(body, 'backedUp')
}

function holderOf(parts: Parts, body: HostBody): Holder {
  return {
    name: body.name,
    hasBackup: hasBackup(parts, body),
    isAbsent: !parts.records.view.members.has(body.host)
  }
}
