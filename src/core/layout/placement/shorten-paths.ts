/** Moves entities of a new placement to hosts from which their vLANs, and the entities near them, are reached faster. */
import type { HostId } from '../../base/ids.ts'
import { defaultVms } from '../limits.ts'

/** A host may run one entity more than another host for each of these ms that frames then save. */
const entityCostMs = 1
/** Cost of running on another host than an entity that should be near, beside the round trip. */
const otherHostMs = 20
/** An improvement that is smaller than this does not move an entity. */
export const minGainMs = 0.01
const maxRounds = 20
/** Number of the least loaded hosts that are tried for an entity, beside the hosts of its vLANs. */
const idleHosts = 8

/** Returns the cost of the entities on a host. */
export function loadCostMs(load: number): number {
  return (entityCostMs * load * (load - 1)) / 2
}

/** Returns the cost of two entities that should be near each other, but run on different hosts. */
export function nearCostMs(roundTripMs: number): number {
  return otherHostMs + roundTripMs
}

/** Two entities, and the cost of running them on two different hosts. */
export interface CostlyPair {
  readonly entities: Pair
  readonly costMs: (a: HostId, b: HostId) => number
}

/** Returns the entities that should be near each other, and the ends of cables. */
export function costlyPairs({ near, cables = [] }: Places, roundTrip: RoundTrip): CostlyPair[] {
  const costMs = (a: HostId, b: HostId): number => nearCostMs(roundTrip(a, b))
  return [...near.map((entities) => ({ entities, costMs })), ...cables]
}

/** Returns the round trip between two hosts in ms; 0 within a site. */
export type RoundTrip = (a: HostId, b: HostId) => number

export interface Movable {
  readonly memoryMiB: number
  /** Returns whether the host can run the entity, apart from its memory and the other entities there. */
  readonly runsOn: (host: HostId) => boolean
  /** Entities that must run on other hosts. */
  readonly apart: readonly string[]
}

export interface Room {
  freeMiB: number
  load: number
}

type Pair = readonly [string, string]

export interface Places {
  /** Host of each entity; changed by {@link shortenPaths}. */
  readonly hosts: Map<string, HostId>
  /** vLANs of each entity, once for each vNIC. */
  readonly lans: ReadonlyMap<string, readonly string[]>
  /** Pairs of entities that should run near each other. */
  readonly near: readonly Pair[]
  /** Cables with costs of their own, which `lans` leaves out. */
  readonly cables?: readonly CostlyPair[]
  /** Entities that may move. */
  readonly movable: ReadonlyMap<string, Movable>
  /** Free memory and load of each host; changed by {@link shortenPaths}. */
  readonly rooms: ReadonlyMap<HostId, Room>
}

/**
 * Moves entities, alone, with those that cables tie to them, and all of a vLAN together, until no move shortens the paths by more than it unbalances the
 * hosts. The result is a local optimum.
 */
export function shortenPaths(places: Places, roundTrip: RoundTrip): void {
  const search = new Search(places, roundTrip)
  const groups = [...tiedGroups(places), ...[...places.movable.keys()].map((name) => [name])]
  const ofLan = Map.groupBy(
    [...places.movable.keys()].flatMap((name) => (places.lans.get(name) ?? []).map((lan) => ({ name, lan }))),
    ({ lan }) => lan
  )
  for (const members of ofLan.values()) groups.push([...new Set(members.map(({ name }) => name))])
  groups.push([...places.movable.keys()])
  for (let round = 0; round < maxRounds; round++) {
    let moved = false
    for (const group of groups) if (search.moveToBest(group)) moved = true
    if (!moved) return
  }
}

/**
 * Returns the groups of movable entities whose cables are too short or too fast for some of their present hosts. Moving
 * one entity of such a group would only make other cables cross.
 */
function tiedGroups({ cables = [], hosts, movable }: Places): string[][] {
  const [first, ...others] = new Set(hosts.values())
  const groups = new Map<string, string[]>()
  // Each distance from the first host ties other cables.
  for (const host of others.slice(0, idleHosts)) {
    const ties = cables.filter(
      ({ entities, costMs }) =>
        entities.every((name) => movable.has(name)) && costMs(first as HostId, host) > otherHostMs
    )
    for (const group of connectedGroups(ties.map(({ entities }) => entities)))
      groups.set(group.toSorted().join(' '), group)
  }
  return [...groups.values()]
}

function connectedGroups(pairs: readonly Pair[]): string[][] {
  const edges = Map.groupBy([...pairs, ...pairs.map(([a, b]): Pair => [b, a])], ([from]) => from)
  const groups: string[][] = []
  for (const start of edges.keys()) {
    const group = new Set([start])
    for (const name of group) {
      for (const [, neighbour] of edges.get(name) ?? []) group.add(neighbour)
      edges.delete(name)
    }
    groups.push([...group])
  }
  return groups
}

/**
 * Returns the hosts in the order of their total round trip to all ports of a vLAN, the best first. `ports`: number of
 * ports on each host.
 */
