/** Warns of the hosts of a VIOLIN whose release is too old. */
import type { PlacementHost } from '#core/layout/placement/placement.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import type { Spec } from '#core/spec/spec.ts'

/** Warns of each host of a VIOLIN that is older than `oldestPeer`. */
export function olderHostWarnings(spec: Spec, hosts: readonly PlacementHost[]): string[] {
  const named = new Set(namedHosts(spec))
  return hosts.flatMap(({ id, name, unavailableWhy, upgradeRemedy }) =>
    named.has(id) && upgradeRemedy !== undefined ? `${name} ${unavailableWhy}; ${upgradeRemedy}` : []
  )
}
