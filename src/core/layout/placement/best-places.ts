/**
 * Finds the best places of new entities, by branch and bound: it places one entity after the other, and skips all
 * placements whose lower bound exceeds the best one found. Small topologies are solved exactly. For large ones the search
 * ends early, with a bound on how much better another placement can be.
 */
import type { HostId } from '../../base/ids.ts'
import { defaultVms } from '../limits.ts'
import {
  type CostlyPair,
  costlyPairs,
  loadCostMs,
  type Movable,
  minGainMs,
  type Places,
  type Room,
  type RoundTrip
} from './shorten-paths.ts'

/** Search budget in nodes; about 200 ms with 16 hosts. */
const maxSteps = 10_000
/** For more new entities, only the bound is computed. */
const maxEntities = 24

export interface Quality {
  /** Delays and unequal loads of the placement, in ms. */
  readonly costMs: number
  /** No placement of the new entities costs less. */
  readonly boundMs: number
}

/** Improves the places of the movable entities. Returns their cost and a lower bound, which are equal if no better placement exists. */
export function findBestPlaces(places: Places, roundTrip: RoundTrip, steps: number = maxSteps): Quality {
  return new BestPlaces(places, roundTrip, steps).run()
}

class BestPlaces {
  readonly #places: Places
  readonly #hosts: readonly HostId[]
  readonly #rooms: readonly Room[]
  readonly #roundTrips: readonly (readonly number[])[]
  readonly #pairs: readonly CostlyPair[]
  /** Entities in one of these pairs. */
  readonly #paired: ReadonlySet<string>
  readonly #names: readonly string[]
  /** For each vLAN: the number of ports on each host, and the delay of all ports if a host is its vSwitch. */
  readonly #lans = new Map<string, { readonly ports: number[]; readonly delays: number[] }>()
  readonly #hostOf = new Map<string, number>()
  #steps: number
  /** Cost of the best placement, and its hosts. */
  #bestMs = Infinity
  #best: readonly number[] = []
  /** Least bound of the placements that were not tried. */
  #openMs = Infinity

