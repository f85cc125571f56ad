/** Turns a VIOLIN into the nodes and links of its map. Its shape does not depend on where machines run. Pure. */
import type { Outline } from '#api/pages/dashboard.ts'
import { shortAddress } from '../layout.ts'

/** Above this number of entities, the vHosts of a switch are tiles below it. */
const maxSpread = 70

export interface Point {
  readonly x: number
  readonly y: number
}

/** Centres of nodes, by their ids. */
export type Places = ReadonlyMap<string, Point>

/** A vNIC. */
export interface Port {
  /** `ENTITY:NIC` */
  readonly id: string
  readonly entity: string
  readonly nic: string
  /** Its first address without the part of the subnet; empty: it has none, or its node shows it. */
  readonly address: string
  readonly link: Readonly<Record<string, string>>
}

export interface MapNode {
  readonly id: string
  readonly name: string
  readonly kind: 'host' | 'router' | 'switch' | 'jetway'
  /** The subnet of a switch, the address of a machine with one vNIC, or the mode of a jetway. */
  readonly detail: string
  /** vHosts of a switch that have no node of their own. */
  readonly tiles: readonly Port[]
}

export interface MapLink {
  readonly id: string
  readonly lan: string
  readonly from: string
  readonly to: string
  /** The vNICs at `from` and at `to`. A switch and a jetway have none. */
  readonly ports: readonly Port[]
  /** The subnet of a vLAN that is this link alone. */
  readonly subnet: string
  /** It is a whole vLAN, whose vSwitch has no node. */
  readonly hasVswitch: boolean
}

export interface Graph {
  readonly nodes: readonly MapNode[]
  readonly links: readonly MapLink[]
  /** The names for which labels keep room; empty: the map names no host. */
  readonly hosts: readonly string[]
}

/** Returns the id of the node of a vLAN. Entities cannot have a name with a colon. */
export function switchId(lan: string): string {
  return `lan:${lan}`
}

/** Returns the graph. A vLAN between two machines is one link, unless its switch has a place in `placed`. */
export function graphOf({ lans, entities, jetways, hosts = [] }: Outline, placed: Places): Graph {
  const nics = Map.groupBy(
    entities.flatMap((entity) => entity.nics.map((nic) => ({ entity, nic }))),
    ({ nic }) => nic.lan
  )
  const switches: MapNode[] = []
  const links: MapLink[] = []
  for (const { name: lan, subnet, ipv6, isWire = false } of lans) {
    const members = nics.get(lan) ?? []
    const ports = members.map(({ entity, nic }): Port => {
      const address = entity.nics.length === 1 ? '' : shortAddress(nic.ips[0], subnet)
      return { id: `${entity.name}:${nic.name}`, entity: entity.name, nic: nic.name, address, link: nic.link }
    })
    const id = switchId(lan)
    const detail = subnet ?? ipv6 ?? ''
    const doors = jetways.filter((jetway) => jetway.lan === lan)
    const [a, b] = ports
    const isPair = ports.length === 2 && doors.length === 0 && !placed.has(id)
    if (isPair && a !== undefined && b !== undefined && a.entity !== b.entity) {
      links.push({ id: a.id, lan, from: a.entity, to: b.entity, ports, subnet: detail, hasVswitch: !isWire })
      continue
    }
    const { tiles = [], spread = [] } = Object.groupBy(ports, (_, index) => {
      const entity = members[index]?.entity
      return entities.length > maxSpread && entity?.kind === 'host' && entity.nics.length === 1
        ? 'tiles'
        : 'spread'
    })
    switches.push({ id, name: lan, kind: 'switch', detail, tiles })
    const toSwitch = { lan, to: id, subnet: '', hasVswitch: false }
    for (const port of spread) links.push({ ...toSwitch, id: port.id, from: port.entity, ports: [port] })
    for (const { name } of doors) links.push({ ...toSwitch, id: name, from: name, ports: [] })
  }
  const tiled = new Set(switches.flatMap(({ tiles }) => tiles.map(({ entity }) => entity)))
  const machines = entities
    .filter(({ name }) => !tiled.has(name))
    .map(({ name, kind, nics: own }): MapNode => {
      const detail = own.length === 1 ? (own[0]?.ips[0]?.split('/')[0] ?? '') : ''
      return { id: name, name, kind, detail, tiles: [] }
    })
  const doors = jetways.map(({ name, mode }): MapNode => ({
    id: name,
    name,
    kind: 'jetway',
    detail: mode,
    tiles: []
  }))
  const { compare } = new Intl.Collator('en', { numeric: true })
  const nodes = [...machines, ...switches, ...doors].toSorted((a, b) => compare(a.id, b.id))
  const ids = new Set(nodes.map(({ id }) => id))
  const drawn = links.filter(({ from, to }) => ids.has(from) && ids.has(to))
  return { nodes, links: drawn, hosts: hosts.length > 1 ? hosts : [] }
}

/** Returns an edited topology with the addresses that its vNICs have now, where its text gives none. */
export function withAddresses(edited: Outline, running: Outline): Outline {
  const known = new Map(
    running.entities.flatMap(({ name, nics }) =>
      nics.map((nic) => [`${name}:${nic.name} ${nic.lan}`, nic.ips])
    )
  )
  const entities = edited.entities.map((entity) => ({
    ...entity,
    nics: entity.nics.map((nic) =>
      nic.ips.length > 0 ? nic : { ...nic, ips: known.get(`${entity.name}:${nic.name} ${nic.lan}`) ?? [] }
    )
  }))
  return { ...edited, entities, hosts: running.hosts ?? [] }
}

/** Returns the indices of the neighbours of each node, each once. */
export function neighboursOf({ nodes, links }: Graph): number[][] {
  const index = new Map(nodes.map(({ id }, place) => [id, place]))
  const neighbours = nodes.map(() => new Set<number>())
  for (const { from, to } of links) {
    const a = index.get(from) as number
    const b = index.get(to) as number
    neighbours[a]?.add(b)
    neighbours[b]?.add(a)
  }
  return neighbours.map((all) => [...all])
}

/** Returns the hops of each node from the nearest of `starts`; -1: there is no path. */
export function hopsFrom(starts: readonly number[], neighbours: readonly (readonly number[])[]): number[] {
  const hops = neighbours.map(() => -1)
  for (const start of starts) hops[start] = 0
  const queue = [...starts]
  for (const one of queue)
    for (const next of neighbours[one] ?? []) {
      if (hops[next] !== -1) continue
      hops[next] = (hops[one] as number) + 1
      queue.push(next)
    }
  return hops
}

/** Size of a tile with its gap, and the distance of the first row from the centre of its switch. */
export const tile = { width: 76, height: 21, top: 24 } as const

/** Returns the columns and the size of the tiles of a node. */
export function tileBlock({ tiles }: MapNode): { columns: number; width: number; height: number } {
  const columns = Math.ceil(Math.sqrt(tiles.length / 8))
  const rows = Math.ceil(tiles.length / Math.max(1, columns))
  return { columns, width: columns * tile.width, height: rows * tile.height }
}
