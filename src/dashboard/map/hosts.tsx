/** Names the hosts on the map: beside each machine and vSwitch, and in a legend. */
import type { VNode } from 'preact'
import type { Show } from '#api/results.ts'
import { type HostsOnMap, type MapHost, shortHostName } from '#picture/map/hosts.ts'
import type { Select, Selection } from '../state/selection.ts'

export const hueOf = (host: MapHost | undefined): Record<string, number> =>
  host === undefined ? {} : { '--hue': host.hue }

export function HostName({ host }: { readonly host: MapHost }): VNode {
  return (
    <small class="host-name" style={hueOf(host)} data-host-name={host.name}>
      {shortHostName(host.name)}
    </small>
  )
}

interface LegendProps {
  readonly hosts: HostsOnMap
  readonly show: Show | null
  readonly selection: Selection | null
  readonly select: Select
}

export function HostLegend({ hosts, show, selection, select }: LegendProps): VNode | null {
  if (hosts.all.length === 0) return null
  return (
    <div class="bar legend" role="group" aria-label="Hosts">
      {hosts.all.map((host) => {
        const isSelected = selection?.kind === 'host' && selection.name === host.name
        return (
          <button
            key={host.name}
            aria-pressed={isSelected}
            onClick={() => select(isSelected ? null : { kind: 'host', name: host.name })}
          >
            <HostName host={host} />
            {show?.stale.includes(host.name) === true && <small class="broken">does not answer</small>}
          </button>
        )
      })}
    </div>
  )
}
