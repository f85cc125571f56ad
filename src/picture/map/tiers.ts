/** Arranges a Clos network, such as a fat tree, in rows: the vHosts at the bottom, the spines on top. Pure. */
import { isDense } from './drawing.ts'
import { type Graph, hopsFrom, neighboursOf, type Point, tileBlock } from './graph.ts'

const columnWidth = 84
/** A dense map shows no labels between its routers until the user zooms in. */
const minRouterWidth = { labelled: 170, dense: 130 }
const rowHeight = 190

/** Returns the place of each node; null: the graph is no Clos network. */
export function tierPlaces(graph: Graph): Point[] | null {
  const { nodes } = graph
  const neighbours = neighboursOf(graph)
  const degrees = neighbours.map(({ length }) => length)
  // A tree or a single ring also has tiers, but reads better without them.
  if (degrees.reduce((sum, degree) => sum + degree, 0) / 2 <= nodes.length) return null
  const least = Math.min(...degrees)
  const all = [...nodes.keys()]
  const tierOf = hopsFrom(
    all.filter((node) => degrees[node] === least),
    neighbours
  )
  const beside = (node: number, by: number): number[] =>
    (neighbours[node] ?? []).filter((other) => tierOf[other] === (tierOf[node] as number) + by)
  if (all.some((node) => tierOf[node] === -1 || beside(node, 0).length > 0)) return null
  const tiers = Array.from({ length: Math.max(...tierOf) + 1 }, (_, tier) =>
    all.filter((node) => tierOf[node] === tier)
  )
  const hasUplinks = (node: number): boolean => beside(node, 1).length > 1
  const access = tiers.findIndex((tier) => tier.some(hasUplinks))
  if (access === -1 || !tiers.slice(access, -1).flat().every(hasUplinks)) return null

  const xs = nodes.map(() => 0)
  const mean = (others: readonly number[]): number =>
    others.reduce((sum, other) => sum + (xs[other] as number), 0) / Math.max(1, others.length)
  const widest = Math.max(columnWidth, ...nodes.map((node) => tileBlock(node).width + 20))
  const routerWidth = isDense(graph) ? minRouterWidth.dense : minRouterWidth.labelled
  const width = Math.max(
    ...tiers.map(({ length }, tier) => length * Math.max(widest, tier < access ? 0 : routerWidth))
  )
  const spread = (tier: readonly number[], rank: (node: number) => number): void => {
    const ordered = tier.toSorted((a, b) => rank(a) - rank(b))
    for (const [place, node] of ordered.entries()) xs[node] = ((place + 0.5) * width) / tier.length
  }
  // Nodes with the same uplinks are a pod.
  spread(tiers[access] ?? [], (node) => Math.min(...beside(node, 1)))
  for (const tier of tiers.slice(access + 1)) spread(tier, (node) => mean(beside(node, -1)))
  for (const tier of tiers.slice(0, access).toReversed()) spread(tier, (node) => mean(beside(node, 1)))
  const heightOf = (tier: number): number => (tier - Math.min(tier, access) * 0.3) * rowHeight
  return all.map((node) => ({ x: xs[node] as number, y: -heightOf(tierOf[node] as number) }))
}