export function bySwitchDelay(
  ports: ReadonlyMap<HostId, number>,
  roundTrip: RoundTrip
): { readonly host: HostId; readonly ms: number }[] {
  const delays = Array.from(ports.keys(), (host) => {
    let ms = 0
    for (const [other, count] of ports) ms += count * roundTrip(host, other)
    return { host, ms }
  })
  return delays.toSorted((a, b) => a.ms - b.ms)
}

class Search {
  readonly #places: Places
  readonly #roundTrip: RoundTrip
  /** For each vLAN the number of ports on each host. */
  readonly #ports = new Map<string, Map<HostId, number>>()
  /** The pairs of each entity. A move changes the cost of no other pair. */
  readonly #pairs = new Map<string, CostlyPair[]>()

  constructor(places: Places, roundTrip: RoundTrip) {
    this.#places = places
    this.#roundTrip = roundTrip
    for (const [name, host] of places.hosts) this.#countPorts(name, host, 1)
    for (const name of places.movable.keys()) this.#pairs.set(name, [])
    for (const pair of costlyPairs(places, roundTrip))
      for (const name of pair.entities) this.#pairs.get(name)?.push(pair)
  }

  /** Moves all entities of a group to the host that saves most; returns false if no host saves enough. */
  moveToBest(group: readonly string[]): boolean {
    const lans = new Set(group.flatMap((name) => this.#places.lans.get(name) ?? []))
    const before = group.map((name) => this.#places.hosts.get(name) as HostId)
    const pairs = [...new Set(group.flatMap((name) => this.#pairs.get(name) ?? []))]
    let best = this.#costOf(lans, pairs) - minGainMs
    let bestHost: HostId | null = null
    for (const host of this.#candidates(lans, pairs)) {
      if (!this.#fits(group, host)) continue
      for (const name of group) this.#move(name, host)
      const cost = this.#costOf(lans, pairs)
      for (const [i, name] of group.entries()) this.#move(name, before[i] as HostId)
      if (cost >= best) continue
      best = cost
      bestHost = host
    }
    if (bestHost === null) return false
    for (const name of group) this.#move(name, bestHost)
    return true
  }

  /** Returns the hosts of the vLANs and of entities that should be near, then the hosts with the lowest load. */
  #candidates(lans: ReadonlySet<string>, pairs: readonly CostlyPair[]): Set<HostId> {
    const near = [...lans].flatMap((lan) => [...(this.#ports.get(lan)?.keys() ?? [])])
    for (const { entities } of pairs)
      near.push(...entities.map((name) => this.#places.hosts.get(name) as HostId))
    const idle = [...this.#places.rooms].toSorted(([, a], [, b]) => a.load - b.load).slice(0, idleHosts)
    return new Set([...near, ...idle.map(([host]) => host)])
  }

  #fits(group: readonly string[], host: HostId): boolean {
    const room = this.#places.rooms.get(host)
    if (room === undefined) return false
    let neededMiB = 0
    let newEntities = 0
    for (const name of group) {
      if (this.#places.hosts.get(name) === host) continue
      newEntities++
      const entity = this.#places.movable.get(name) as Movable
      if (!entity.runsOn(host)) return false
      if (entity.apart.some((other) => group.includes(other) || this.#places.hosts.get(other) === host))
        return false
      neededMiB += entity.memoryMiB
    }
    // Hosts do not report their limit of entities.
    return neededMiB <= room.freeMiB && room.load + newEntities <= defaultVms
  }

  /** Returns the delay of the vLANs, and the costs of distant neighbours and unequal loads, in ms. */
  #costOf(lans: ReadonlySet<string>, pairs: readonly CostlyPair[]): number {
    let cost = 0
    for (const lan of lans)
      cost += bySwitchDelay(this.#ports.get(lan) ?? new Map(), this.#roundTrip)[0]?.ms ?? 0
    for (const { entities, costMs } of pairs) {
      const [a, b] = entities.map((name) => this.#places.hosts.get(name)) as [HostId, HostId]
      if (a !== b) cost += costMs(a, b)
    }
    for (const { load } of this.#places.rooms.values()) cost += loadCostMs(load)
    return cost
  }

  #move(name: string, to: HostId): void {
    const { hosts, movable, rooms } = this.#places
    const from = hosts.get(name) as HostId
    if (from === to) return
    const { memoryMiB } = movable.get(name) as Movable
    for (const [host, sign] of [[from, -1] as const, [to, 1] as const]) {
      const room = rooms.get(host) as Room
      room.load += sign
      room.freeMiB -= sign * memoryMiB
      this.#countPorts(name, host, sign)
    }
    hosts.set(name, to)
  }

  #countPorts(name: string, host: HostId, sign: number): void {
    for (const lan of this.#places.lans.get(name) ?? []) {
      const ports = this.#ports.getOrInsertComputed(lan, () => new Map<HostId, number>())
      const count = (ports.get(host) ?? 0) + sign
      if (count === 0) ports.delete(host)
      else ports.set(host, count)
    }
  }
}
