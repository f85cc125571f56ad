/** Keeps the files of overlays from hosts and slices of the previous release (core/spec/releases.ts). */
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { hasOverlay, lacksOverlays } from '#core/files/copies.ts'
import { renewalNeeded } from '#core/spec/releases.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { assertUpgraded, isPreviousSlice } from '../peers/older-host.ts'

export interface OverlayGateParts extends HostParts<'records' | 'slices'> {
  readonly self: HostId
  readonly nameOf: (host: HostId) => string
  /** Returns the entities with which the slice is configured; null: this daemon has not configured it yet. */
  readonly configuredIn: (violin: ViolinId) => readonly SpecEntity[] | null
}

/** Returns whether a machine on this host has files that the previous release cannot restore. */
export function writesOverlay({ slices }: OverlayGateParts, violin: ViolinId, entity: SpecEntity): boolean {
  return hasOverlay(entity) && !isPreviousSlice(slices.get(violin))
}

/** Throws ViolinError `refused` if a host cannot restore the files that a machine has here. */
export function assertCanSend(
  parts: OverlayGateParts,
  violin: ViolinId,
  entity: SpecEntity,
  to: HostId
): void {
  if (writesOverlay(parts, violin, entity)) assertUpgraded(parts.records, to, lacksOverlays)
}

/** Throws ViolinError `refused` if the slice here may be unable to restore the files that a machine has on another host. */
export function assertCanFetch(
  parts: OverlayGateParts,
  violin: ViolinId,
  entity: SpecEntity,
  from: HostId
): void {
  if (!hasOverlay(entity) || !parts.records.hasCapability(from, 'thisRelease')) return
  const problem = sliceProblem(parts, violin)
  if (problem !== null) throw new ViolinError('refused', problem.detail, problem.remedy)
}

/** Returns null if the slice here can restore an overlay. The first machine of an empty slice gets a new slice. */
export function sliceProblem(parts: OverlayGateParts, violin: ViolinId): Diagnosis | null {
  const { records, slices, self, nameOf, configuredIn } = parts
  if (!isPreviousSlice(slices.get(violin)) || configuredIn(violin)?.length === 0) return null
  return renewalNeeded(records.view.violins.get(violin)?.name ?? violin, nameOf(self), lacksOverlays)
}
