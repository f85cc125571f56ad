/** Computes the lines of a map, and places its labels so that they do not cover each other. Pure. */
import { describeLink, isCut } from '../conditions.ts'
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

/** Half the size of the symbol of a node. */
const radius = 22
/** Width of a character, and height of a line, of the labels of links. */
const letter = { x: 6.4, y: 14 }
/** Characters of a rate, which changes too often to be measured. */
const rateLength = 10
/** Distance between the middles of parallel links. */
const parallelGap = 64
const cellSize = 6
const maxLabelled = 24
const maxSided = 70

/** Directions in which the name of a node can stand, in order of preference. */
const sides = { below: [0, 1], above: [0, -1], right: [1, 0], left: [-1, 0] } as const
type Side = keyof typeof sides

export interface DrawnNode extends MapNode, Point {
  readonly side: Side
}

export interface Label extends Point {
  /** It would cover another label. */
  readonly isCrowded: boolean
}

export interface DrawnLink extends MapLink {
  /** Path data of SVG. */
  readonly path: string
  readonly middle: Label
  readonly ends: readonly (Label & { readonly port: Port })[]
}

export interface Box {
  readonly left: number
  readonly top: number
  readonly right: number
  readonly bottom: number
}

export interface Drawing {
  readonly nodes: readonly DrawnNode[]
  readonly links: readonly DrawnLink[]
  readonly bounds: Box
  /** The labels of so many links would hide the shape of the whole network. */
  readonly isDense: boolean
}

interface Curve {
  readonly link: MapLink
  readonly path: string
  readonly length: number
  /** Returns the point at a share of the way. */
  readonly at: (share: number) => Point
}

export function drawMap(graph: Graph, places: Places): Drawing {
  const curves = curvesOf(graph.links, places)
  const leaving = Map.groupBy(
    curves.flatMap(({ link, at }) => [
      { id: link.from, towards: at(0.1) },
      { id: link.to, towards: at(0.9) }
    ]),
    ({ id }) => id
  )
  const nodes = graph.nodes.map((node): DrawnNode => {
    const place = places.get(node.id) as Point
    const towards = (leaving.get(node.id) ?? []).map((one) => one.towards)
    // Among many nodes, names on different sides would meet.
    const side = graph.nodes.length > maxSided ? 'below' : freeSide(place, towards)
    return { ...node, ...place, side: node.tiles.length > 0 ? 'above' : side }
  })
  const boxes = nodes.flatMap(boxesOf)
  const taken = new Set(boxes.flatMap(cellsOf))
  const label = (size: Point, spots: readonly Point[]): Label => {
    const free = spots.find((spot) => !cellsOf(around(spot, size)).some((cell) => taken.has(cell)))
    if (free !== undefined) for (const cell of cellsOf(around(free, size))) taken.add(cell)
    return { ...(free ?? (spots[0] as Point)), isCrowded: free === undefined }
  }
  const middleOf = ({ link, at }: Curve): Label =>
    label(middleSize(link), [0.5, 0.42, 0.58, 0.34, 0.66].map(at))
  // Cuts and conditions get their room first, then the interfaces, then subnets and rates.
  const urgent = curves.map((curve) => (statesOf(curve.link).length > 0 ? middleOf(curve) : null))
  const ends = curves.map(({ link, at, length }) =>
    link.ports.map((port, end) => {
      const shares = [42, 50, 58, 68, 80, 96].map((distance) => Math.min(0.45, distance / length))
      const size = { x: `${port.nic} ${port.address}`.trim().length * letter.x + 2, y: letter.y }
      return {
        port,
        ...label(
          size,
          shares.map((share) => at(end === 0 ? share : 1 - share))
        )
      }
    })
  )
  const links = curves.map((curve, index): DrawnLink => ({
    ...curve.link,
    path: curve.path,
    middle: urgent[index] ?? middleOf(curve),
    ends: ends[index] ?? []
  }))
  return { nodes, links, bounds: boundsOf(boxes), isDense: links.length > maxLabelled }
}

/** Returns the cut of a link, or else the conditions of each of its vNICs. */
export function statesOf({ ports }: MapLink): string[] {
  const cut = ports.find(({ link }) => isCut(link))
  return (cut === undefined ? ports : [cut])
    .map(({ link }) => describeLink(link))
    .filter((text) => text !== '')
}

function middleSize(link: MapLink): Point {
  const lines = [link.subnet, ...statesOf(link).flatMap((text) => text.split(', '))].filter(Boolean)
  const length = Math.max(rateLength, ...lines.map((line) => line.length))
  return { x: length * letter.x, y: (lines.length + 1) * letter.y }
}

/** Returns a straight line for each link, and arcs for links between the same nodes. */
function curvesOf(links: readonly MapLink[], places: Places): Curve[] {
  const bundles = Map.groupBy(links, ({ from, to }) => [from, to].toSorted().join(' '))
  return [...bundles.values()].flatMap((bundle) =>
    bundle.map((link, index) => {
      const [a, b] = [places.get(link.from) as Point, places.get(link.to) as Point]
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

/** Returns the first side of a node that no link passes, or else the one farthest from its links. */
function freeSide(place: Point, towards: readonly Point[]): Side {
  const closeness = (side: Side): number =>
    Math.max(
      0.3,
      ...towards.map(({ x, y }) => {
        const [dx, dy] = [x - place.x, y - place.y]
        return (dx * sides[side][0] + dy * sides[side][1]) / (Math.hypot(dx, dy) || 1)
      })
    )
  return (Object.keys(sides) as Side[]).reduce((best, side) =>
    closeness(side) < closeness(best) ? side : best
  )
}

/** Returns the boxes of the symbol, the name and the tiles of a node. */
function boxesOf(node: DrawnNode): Box[] {
  const { x, y, name, detail, side } = node
  const text = { x: Math.max(name.length * 8.5, detail.length * letter.x), y: detail === '' ? 16 : 30 }
  const [dx, dy] = sides[side]
  const { width, height } = tileBlock(node)
  return [
    around(node, { x: 2 * radius + 8, y: 2 * radius }),
    around({ x: x + dx * (radius + text.x / 2), y: y + dy * (radius + text.y / 2) }, text),
    around({ x, y: y + (height === 0 ? 0 : tile.top + height / 2) }, { x: width, y: height })
  ]
}

function around({ x, y }: Point, size: Point): Box {
  return { left: x - size.x / 2, right: x + size.x / 2, top: y - size.y / 2, bottom: y + size.y / 2 }
}

/** Returns the cells of a grid that a box covers. A grid keeps the search for free room linear. */
function cellsOf({ left, top, right, bottom }: Box): number[] {
  const cells: number[] = []
  for (let x = Math.round(left / cellSize); x < Math.round(right / cellSize); x++)
    for (let y = Math.round(top / cellSize); y < Math.round(bottom / cellSize); y++)
      cells.push(x * 65_536 + y)
  return cells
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
