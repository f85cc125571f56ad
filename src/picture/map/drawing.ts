/** Computes the lines of a map, and places its labels so that they do not cover each other. Pure. */
import {
  type Graph,
  type MapLink,
  type MapNode,
  type Places,
  type Point,
  type Port,
  tile,
  tileBlock
} from './graph.ts'
import { hostSize, middleSize, nameSize, portSize, statesOf } from './label-sizes.ts'
import { around, type Box, type Label, type LabelRequest, Room } from './room.ts'

/** Half the size of the symbol of a node, with the ring of a selection. */
const radius = 26
/** Distance between the middles of parallel links. */
const parallelGap = 64
/** Most nodes, and most labels of nodes and links together, of a map that shows all labels at every zoom. */
const maxLabelledNodes = 30
const maxLabels = 130
const maxSided = 70

/** Directions in which the name of a node can stand, in order of preference. */
const sides = [
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1]
] as const

export interface DrawnNode extends MapNode, Point {
  readonly label: Label
}

export interface DrawnLink extends MapLink {
  /** Path data of SVG. */
  readonly path: string
  readonly middle: Label
  readonly ends: readonly (Label & { readonly port: Port })[]
}

export interface Drawing {
  readonly nodes: readonly DrawnNode[]
  readonly links: readonly DrawnLink[]
  readonly bounds: Box
  /** The factor by which names and warnings may grow, to stay readable at a small zoom. */
  readonly growth: number
}

interface Curve {
  readonly link: MapLink
  readonly path: string
  readonly length: number
  /** Returns the point at a share of the way. */
  readonly at: (share: number) => Point
}

/** Returns whether all labels together would hide the shape of the network. Such a map hides its crowded ones. */
export function isDense({ nodes, links }: Graph): boolean {
  const linkLabels = links.reduce((sum, { ports, subnet }) => sum + ports.length + Number(subnet !== ''), 0)
  return nodes.length > maxLabelledNodes || nodes.length + linkLabels > maxLabels
}

/** `drop`: the machine or vLAN that has dropped a probe. */
export function drawMap(graph: Graph, places: Places, drop: string | null = null): Drawing {
  return drawIn(new Room(!isDense(graph)), graph, places, drop)
}

/** Returns the share of the labels that have no room beside their node or link. */
export function crowdedShare(graph: Graph, places: Places): number {
  const labels = labelsOf(drawIn(new Room(false), graph, places, null))
  return labels.filter(({ isCrowded }) => isCrowded).length / labels.length
}

function labelsOf({ nodes, links }: Drawing): Label[] {
  return [...nodes.map(({ label }) => label), ...links.flatMap(({ middle, ends }) => [middle, ...ends])]
}

function drawIn(room: Room, graph: Graph, places: Places, drop: string | null): Drawing {
  const count = graph.nodes.length
  const growth = count > maxLabelledNodes / 2 ? 1.3 : 1
  const host = hostSize(graph.hosts)
  const curves = curvesOf(graph.links, places)
  const placed = graph.nodes.map((node) => ({ ...node, ...(places.get(node.id) as Point) }))
  for (const box of placed.flatMap(boxesOf)) room.take(box)
  // Among many nodes, names that avoid the lines would meet when they grow.
  for (const { link, at, length } of count > maxSided ? [] : curves)
    for (let way = radius; way < length - radius; way += Math.max(10, length / 60))
      room.markLine(at(way / length), link.id)
  const nodes = placed.map((node) => ({
    ...node,
    label: room.place(besideNode(node, nameSize(node, host, growth, node.name === drop)))
  }))
  const middleOf = (curve: Curve): Label => {
    const size = middleSize(curve.link, host, growth, curve.link.lan === drop)
    return room.place(alongLink(curve, size, [0.5, 0.44, 0.56, 0.38, 0.62, 0.3, 0.7]))
  }
  // Interfaces must be near their nodes, so they get room first. But a dense map always shows cuts and conditions.
  const urgent = curves.map((curve) =>
    isDense(graph) && statesOf(curve.link).length > 0 ? middleOf(curve) : null
  )
  const ends = curves.map((curve) =>
    curve.link.ports.map((port, end) => {
      const near = [38, 46, 54, 62, 74, 90, 110].map((way) => Math.min(0.4, way / curve.length))
      const shares = near.map((share) => (end === 0 ? share : 1 - share))
      return { port, ...room.place(alongLink(curve, portSize(port), shares)) }
    })
  )
  const links = curves.map((curve, index): DrawnLink => ({
    ...curve.link,
    path: curve.path,
    middle: urgent[index] ?? middleOf(curve),
    ends: ends[index] ?? []
  }))
  return { nodes, links, bounds: boundsOf(room.boxes), growth: isDense(graph) ? 2.2 : growth }
}