  constructor(places: Places, roundTrip: RoundTrip, steps: number) {
    this.#places = places
    this.#steps = places.movable.size > maxEntities ? 0 : steps
    this.#hosts = [...places.rooms.keys()]
    this.#rooms = [...places.rooms.values()]
    this.#roundTrips = this.#hosts.map((a) => this.#hosts.map((b) => roundTrip(a, b)))
    for (const lan of new Set([...places.lans.values()].flat()))
      this.#lans.set(lan, { ports: this.#hosts.map(() => 0), delays: this.#hosts.map(() => 0) })
    const indexes = new Map(this.#hosts.map((host, index) => [host, index]))
    for (const [name, host] of places.hosts) this.#count(name, indexes.get(host) as number, 1)
    this.#pairs = costlyPairs(places, roundTrip)
    this.#paired = new Set(this.#pairs.flatMap(({ entities }) => entities))
    // Equal entities follow each other, so that only one order of their hosts is tried.
    this.#names = [...places.movable.keys()].toSorted((a, b) => {
      const one = this.#kindOf(a)
      const other = this.#kindOf(b)
      return one < other ? -1 : one > other ? 1 : 0
    })
  }

  run(): Quality {
    const before = this.#names.map((name) => this.#hostOf.get(name) as number)
    this.#bestMs = this.#costMs()
    this.#best = before
    for (const [i, name] of this.#names.entries()) this.#move(name, before[i] as number, -1)
    this.#place(0)
    for (const [i, name] of this.#names.entries()) {
      const host = this.#best[i] as number
      this.#move(name, host, 1)
      this.#places.hosts.set(name, this.#hosts[host] as HostId)
    }
    return { costMs: this.#bestMs, boundMs: Math.min(this.#bestMs, this.#openMs) }
  }

  /** Tries all places of the entity with this number and of those after it. */
  #place(index: number): void {
    const name = this.#names[index]
    if (name === undefined) {
      const costMs = this.#costMs()
      if (costMs > this.#bestMs - minGainMs) return
      this.#bestMs = costMs
      this.#best = this.#names.map((one) => this.#hostOf.get(one) as number)
      return
    }
    const before = this.#names[index - 1]
    const isSame = before !== undefined && this.#kindOf(before) === this.#kindOf(name)
    const first = isSame ? (this.#hostOf.get(before) as number) : 0
    const options: { readonly host: number; readonly boundMs: number }[] = []
    for (let host = first; host < this.#hosts.length; host++) {
      if (!this.#fits(name, host)) continue
      this.#move(name, host, 1)
      options.push({ host, boundMs: this.#boundMs(this.#names.length - index - 1) })
      this.#move(name, host, -1)
    }
    for (const { host, boundMs } of options.toSorted((a, b) => a.boundMs - b.boundMs)) {
      if (boundMs > this.#bestMs - minGainMs) return
      if (this.#steps <= 0) {
        this.#openMs = Math.min(this.#openMs, boundMs)
        return
      }
      this.#steps--
      this.#move(name, host, 1)
      this.#place(index + 1)
      this.#move(name, host, -1)
    }
  }

  /** Returns a text that is equal for entities that can be exchanged. */
  #kindOf(name: string): string {
    const { lans, movable } = this.#places
    const { memoryMiB, apart, runsOn } = movable.get(name) as Movable
    const isRelated = apart.length > 0 || this.#paired.has(name)
    const hosts = this.#hosts.map((host) => (runsOn(host) ? 1 : 0)).join('')
    return JSON.stringify([lans.get(name)?.toSorted(), memoryMiB, hosts, isRelated ? name : ''])
  }

  #fits(name: string, host: number): boolean {
    const { memoryMiB, apart, runsOn } = this.#places.movable.get(name) as Movable
    const { freeMiB, load } = this.#rooms[host] as Room
    const isFree = memoryMiB <= freeMiB && load < defaultVms
    return (
      isFree && runsOn(this.#hosts[host] as HostId) && apart.every((one) => this.#hostOf.get(one) !== host)
    )
  }

  #move(name: string, host: number, sign: 1 | -1): void {
    const room = this.#rooms[host] as Room
    room.load += sign
    room.freeMiB -= sign * (this.#places.movable.get(name) as Movable).memoryMiB
    this.#count(name, host, sign)
  }

  #count(name: string, host: number, sign: 1 | -1): void {
    if (sign === 1) this.#hostOf.set(name, host)
    else this.#hostOf.delete(name)
    for (const lan of this.#places.lans.get(name) ?? []) {
      const { ports, delays } = this.#lans.get(lan) as { ports: number[]; delays: number[] }
      ports[host] = (ports[host] as number) + sign
      for (let vswitch = 0; vswitch < delays.length; vswitch++)
        delays[vswitch] = (delays[vswitch] as number) + sign * (this.#roundTrips[vswitch]?.[host] as number)
    }
  }

  /** Returns the cost of a complete placement, in which only hosts with ports switch a vLAN. */
  #costMs(): number {
    let costMs = this.#commonMs()
    for (const { ports, delays } of this.#lans.values()) {
      const possible = delays.filter((_, host) => (ports[host] as number) > 0)
      if (possible.length > 0) costMs += Math.min(...possible)
    }
    return costMs
  }

  /** Returns a lower bound for all placements of the other `remaining` entities. */
  #boundMs(remaining: number): number {
    let boundMs = this.#commonMs()
    for (const { delays } of this.#lans.values()) boundMs += Math.min(...delays)
    // The least loaded hosts get the other entities.
    const loads = this.#rooms.map(({ load }) => load)
    for (let left = remaining; left > 0; left--) {
      const least = loads.indexOf(Math.min(...loads))
      const load = loads[least] as number
      boundMs += loadCostMs(load + 1) - loadCostMs(load)
      loads[least] = load + 1
    }
    return boundMs
  }

  /** Returns the cost of loads, and of pairs on different hosts. */
  #commonMs(): number {
    let costMs = 0
    for (const { load } of this.#rooms) costMs += loadCostMs(load)
    for (const pair of this.#pairs) {
      const a = this.#hostOf.get(pair.entities[0])
      const b = this.#hostOf.get(pair.entities[1])
      if (a !== undefined && b !== undefined && a !== b)
        costMs += pair.costMs(this.#hosts[a] as HostId, this.#hosts[b] as HostId)
    }
    return costMs
  }
}
