/** Chooses the places of the nodes of a map. Pure and repeatable. */
import { type Graph, type MapNode, neighboursOf, type Places, type Point, tileBlock } from './graph.ts'
import { straighten } from './straighten.ts'
import { roundsFor, stressPlaces } from './stress.ts'
import { tierPlaces } from './tiers.ts'

/** Length of a link. Labels are wider than high, so a vertical link needs less. */
const hop = { x: 230, y: 170 }
/** Room of a node with its name. */
const room = { x: 112, y: 90 }
/** Usual width of the map in units of its height. */
const aspect = 1.9
const maxStretch = 1.2
const gridStep = 10

export function snap({ x, y }: Point): Point {
  return { x: Math.round(x / gridStep) * gridStep, y: Math.round(y / gridStep) * gridStep }
}

/** Returns the place of each node. Nodes in `placed` stay there, and the others go beside their neighbours. */
export function arrangeMap(graph: Graph, placed: Places): Places {
  const { nodes } = graph
  if (nodes.length === 0 || nodes.some(({ id }) => placed.has(id))) return extend(graph, placed)
  const points = tierPlaces(graph) ?? separate(nodes, spread(graph))
  return new Map(nodes.map(({ id }, index) => [id, snap(points[index] as Point)]))
}

/** Returns the places of a network of any shape, turned and stretched to fit a window. */
function spread(graph: Graph): Point[] {
  const { nodes } = graph
  const neighbours = neighboursOf(graph)
  const points = stressPlaces(graph)
  const needed = nodes.reduce((sum, node) => sum + sizeOf(node).x * sizeOf(node).y, 0) * 2.6
  const growth = Math.sqrt(needed / ((span(points, 'x') + 1) * hop.x * (span(points, 'y') + 1) * hop.y))
  // A map with many nodes for its hops grows until they have room.
  if (growth > 1) return stretch(points, hop.x * growth * 1.15, (hop.y * growth) / 1.15)
  const isSwitch = nodes.map(({ kind }) => kind === 'switch')
  const angles = nodes.length > 60 ? 6 : 36
  const candidates = Array.from({ length: angles }, (_, step) =>
    straighten(turn(points, (step * Math.PI) / angles), neighbours, isSwitch)
  )
  const costs = candidates.map((all) => costOf(all, neighbours))
  const best = candidates[costs.indexOf(Math.min(...costs))] as Point[]
  const tallness = (span(best, 'y') * hop.y * aspect) / (span(best, 'x') * hop.x || 1)
  const change = Math.max(1, Math.min(maxStretch, Math.sqrt(tallness)))
  // The first names are on the left and on top.
  const sign = (axis: keyof Point): number =>
    best.reduce((sum, point, index) => sum + point[axis] * (index - (best.length - 1) / 2), 0) < 0 ? -1 : 1
  return stretch(best, sign('x') * hop.x * change, (sign('y') * hop.y) / change)
}

function turn(points: readonly Point[], angle: number): Point[] {
  const sin = Math.sin(angle)
  const cos = Math.cos(angle)
  return points.map(({ x, y }) => ({ x: x * cos - y * sin, y: x * sin + y * cos }))
}

function stretch(points: readonly Point[], byX: number, byY: number): Point[] {
  return points.map(({ x, y }) => ({ x: x * byX, y: y * byY }))
}

/** Prefers a map that fits a window, and in which the links between inner nodes are level or upright. */
function costOf(points: readonly Point[], neighbours: readonly (readonly number[])[]): number {
  const isInner = (node: number): boolean => (neighbours[node] ?? []).length > 1
  const slants = neighbours.flatMap((others, one) =>
    others
      .filter((other) => isInner(one) && isInner(other))
      .map((other) => {
        const a = points[one] as Point
        const b = points[other] as Point
        return Math.sqrt(Math.abs(Math.sin(2 * Math.atan2(a.y - b.y, a.x - b.x))))
      })
  )
  const width = span(points, 'x') * hop.x
  const height = span(points, 'y') * hop.y * aspect
  const slant = slants.reduce((sum, one) => sum + one / slants.length, 0)
  return Math.log(Math.max(width, height) + height / 4 + hop.x) + 0.5 * slant
}

export function span(points: readonly Point[], axis: keyof Point): number {
  const values = points.map((point) => point[axis])
  return Math.max(...values) - Math.min(...values)
}

function sizeOf(node: MapNode): Point {
  const { width, height } = tileBlock(node)
  return { x: Math.max(room.x, width + 24), y: room.y + height * 1.5 }
}

/** Pushes nodes apart that cover each other. */
function separate(nodes: readonly MapNode[], points: readonly Point[]): Point[] {
  const boxes = nodes.map((node, index) => ({ ...(points[index] as Point), size: sizeOf(node) }))
  for (let round = roundsFor(nodes.length, 200); round > 0; round--)
    for (const [index, one] of boxes.entries())
      for (let before = 0; before < index; before++) {
        const other = boxes[before] as typeof one
        const overlapX = (one.size.x + other.size.x) / 2 - Math.abs(one.x - other.x)
        const overlapY = (one.size.y + other.size.y) / 2 - Math.abs(one.y - other.y)
        if (overlapX <= 0 || overlapY <= 0) continue
        const axis = overlapX < overlapY ? 'x' : 'y'
        const move = (Math.min(overlapX, overlapY) / 2 + 1) * (one[axis] < other[axis] ? -1 : 1)
        one[axis] += move
        other[axis] -= move
      }
  return boxes
}

/** Puts each node without a place on the free spot that is nearest to its neighbours. */
function extend(graph: Graph, placed: Places): Places {
  const { nodes } = graph
  const neighbours = neighboursOf(graph)
  const points = nodes.map(({ id }) => placed.get(id))
  const known = (others: Iterable<number>): Point[] => [...others].flatMap((other) => points[other] ?? [])
  const waiting = new Set([...nodes.keys()].filter((index) => points[index] === undefined))
  while (waiting.size > 0) {
    const all = [...waiting]
    const index = all.find((one) => known(neighbours[one] ?? []).length > 0) ?? (all[0] as number)
    const taken = known(points.keys())
    const near = known(neighbours[index] ?? [])
    points[index] = freeSpot(centreOf(near.length > 0 ? near : taken), taken)
    waiting.delete(index)
  }
  return new Map(nodes.map(({ id }, index) => [id, points[index] as Point]))
}

function centreOf(points: readonly Point[]): Point {
  const mean = (axis: keyof Point): number => points.reduce((sum, one) => sum + one[axis], 0) / points.length
  return { x: mean('x'), y: mean('y') }
}

/** Returns the spot with the most room on the smallest circle around `centre` that has a free one. */
function freeSpot(centre: Point, taken: readonly Point[]): Point {
  const roomAt = ({ x, y }: Point): number =>
    Math.min(...taken.map((one) => Math.hypot((one.x - x) / hop.x, (one.y - y) / hop.y)))
  const crowdAt = ({ x, y }: Point): number =>
    taken.reduce((sum, one) => sum + 1 / Math.hypot(one.x - x, one.y - y), 0)
  for (let radius = 0; ; radius += 0.5) {
    const free = Array.from({ length: 12 }, (_, step) => {
      const angle = (step * Math.PI) / 6
      return snap({
        x: centre.x + Math.cos(angle) * radius * hop.x,
        y: centre.y + Math.sin(angle) * radius * hop.y
      })
    }).filter((spot) => roomAt(spot) > 0.7)
    const [best] = free.toSorted((a, b) => crowdAt(a) - crowdAt(b))
    if (best !== undefined) return best
  }
}
