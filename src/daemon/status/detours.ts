/** Finds out whether the frames from this host to another one pass the vSwitch of a third host. */
import { setTimeout } from 'node:timers/promises'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import type { MeshView } from '#core/records/view.ts'
import { publishedClaimHolder } from '#core/run/claims.ts'
import type { SpecLan } from '#core/spec/spec.ts'
import type { SliceStatus } from '#slice/status.ts'
import type { Slice } from '../slices/slice.ts'

/** Time for a shortcut to begin, with the key agreement of a new trunk. */
const shortcutTimeoutMs = 1_500
const pollMs = 50

export interface Detours {
  readonly status: SliceStatus
  /** The host of the vSwitch, for each host to which the frames of a common vLAN pass it. */
  readonly vswitches: ReadonlyMap<HostId, HostId>
}

/**
 * Returns the detours of a slice. An idle pair has no shortcut, so it first starts those to the hosts for which `tries`
 * returns true, as a frame would. Throws as {@link Slice.call} does.
 */
export async function findDetours(
  slice: Slice,
  self: HostId,
  view: Pick<MeshView, 'violins' | 'runs'>,
  tries: (peer: HostId, status: SliceStatus) => boolean
): Promise<Detours> {
  const spec = view.violins.get(slice.violin)?.spec
  const runs = view.runs.get(slice.violin) ?? new Map()
  const hostsOn = ({ name }: SpecLan): Set<HostId> => {
    const entities = (spec?.entities ?? []).filter(({ nics }) => nics.some(({ lan }) => lan === name))
    return new Set(entities.flatMap((entity) => publishedClaimHolder(runs, entity) ?? []))
  }
  const lans = (spec?.lans ?? [])
    .map((lan) => ({ ...lan, ports: hostsOn(lan) }))
    .filter(({ ports }) => ports.has(self))
  const endsAt = performance.now() + shortcutTimeoutMs
  for (;;) {
    const status = await slice.call('status', {})
    const detours = status.switches.flatMap(({ lan: name, active }) => {
      const { ports = [], switching } = findByName(lans, name) ?? {}
      const direct = status.trunks.flatMap(({ peer, shortcuts }) =>
        shortcuts?.includes(name) === true ? [peer] : []
      )
      if (active === null || active === self) return []
      return [...ports].flatMap((peer) =>
        [self, active, ...direct].includes(peer) ? [] : [{ peer, active, switching }]
      )
    })
    const tried = detours.filter(({ peer, switching }) => switching === undefined && tries(peer, status))
    if (tried.length === 0 || performance.now() > endsAt)
      return { status, vswitches: new Map(detours.map(({ peer, active }) => [peer, active])) }
    await slice.call('tryShortcuts', { peers: tried.map(({ peer }) => peer) })
    await setTimeout(pollMs)
  }
}
