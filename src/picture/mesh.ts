/** Arranges the members of a mesh around this host, with the path to each. Pure. */
import type { HostRow } from '#api/results.ts'
import type { Point } from './map/graph.ts'

export const meshSize: Point = { x: 820, y: 400 }
/** More hosts would have no room for their names and addresses. */
export const maxDrawnHosts = 12
/** The half axes of the ring of hosts. Their labels stand outside it. */
const ring: Point = { x: 320, y: 132 }

export interface DrawnHost extends Point {
  readonly host: HostRow
  /** The start of its line: this host, or the member that relays the connection. Null: it is this host. */
  readonly from: Point | null
  readonly path: 'direct' | 'relayed' | 'none'
}

/** Returns this host in the centre, and the first others on a ring. A relayed host stands beside its relay. */
export function arrangeMesh(hosts: readonly HostRow[]): DrawnHost[] {
  const centre = { x: meshSize.x / 2, y: meshSize.y / 2 }
  const groupOf = ({ name, via }: HostRow): string => via ?? name
  const others = hosts
    .filter(({ self }) => !self)
    .slice(0, maxDrawnHosts - 1)
    .toSorted((a, b) => groupOf(a).localeCompare(groupOf(b)))
  const placed = others.map((host, index) => {
    const angle = (2 * Math.PI * index) / others.length
    return { host, x: centre.x + ring.x * Math.cos(angle), y: centre.y + ring.y * Math.sin(angle) }
  })
  return [
    ...hosts
      .filter(({ self }) => self)
      .map((host): DrawnHost => ({ host, ...centre, from: null, path: 'none' })),
    ...placed.map((one): DrawnHost => {
      const relay = placed.find(({ host }) => host.name === one.host.via)
      return { ...one, from: relay ?? centre, path: pathTo(one.host) }
    })
  ]
}

function pathTo({ via, rttMs }: HostRow): DrawnHost['path'] {
  if (via !== null) return 'relayed'
  return rttMs === null ? 'none' : 'direct'
}
