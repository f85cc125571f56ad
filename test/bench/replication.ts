/**
 * Compares what one broadcast frame costs on the underlay: a copy for each host, a copy for each site (as vSwitches send
 * it), Narada (Chu, Rao and Zhang: A Case for End System Multicast, SIGMETRICS 2000), and IP multicast,
 * which uses each link once. Computed on links between real cities, not measured.
 *
 * Run: `npm run bench -- replication`.
 */
import { fullMeshHosts } from '#core/base/trunk-limits.ts'
import { areNeighbours, groupBySite } from '#core/layout/replication.ts'
import { bySwitchDelay } from '#core/layout/placement/shorten-paths.ts'
import type { HostId, HostKey } from '#core/base/ids.ts'
import { randomNumbers, roundTripsOf, world } from '../core/cities.ts'
import { json, numberOption, readOptions } from './usage.ts'

/** Round trip between a host and the router of its site. */
const accessMs = 0.5
/** Cities to which the router of a site has links, beside those that connect all cities. */
const nearestCities = 2
/**
 * Narada: neighbours of a host at the start, and the shares of the hosts by which a link is added and removed. With these,
 * Narada sends the fewest copies between sites.
 */
const narada = { start: 3, added: 0.03, removed: 0.6, rounds: 20 }

/** A copy of the frame, from one host to another. */
type Copy = readonly [from: number, to: number]

/** An underlay: routers at sites, numbered from 0, and then the hosts. */
class Underlay {
  readonly sites: number
  readonly hosts: readonly number[]
  /** Round trip of the shortest path between two nodes, and the first node on it. */
  readonly #ms: number[][]
  readonly #next: number[][]

  constructor(sites: number, hostsPerSite: number, random: () => number) {
    this.sites = sites
    const cities = world.map((city) => ({ city, order: random() })).toSorted((a, b) => a.order - b.order)
    const rows = roundTripsOf(
      cities.slice(0, sites).map(({ city }) => city),
      random
    )
    const count = sites * (hostsPerSite + 1)
    this.hosts = Array.from({ length: count - sites }, (_, i) => sites + i)
    this.#ms = Array.from({ length: count }, (_, i) =>
      Array.from({ length: count }, (__, j) => (i === j ? 0 : Infinity))
    )
    this.#next = this.#ms.map((row) => row.map((_, j) => j))
    const link = (a: number, b: number, ms: number): void => {
      ;(this.#ms[a] as number[])[b] = (this.#ms[b] as number[])[a] = ms
    }
    for (const [i, row] of rows.entries()) {
      const byDelay = row.map((ms, j) => ({ ms, j })).toSorted((a, b) => a.ms - b.ms)
      for (const { ms, j } of byDelay.slice(1, 1 + nearestCities)) link(i, j, ms)
      // The nearest of the earlier cities, so that all are connected.
      const earlier = byDelay.find(({ j }) => j < i)
      if (earlier !== undefined) link(i, earlier.j, earlier.ms)
    }
    for (const host of this.hosts) link(host, (host - sites) % sites, accessMs)
    this.#findPaths(count)
  }

  ms(a: number, b: number): number {
    return this.#ms[a]?.[b] ?? Infinity
  }

  /** Returns the links of a path, as `from to`. */
  links(from: number, to: number): string[] {
    const links: string[] = []
    for (let at = from; at !== to;) {
      const next = this.#next[at]?.[to] as number
      links.push(`${at} ${next}`)
      at = next
    }
    return links
  }

