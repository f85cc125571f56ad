/**
 * Compares placements of new entities by the round trip between two ports of a vLAN: `violin apply`, random hosts, and
 * round robin. The lower bound counts pinned entities only, as if all others were at the vSwitch. The round trips are those
 * measured between regions of a cloud, and others computed from distances of real cities.
 *
 * Run: `npm run bench -- placement`.
 */
import { distanceMs, moveTowards, origin } from '#core/layout/placement/coordinate.ts'
import { placeEntities, type PlacementHost } from '#core/layout/placement/placement.ts'
import { bySwitchDelay, type RoundTrip } from '#core/layout/placement/shorten-paths.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Topology } from '#core/spec/spec.ts'
import { entity, host, id, lan, rank, router, topology } from '../core/topologies.ts'
import { type City, europe, randomNumbers, roundTripsOf, world } from '../core/cities.ts'
import { cloudRegions } from './measured-delays.ts'
import { readOptions, json, numberOption } from './usage.ts'

/** Hosts at different places. */
interface Sites {
  readonly names: readonly string[]
  /** Returns the round trip of each pair in ms. */
  readonly roundTrips: (random: () => number) => readonly (readonly number[])[]
}

/** Two campuses with eight hosts each. */
const campuses: readonly City[] = Array.from({ length: 16 }, (_, i) =>
  i < 8 ? [`lafayette${i}`, 40.4, -86.9] : [`indianapolis${i}`, 39.8, -86.2]
)
const matrices: Readonly<Record<string, Sites>> = {
  'cloud regions (measured)': {
    names: cloudRegions.map(([name]) => name),
    roundTrips: () =>
      cloudRegions.map((_, i) =>
        cloudRegions.map((_other, j) => cloudRegions[Math.max(i, j)]?.[1][Math.min(i, j)] ?? 0)
      )
  },
  world: inCities(world),
  europe: inCities(europe),
  campuses: inCities(campuses)
}

function inCities(cities: readonly City[]): Sites {
  return { names: cities.map(([name]) => name), roundTrips: (random) => roundTripsOf(cities, random) }
}

const measurements = 200

/** Returns hosts with the coordinates that they find by measuring each other. */
function locatedHosts(
  names: readonly string[],
  rows: readonly (readonly number[])[],
  random: () => number
): PlacementHost[] {
  const coordinates = names.map(() => origin)
  for (let round = 0; round < measurements; round++)
    for (const [i, own] of coordinates.entries()) {
      const j = (i + 1 + Math.floor(random() * (names.length - 1))) % names.length
      coordinates[i] = moveTowards(own, coordinates[j] ?? origin, rows[i]?.[j] ?? 0, random)
    }
  return names.map((name, i) => host(name, { coordinate: coordinates[i] ?? null }))
}

/** Returns three vLANs with users at two sites each, servers that may run anywhere, and a router between the vLANs. */
function courseNetwork(names: readonly string[], random: () => number): Topology {
  const site = (): string => names[Math.floor(random() * names.length)] as string
  const lans = ['a', 'b', 'c'].map((name, i) => lan(name, `10.0.${i}.0/24`))
  const members = lans.flatMap(({ name }) => {
    const homes = [site(), site()]
    const users = [0, 1, 2, 3].map((i) => entity(`${name}-user${i}`, [name], { on: homes[i % 2] as string }))
    return [...users, ...[0, 1, 2].map((i) => entity(`${name}-server${i}`, [name]))]
  })
  return topology(lans, [...members, router('r', ['a', 'b', 'c'])])
}

/** Returns the mean round trip between two ports of a vLAN by its best vSwitch. */
function meanMs(wanted: Topology, hostOf: (name: string) => HostId | null, roundTrip: RoundTrip): number {
  const means = wanted.lans.map(({ name }) => {
    const members = wanted.entities.filter(({ nics }) => nics.some((nic) => nic.lan === name))
    const ports = new Map<HostId, number>()
    for (const member of members) {
      const place = hostOf(member.name)
      if (place !== null) ports.set(place, (ports.get(place) ?? 0) + 1)
    }
    return (2 * (bySwitchDelay(ports, roundTrip)[0]?.ms ?? 0)) / members.length
  })
  return means.reduce((sum, ms) => sum + ms, 0) / means.length
}

/** Returns the mean round trip of each way to place, over many networks. */
function compare({ names, roundTrips }: Sites, networks: number): Readonly<Record<string, number>> {
  const random = randomNumbers(1)
  const rows = roundTrips(random)
  const hosts = locatedHosts(names, rows, random)
  const indexOf = new Map(hosts.map((one, i) => [one.id, i]))
  const roundTrip: RoundTrip = (a, b) => rows[indexOf.get(a) as number]?.[indexOf.get(b) as number] ?? 0
  const sums: Record<string, number> = { random: 0, 'round robin': 0, 'violin apply': 0, 'lower bound': 0 }
  for (let i = 0; i < networks; i++) {
    const wanted = courseNetwork(names, random)
    const pins = new Map(
      wanted.entities.flatMap(({ name, on }) => (on === undefined ? [] : [[name, id(on)]]))
    )
    const placed = placeEntities(wanted, hosts, null, rank).entities
    let next = 0
    const other = (choose: () => number): ((name: string) => HostId) => {
      const places = new Map(wanted.entities.map(({ name }) => [name, pins.get(name) ?? hosts[choose()]?.id]))
      return (name) => places.get(name) as HostId
    }
    const ways = {
      random: other(() => Math.floor(random() * hosts.length)),
      'round robin': other(() => next++ % hosts.length),
      'violin apply': (name: string) => placed.get(name)?.hosts[0] ?? null,
      'lower bound': (name: string) => pins.get(name) ?? null
    }
    for (const [way, hostOf] of Object.entries(ways))
      sums[way] = (sums[way] ?? 0) + meanMs(wanted, hostOf, roundTrip) / networks
  }
  const errors = rows.flatMap((row, i) =>
    row.flatMap((ms, j) =>
      i < j ? [Math.abs(distanceMs(hosts[i]?.coordinate ?? origin, hosts[j]?.coordinate ?? origin) - ms)] : []
    )
  )
  const median = errors.toSorted((a, b) => a - b)[errors.length >> 1] ?? 0
  return { ...sums, 'error of coordinates': median }
}

const options = readOptions({
  command: 'npm run bench -- placement',
  measures: 'the round trip between two machines of a vLAN with several placements',
  options: { json, networks: numberOption('networks', 200, 1, 10_000) }
})
const results = Object.entries(matrices).map(([name, sites]) => ({
  name,
  means: compare(sites, options.networks)
}))
if (options.json) process.stdout.write(`${JSON.stringify(results)}\n`)
else
  for (const { name, means } of results) {
    const texts = Object.entries(means).map(([what, ms]) => `${what} ${ms.toFixed(1)} ms`)
    process.stdout.write(`${name}: ${texts.join(', ')}\n`)
  }
