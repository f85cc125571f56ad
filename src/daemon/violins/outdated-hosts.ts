/** Finds hosts whose release does not read the record of a VIOLIN. */
import type { HostId } from '#core/base/ids.ts'
import type { PlacementHost } from '#core/layout/placement/placement.ts'
import { recordVersionOf } from '#core/records/format/versions.ts'
import type { Member } from '#core/records/view.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import { readsFormat } from '#core/spec/capabilities.ts'
import type { Spec } from '#core/spec/spec.ts'

/** Warns of each host of a VIOLIN that is older than `oldestPeer`. */
export function olderHostWarnings(spec: Spec, hosts: readonly PlacementHost[]): string[] {
  const named = new Set(namedHosts(spec))
  return hosts.flatMap(({ id, name, unavailableWhy, upgradeRemedy }) =>
    named.has(id) && upgradeRemedy !== undefined ? `${name} ${unavailableWhy}; ${upgradeRemedy}` : []
  )
}

export interface Readers {
  /** The hosts for another placement; null: all hosts of the specification read it. */
  readonly hosts: readonly PlacementHost[] | null
  /** One line for each host that would get a part of the VIOLIN otherwise. */
  readonly skipped: readonly string[]
}

/** Returns the hosts, of which those that do not read the record of a specification count as unavailable. */
export function readersOf(
  spec: Spec,
  hosts: readonly PlacementHost[],
  members: ReadonlyMap<HostId, Member>,
  isShared = false
): Readers {
  const { version, words } = recordVersionOf(spec, undefined, isShared)
  const isOutdated = ({ id }: PlacementHost): boolean => {
    const body = members.get(id)?.body
    return body !== undefined && !readsFormat(body, version)
  }
  const named = new Set(namedHosts(spec))
  const skipped = hosts.filter((host) => host.available && named.has(host.id) && isOutdated(host))
  if (skipped.length === 0) return { hosts: null, skipped: [] }
  const why = `has an older release, which does not know ${words[0]}`
  return {
    hosts: hosts.map((host) =>
      host.available && isOutdated(host) ? { ...host, available: false, unavailableWhy: why } : host
    ),
    skipped: skipped.map(({ name }) => `${name} runs no part of ${spec.name}: it ${why}`)
  }
}
