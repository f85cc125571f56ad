/** Decides from the statuses of hosts whether a version has taken effect. All functions are pure. */
import type { Progress } from '#api/results.ts'
import type { HostId } from '#core/base/ids.ts'
import { hasFailedChange } from '#core/status/reasons.ts'
import type { StatusMap } from './show.ts'
import type { HostStatus } from './statuses.ts'

/** Returns whether a host has configured its slice with this version or a later one. */
export function hasConfigured(version: number, status: HostStatus | null | undefined): boolean {
  return status != null && status.holds >= version && (status.runs ?? version) >= version
}

/** Returns the hosts whose machines may not have a version yet. A host whose request failed does not count. */
export function hostsBehind(version: number, hosts: readonly HostId[], statuses: StatusMap): HostId[] {
  return hosts.filter((host) => {
    const status = statuses.get(host)
    if (status === null) return false
    return !hasConfigured(version, status) || status?.entities.some(({ isChanging }) => isChanging) === true
  })
}

/** Returns the warnings of the machines that restarted because their live change to a version failed. */
export function failedChanges(version: number, statuses: StatusMap): Progress[] {
  return [...statuses.values()]
    .flatMap((status) => status?.entities ?? [])
    .flatMap(({ name, warnings = [] }) =>
      hasFailedChange(warnings, version)
        ? warnings.map((text) => ({ kind: 'warning', text: `${name}: ${text}` }) as const)
        : []
    )
}
