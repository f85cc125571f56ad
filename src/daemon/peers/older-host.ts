/** Applies the gate between releases (core/spec/releases.ts) to hosts and slices. */
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { releaseNumber } from '#core/spec/capabilities.ts'
import { olderHostRemedy, renewalNeeded, runsOlderRelease, upgradeNeeded } from '#core/spec/releases.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import type { Records } from '../records/records.ts'
import type { Slice } from '../slices/slice.ts'

/** Returns null unless the host is an older member. */
export function olderHostProblem(records: Records, host: HostId): Diagnosis | null {
  const body = records.view.members.get(host)?.body
  if (body === undefined || body.left || !records.isOlderHost(host)) return null
  return { detail: `${body.name} ${runsOlderRelease}`, remedy: olderHostRemedy(body.name, body.software) }
}

/** Throws ViolinError `refused` for an older member. */
export function assertRecentHost(records: Records, host: HostId): void {
  const problem = olderHostProblem(records, host)
  if (problem !== null) throw refusal(problem)
}

/** Returns null unless the host is another member that does not run this release yet. `lacks`: see `upgradeNeeded`. */
export function upgradeProblem(records: Records, host: HostId, lacks: string): Diagnosis | null {
  const body = records.view.members.get(host)?.body
  if (body === undefined || records.hasCapability(host, 'thisRelease')) return null
  return olderHostProblem(records, host) ?? upgradeNeeded(body.name, lacks)
}

/** Throws ViolinError `refused` with the {@link upgradeProblem} of a host. */
export function assertUpgraded(records: Records, host: HostId, lacks: string): void {
  const problem = upgradeProblem(records, host, lacks)
  if (problem !== null) throw refusal(problem)
}

/** Returns whether the previous release has started a slice. */
export function isPreviousSlice(slice: Slice | null): boolean {
  return slice !== null && !slice.isAwaited && (slice.hello.release ?? 0) < releaseNumber
}

/** Throws ViolinError `refused` for a slice of the previous release. `violin` and `host` are names. */
export function assertRenewed(slice: Slice | null, violin: string, host: string, lacks: string): void {
  if (isPreviousSlice(slice)) throw refusal(renewalNeeded(violin, host, lacks))
}

function refusal({ detail, remedy }: Diagnosis): ViolinError {
  return new ViolinError('refused', detail, remedy)
}
