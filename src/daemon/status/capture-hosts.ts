/**
 * Reports the hosts on which to capture traffic: once at the start, and again after every change that may affect them,
 * until the VIOLIN is deleted.
 */
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { CaptureTarget } from '#core/base/session.ts'
import type { CaptureHostsRow } from '#api/results.ts'
import { cancellable } from '#api/cancellable.ts'
import { ownerRevocationError } from '../membership/own-revocation.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { StatusMap } from './show.ts'
import type { Statuses } from './statuses.ts'
import type { Violins } from './violins.ts'

export interface CaptureHostsParts extends HostParts<'host' | 'records' | 'peers'> {
  readonly violins: Violins
  readonly statuses: Statuses
}

/** Runs until the caller ends the iteration. Throws `unknown-violin` and `revoked`. */
export function captureHosts(
  parts: CaptureHostsParts,
  name: string,
  what: CaptureTarget
): AsyncIterableIterator<CaptureHostsRow> {
  const { id } = parts.violins.find(name)
  return cancellable(({ signal }) => follow(parts, id, what, signal))
}

async function* follow(
  { host: own, records, statuses, peers }: CaptureHostsParts,
  id: ViolinId,
  what: CaptureTarget,
  ended: AbortSignal
): AsyncGenerator<CaptureHostsRow, void, void> {
  // Also follow former hosts: an entity that moves keeps running on its former host until it runs on the new one.
  const followedHosts = new Set<HostId>()
  const isRevoked = (): boolean => records.set.isRevoked(own.chain)
  while (!ended.aborted) {
    // No other host answers a revoked one.
    const revocation = isRevoked() ? ownerRevocationError(own, records) : null
    if (revocation !== null) throw revocation
    const violin = records.view.violins.get(id)
    const entities = violin?.spec?.entities.filter(({ name, nics }) =>
      'lan' in what ? nics.some(({ lan }) => lan === what.lan) : name === what.entity
    )
    if (violin === undefined || entities === undefined) return
    const names = new Set(entities.map((entity) => entity.name))
    for (const host of entities.flatMap(({ hosts }) => hosts)) followedHosts.add(host)
    const changed = new AbortController()
    const unlisten = records.onChange(() => {
      if (isRevoked() || records.view.violins.get(id)?.version !== violin.version) changed.abort()
    })
    try {
      for await (const latest of statuses.follow(
        [...followedHosts],
        id,
        AbortSignal.any([ended, changed.signal])
      ))
        if (latest.size === followedHosts.size)
          yield { hosts: hostsOf(latest, names).map((host) => ({ id: host, name: peers.nameOf(host) })) }
    } finally {
      unlisten()
    }
  }
}

function hostsOf(latest: StatusMap, names: ReadonlySet<string>): HostId[] {
  return [...latest].flatMap(([host, status]) =>
    status?.entities.some(({ name, state }) => names.has(name) && state !== 'stopped') === true ? [host] : []
  )
}