  /** Floyd and Warshall's algorithm. */
  #findPaths(count: number): void {
    for (let via = 0; via < count; via++)
      for (let a = 0; a < count; a++)
        for (let b = 0; b < count; b++) {
          const ms = this.ms(a, via) + this.ms(via, b)
          if (ms >= this.ms(a, b)) continue
          ;(this.#ms[a] as number[])[b] = ms
          ;(this.#next[a] as number[])[b] = this.#next[a]?.[via] as number
        }
  }
}

/** Returns the copies if the vSwitch sends one for each host, or one for each site. */
function byVswitch(underlay: Underlay, source: number, perSite: boolean): Copy[] {
  const { hosts } = underlay
  const key = (host: number): HostKey => String(host).padStart(16, '0') as HostKey
  const ports = new Map(hosts.map((host) => [String(host) as HostId, 1]))
  // On a larger vLAN, only one host of each site can be the vSwitch or send frames on.
  const candidates = hosts.length > fullMeshHosts ? hosts.slice(0, underlay.sites) : hosts
  const byDelay = bySwitchDelay(ports, (a, b) => underlay.ms(Number(a), Number(b))).map(({ host }) =>
    Number(host)
  )
  const vswitch = byDelay.find((host) => candidates.includes(host)) as number
  const near = (host: number): ReadonlySet<HostKey> =>
    new Set(hosts.filter((one) => one !== host && areNeighbours(false, underlay.ms(host, one))).map(key))
  const receivers = hosts.filter((host) => host !== vswitch && host !== source)
  const sites = groupBySite(
    {
      hosts: perSite ? receivers.map(key) : [],
      candidates: new Set(candidates.map(key)),
      ownNeighbours: near(vswitch),
      neighboursOf: (host) => near(Number(host))
    },
    []
  )
  const copies = new Map<number, number>(receivers.map((host) => [host, vswitch]))
  for (const { hosts: members, replicators } of sites)
    for (const host of members) if (host !== replicators[0]) copies.set(Number(host), Number(replicators[0]))
  const first: Copy[] = source === vswitch ? [] : [[source, vswitch]]
  return [...first, ...Array.from(copies, ([to, from]): Copy => [from, to])]
}

/** Returns the shortest paths of a mesh from one host: the distance of each host and the host before it. */
function shortestPaths(
  mesh: Mesh,
  underlay: Underlay,
  from: number
): Map<number, { readonly ms: number; readonly before: number }> {
  const found = new Map([[from, { ms: 0, before: from }]])
  const waiting = new Set([from])
  while (waiting.size > 0) {
    const ms = (host: number): number => found.get(host)?.ms ?? Infinity
    const at = [...waiting].reduce((best, host) => (ms(host) < ms(best) ? host : best))
    waiting.delete(at)
    for (const next of mesh.get(at) ?? []) {
      const through = ms(at) + underlay.ms(at, next)
      if (through >= ms(next)) continue
      found.set(next, { ms: through, before: at })
      waiting.add(next)
    }
  }
  return found
}

/**
 * Returns the copies that Narada sends. Its hosts start with random neighbours. They add links that shorten their paths,
 * and remove those that carry few of them. Frames follow the shortest paths of this mesh.
 */
function byNarada(underlay: Underlay, source: number, random: () => number): Copy[] {
  const { hosts } = underlay
  const mesh: Mesh = new Map(hosts.map((host) => [host, new Set<number>()]))
  const any = (): number => hosts[Math.floor(random() * hosts.length)] as number
  for (const [i, host] of hosts.entries()) {
    connect(mesh, host, hosts[(i + 1) % hosts.length] as number)
    while ((mesh.get(host)?.size ?? 0) < narada.start) {
      const other = any()
      if (other !== host) connect(mesh, host, other)
    }
  }
  for (let step = 0; step < narada.rounds * hosts.length; step++) {
    const host = any()
    const other = any()
    const isNew = host !== other && mesh.get(host)?.has(other) === false
    if (isNew && utility(mesh, underlay, host, other) > narada.added * hosts.length)
      connect(mesh, host, other)
    removeLeastUsed(mesh, underlay, host)
  }
  const paths = shortestPaths(mesh, underlay, source)
  return [...paths].flatMap(([to, { before }]): Copy[] => (to === source ? [] : [[before, to]]))
}

type Mesh = ReadonlyMap<number, Set<number>>

function connect(mesh: Mesh, a: number, b: number): void {
  mesh.get(a)?.add(b)
  mesh.get(b)?.add(a)
}

/** Returns by which part a new link shortens the paths of a host, summed over all other hosts. */
function utility(mesh: Mesh, underlay: Underlay, host: number, other: number): number {
  const beyond = shortestPaths(mesh, underlay, other)
  let sum = 0
  for (const [to, { ms }] of shortestPaths(mesh, underlay, host)) {
    const through = underlay.ms(host, other) + (beyond.get(to)?.ms ?? 0)
    if (to !== host && through < ms) sum += 1 - through / ms
  }
  return sum
}

/** Returns the number of hosts to which the paths of a host begin with each of its links. */
function usesOf(mesh: Mesh, underlay: Underlay, host: number): Map<number, number> {
  const uses = new Map(Array.from(mesh.get(host) ?? [], (link) => [link, 0]))
  const paths = shortestPaths(mesh, underlay, host)
  for (const to of paths.keys()) {
    let at = to
    while (at !== host && paths.get(at)?.before !== host) at = paths.get(at)?.before ?? host
    if (at !== host) uses.set(at, (uses.get(at) ?? 0) + 1)
  }
  return uses
}

/** Removes the link of a host that carries the fewest paths of both ends, if these are few and the mesh stays connected. */
function removeLeastUsed(mesh: Mesh, underlay: Underlay, host: number): void {
  const costs = Array.from(usesOf(mesh, underlay, host), ([link, uses]) => {
    const cost = Math.max(uses, usesOf(mesh, underlay, link).get(host) ?? 0)
    return { link, cost }
  })
  const [least] = costs.toSorted((a, b) => a.cost - b.cost)
  if (least === undefined || least.cost > narada.removed * mesh.size) return
  mesh.get(host)?.delete(least.link)
  mesh.get(least.link)?.delete(host)
  if (shortestPaths(mesh, underlay, host).size < mesh.size) connect(mesh, host, least.link)
}

/** Cost of a frame: links used in total and between sites, most copies on one link, and mean delay from the source. */
interface Cost {
  links: number
  long: number
  stress: number
  delay: number
}

function costOf(underlay: Underlay, source: number, copies: readonly Copy[], once = false): Cost {
  const counts = new Map<string, number>()
  for (const [from, to] of copies)
    for (const link of underlay.links(from, to)) counts.set(link, once ? 1 : (counts.get(link) ?? 0) + 1)
  const before = new Map(copies.map(([from, to]) => [to, from]))
  const delay = (to: number): number => {
    const from = before.get(to)
    return to === source || from === undefined ? 0 : delay(from) + underlay.ms(from, to) / 2
  }
  const firstHost = underlay.hosts[0] as number
  const isLong = (link: string): boolean => link.split(' ').every((node) => Number(node) < firstHost)
  const sum = (entries: readonly (readonly [string, number])[]): number =>
    entries.reduce((total, [, count]) => total + count, 0)
  return {
    links: sum([...counts]),
    long: sum([...counts].filter(([link]) => isLong(link))),
    stress: Math.max(...counts.values()),
    delay: underlay.hosts.reduce((total, host) => total + delay(host), 0) / (underlay.hosts.length - 1)
  }
}

/** Returns the mean cost of each method over many networks. */
function compare(sites: number, hostsPerSite: number, networks: number): Map<string, Cost> {
  const random = randomNumbers(1)
  const means = new Map<string, Cost>()
  for (let i = 0; i < networks; i++) {
    const underlay = new Underlay(sites, hostsPerSite, random)
    const source = underlay.hosts[Math.floor(random() * underlay.hosts.length)] as number
    const direct = underlay.hosts.flatMap((host): Copy[] => (host === source ? [] : [[source, host]]))
    const methods = {
      'a copy for each host': costOf(underlay, source, byVswitch(underlay, source, false)),
      VIOLIN: costOf(underlay, source, byVswitch(underlay, source, true)),
      Narada: costOf(underlay, source, byNarada(underlay, source, random)),
      'IP multicast': costOf(underlay, source, direct, true)
    }
    for (const [method, cost] of Object.entries(methods)) {
      const mean = means.get(method) ?? { links: 0, long: 0, stress: 0, delay: 0 }
      means.set(method, mean)
      for (const figure of ['links', 'long', 'stress', 'delay'] as const)
        mean[figure] += cost[figure] / networks
    }
  }
  return means
}

const options = readOptions({
  command: 'npm run bench -- replication',
  measures: 'the copies of a broadcast frame on the links of the underlay',
  options: { json, networks: numberOption('networks', 100, 1, 10_000) }
})
for (const [sites, hostsPerSite] of [
  [2, 4],
  [4, 2],
  [3, 10]
] as const) {
  const means = compare(sites, hostsPerSite, options.networks)
  if (options.json)
    process.stdout.write(`${JSON.stringify({ sites, hostsPerSite, ...Object.fromEntries(means) })}\n`)
  else
    for (const [method, { links, long, stress, delay }] of means)
      process.stdout.write(
        `${sites} sites with ${hostsPerSite} hosts, ${method}: ${long.toFixed(1)} copies on links between sites, ` +
          `${links.toFixed(1)} on all, at most ${stress.toFixed(1)} on one; ${delay.toFixed(0)} ms\n`
      )
}
