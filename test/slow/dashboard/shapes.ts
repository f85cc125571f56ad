/** Networks with well-known shapes, for tests and pictures of the map. */
import * as fc from 'fast-check'
import type { Show } from '#api/results.ts'
import { parseTopology } from '#topology/parse.ts'
import { seed } from '../../support/seed.ts'
import { examples } from '../../topology/examples.ts'
import { showOf } from './network.ts'

const hosts = ['princeton', 'purdue', 'washington']

/** Returns a VIOLIN of vLANs, each with its subnet and its members in the order of their addresses. */
function networkOf(name: string, lans: Readonly<Record<string, readonly string[]>>): Show {
  const all = Object.entries(lans).map(([lan, [subnet = '', ...members]]) => ({ lan, subnet, members }))
  const machines = [...new Set(all.flatMap(({ members }) => members))].map((machine, index) => ({
    name: machine,
    host: hosts[index % hosts.length] as string,
    on: Object.fromEntries(
      all
        .filter(({ members }) => members.includes(machine))
        .map(({ lan, subnet, members }) => [
          lan,
          subnet.replace(/0\/\d+$/, String(members.indexOf(machine) + 1))
        ])
    )
  }))
  const switched = all.map(({ lan, subnet }, index) => ({
    name: lan,
    subnet,
    active: hosts[index % hosts.length] as string,
    standby: hosts[(index + 1) % hosts.length] as string
  }))
  return showOf(name, hosts, switched, machines)
}

/** Returns the VIOLIN with other settings of links, by `ENTITY:NIC`. */
export function withLinks(
  show: Show,
  links: Readonly<Record<string, Readonly<Record<string, string>>>>
): Show {
  const entities = show.entities.map((entity) => ({
    ...entity,
    nics: entity.nics.map((nic) => ({ ...nic, link: links[`${entity.name}:${nic.name}`] ?? nic.link }))
  }))
  return { ...show, entities }
}

export const ring: Show = networkOf('ring', {
  office: ['10.1.0.0/24', 'r1', 'pc1', 'pc2', 'pc3'],
  'r1-r2': ['10.0.12.0/30', 'r1', 'r2'],
  'r2-r3': ['10.0.23.0/30', 'r2', 'r3'],
  'r3-r4': ['10.0.34.0/30', 'r3', 'r4'],
  'r4-r1': ['10.0.41.0/30', 'r4', 'r1'],
  servers: ['10.2.0.0/24', 'r3', 'web'],
  guests: ['10.3.0.0/24', 'r4', 'laptop']
})

export const figure2: Show = networkOf('figure2', {
  lan1: ['192.168.1.0/24', 'vrouter1', 'vhost1', 'vhost2'],
  lan2: ['192.168.2.0/24', 'vrouter1', 'vhost3', 'vhost4']
})

/** A fat tree with four pods. */
export const fatTree: Show = networkOf(
  'fat-tree',
  Object.fromEntries(
    Array.from({ length: 8 }, (_, index) => {
      const pod = index - (index % 2)
      const side = index % 2
      return [1, 2].flatMap((n) => [
        [`edge${index + 1}`, `h${index * 2 + n}`],
        [`agg${pod + n}`, `edge${index + 1}`],
        [`core${side * 2 + n}`, `agg${index + 1}`]
      ])
    })
      .flat()
      .map((ends, index) => [ends.join('-'), [`10.0.${index}.0/30`, ...ends]])
  )
)

const numbered = (prefix: string, length: number): string[] =>
  Array.from({ length }, (_, index) => `${prefix}${index + 1}`)

/** 100 machines: four spines, twelve leaves, and seven servers below each leaf. */
export const fabric: Show = networkOf(
  'fabric',
  Object.fromEntries(
    numbered('leaf', 12).flatMap((leaf, at) => [
      [`rack${at + 1}`, [`10.${at + 1}.0.0/24`, leaf, ...numbered(`server${at + 1}-`, 7)]],
      ...numbered('spine', 4).map((spine, place) => [
        `${spine}-${leaf}`,
        [`10.${at + 1}.${place + 1}.0/30`, spine, leaf]
      ])
    ])
  )
)

/** Six floors with twelve machines each, whose names have five or six characters. */
export const floors: Show = networkOf(
  'floors',
  Object.fromEntries(
    ['math', 'chem', 'arts', 'econ', 'phys', 'geol'].map((floor, at) => [
      floor,
      [`10.${at}.0.0/24`, 'router', ...numbered(floor, 12)]
    ])
  )
)

/** Returns the topologies of examples/ as they run. */
export function exampleNetworks(): Show[] {
  return examples.map(({ text, access }, index) => {
    const { name, lans, entities } = parseTopology(text, { file: 'example', ...access })
    const membersOf = (lan: string): string[] =>
      entities.filter(({ nics }) => nics.some((nic) => nic.lan === lan)).map((one) => one.name)
    return networkOf(
      `${name}-${index}`,
      Object.fromEntries(lans.map((lan) => [lan.name, [lan.subnet ?? '', ...membersOf(lan.name)]]))
    )
  })
}

/** Returns a network whose map has this number of nodes, with loops, parallel links, long names and conditions. */
export async function randomNetwork(nodes: number, variant = 0): Promise<Show> {
  const numbers = await fc.sample(fc.noBias(fc.nat()), {
    seed: seed * 10_000 + variant * 100 + nodes,
    numRuns: 20 * nodes
  })
  const below = (limit: number): number => (numbers.pop() ?? 0) % limit
  const routers = Array.from(
    { length: 2 + below(Math.floor(nodes / 2)) },
    (_, at) => `${below(4) === 0 ? 'amsterdam-gw' : 'r'}${at}`
  )
  const router = (limit = routers.length): string => routers[below(limit)] as string
  const lans = routers
    .slice(1)
    .flatMap((name, at) => Array.from({ length: below(3) === 0 ? 2 : 1 }, () => [name, router(at + 1)]))
  for (let left = nodes - routers.length; left > 0;) {
    const length = Math.max(1, Math.min(left - 1, below(6)))
    lans.push([
      router(),
      ...Array.from({ length }, (_, at) => `${below(4) === 0 ? 'www-mirror' : 'h'}${left - at}`)
    ])
    left -= length === 1 ? 1 : length + 1
  }
  const show = networkOf(
    `random-${nodes}`,
    Object.fromEntries(lans.map((members, at) => [`lan${at}`, [`192.168.${at}.0/24`, ...members]]))
  )
  return withLinks(show, {
    [`${router()}:eth0`]: { delay: '20ms', jitter: '5ms', loss: '1%' },
    [`${router()}:eth1`]: { down: 'true' }
  })
}