function besideNode({ x, y }: Point, size: Point): LabelRequest {
  const spots = sides.map(([dx, dy]) => ({
    x: x + dx * Math.ceil((dy === 0 ? radius : radius / 2) + size.x / 2),
    y: y + dy * Math.ceil(radius + size.y / 2)
  }))
  return { size, anchor: { x, y }, spots }
}

/** Returns spots at shares of the way: first on the line, then on either side of it. */
function alongLink({ link, at, length }: Curve, size: Point, shares: readonly number[]): LabelRequest {
  const normal = { x: (at(0).y - at(1).y) / length, y: (at(1).x - at(0).x) / length }
  const aside = (Math.abs(normal.x) * size.x + Math.abs(normal.y) * size.y) / 2 + 1
  const points = shares.map(at)
  // The second distance clears the labels that stand on the line.
  const beside = [aside, aside + 9 + 16 * Math.abs(normal.x)].flatMap((distance) =>
    points.flatMap(({ x, y }) =>
      [-distance, distance].map((by) => ({
        x: Math.round(x + normal.x * by),
        y: Math.round(y + normal.y * by)
      }))
    )
  )
  return { size, anchor: points[0] as Point, spots: [...points, ...beside], link: link.id }
}

/** Returns a straight line for each link, and arcs for links between the same nodes. */
function curvesOf(links: readonly MapLink[], places: Places): Curve[] {
  const bundles = Map.groupBy(links, ({ from, to }) => [from, to].toSorted().join(' '))
  return [...bundles.values()].flatMap((bundle) =>
    bundle.map((link, index) => {
      const a = places.get(link.from) as Point
      const b = places.get(link.to) as Point
      const length = Math.hypot(b.x - a.x, b.y - a.y) || 1
      const bend =
        ((index - (bundle.length - 1) / 2) * 2 * parallelGap * (link.from < link.to ? 1 : -1)) / length
      const control = { x: (a.x + b.x) / 2 - (b.y - a.y) * bend, y: (a.y + b.y) / 2 + (b.x - a.x) * bend }
      const at = (share: number): Point => {
        const mix = (axis: keyof Point): number =>
          (1 - share) ** 2 * a[axis] + 2 * share * (1 - share) * control[axis] + share ** 2 * b[axis]
        return { x: Math.round(mix('x')), y: Math.round(mix('y')) }
      }
      return { link, length, at, path: `M${a.x} ${a.y}Q${control.x} ${control.y} ${b.x} ${b.y}` }
    })
  )
}

/** Returns the boxes of the symbol and the tiles of a node. */
function boxesOf(node: MapNode & Point): Box[] {
  const { width, height } = tileBlock(node)
  return [
    around(node, { x: 2 * radius, y: 2 * radius }),
    around({ x: node.x, y: node.y + tile.top + height / 2 }, { x: width, y: height })
  ]
}

function boundsOf([first = { left: 0, top: 0, right: 0, bottom: 0 }, ...others]: readonly Box[]): Box {
  return others.reduce(
    (all, box) => ({
      left: Math.min(all.left, box.left),
      top: Math.min(all.top, box.top),
      right: Math.max(all.right, box.right),
      bottom: Math.max(all.bottom, box.bottom)
    }),
    first
  )
}
