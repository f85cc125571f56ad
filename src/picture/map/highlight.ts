/** Finds the parts of the map on the path of a packet. Pure. */
import { type Graph, switchId } from './graph.ts'

export interface Highlight {
  /** Names of machines and vLANs, in the order in which the packet passes them. */
  readonly path: readonly string[]
  /** The machine or vLAN that drops the packet; null: none does. */
  readonly drop: string | null
}

export interface Marks {
  /** The number of each machine on the path, from 1. */
  readonly steps: ReadonlyMap<string, number>
  /** Ids of the links on the path. */
  readonly links: ReadonlySet<string>
  readonly drop: string | null
}

export function marksOf({ nodes, links }: Graph, highlight: Highlight | null): Marks {
  const { path = [], drop = null } = highlight ?? {}
  const lans = new Set(links.map(({ lan }) => lan))
  const machines = new Set(
    nodes.flatMap(({ kind, name, tiles }) => (kind === 'switch' ? tiles.map(({ entity }) => entity) : name))
  )
  const steps = new Map<string, number>()
  for (const name of path) if (machines.has(name) && !steps.has(name)) steps.set(name, steps.size + 1)
  const passed = path.slice(1).flatMap((next, index) => {
    const pair = [path[index] as string, next]
    const lan = pair.find((name) => lans.has(name))
    const ends = new Set(pair.map((name) => (name === lan ? switchId(name) : name)))
    return links.filter((link) =>
      lan === undefined
        ? ends.has(link.from) && ends.has(link.to)
        : link.lan === lan && link.ports.some(({ entity }) => ends.has(entity))
    )
  })
  return { steps, links: new Set(passed.map(({ id }) => id)), drop }
}
