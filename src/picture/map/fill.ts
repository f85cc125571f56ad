/** Stretches a map to the shape of its canvas, and makes it as compact as its labels allow. Pure and repeatable. */
import { snap, span } from './arrange.ts'
import { crowdedShare, isDense } from './drawing.ts'
import { type Graph, type Places, type Point, tileBlock } from './graph.ts'

/** Largest zoom of a whole map. */
export const maxFitScale = 1.25
const minScale = 0.1
/** Room for the symbols and names of the outermost nodes. */
const border = { x: 110, y: 100 }
/** Limits of the stretch: along one axis, and of one axis against the other. */
const maxStretch = 1.7
const maxDistortion = 2.4
const maxWidening = 4
const minNodeDistance = 84
const maxCrowdedShare = 0.025
/** A map is turned on its side only on a canvas below this aspect ratio, and only for this gain of zoom. */
const turning = { aspect: 1.5, gain: 1.1 }

/** Returns the places with which the map has the largest zoom on a canvas of this size, px. */
export function fillCanvas(graph: Graph, places: Places, canvas: Point): Places {
  if (places.size < 2) return places
  // Tiles need the distances that they were arranged with.
  if (isDense(graph) || graph.nodes.some(({ tiles }) => tiles.length > 0))
    return widened(graph, places, canvas)
  const turned = new Map([...places].map(([id, { x, y }]) => [id, { x: y, y: x }]))
  const mayTurn = canvas.x < canvas.y * turning.aspect
  for (let scale = maxFitScale; scale > minScale; scale *= 0.92) {
    const candidates = [stretched(places, canvas, scale)]
    if (mayTurn && scale < 1) candidates.push(stretched(turned, canvas, scale * turning.gain))
    const found = candidates.find((one) => areApart(one) && crowdedShare(graph, one) <= maxCrowdedShare)
    if (found !== undefined) return found
  }
  return places
}

/** Lengthens the axis along which the canvas has room left. No two nodes come closer, and the zoom stays the same. */
function widened({ nodes }: Graph, places: Places, canvas: Point): Places {
  const points = [...places.values()]
  const spans = { x: span(points, 'x'), y: span(points, 'y') }
  const around = { x: border.x, y: border.y + Math.max(...nodes.map((node) => tileBlock(node).height)) }
  const scale = Math.min(canvas.x / (spans.x + around.x), canvas.y / (spans.y + around.y))
  if (scale <= 0) return places
  const factor = (axis: keyof Point): number =>
    Math.max(1, Math.min(maxWidening, (canvas[axis] / scale - around[axis]) / (spans[axis] || 1)))
  return new Map([...places].map(([id, { x, y }]) => [id, snap({ x: x * factor('x'), y: y * factor('y') })]))
}

function stretched(places: Places, canvas: Point, scale: number): Places {
  const wanted = (axis: keyof Point): number => {
    const factor = Math.max(1, canvas[axis] / scale - border[axis]) / span([...places.values()], axis)
    return Math.min(factor, (maxStretch * maxFitScale) / scale)
  }
  const limit = Math.min(wanted('x'), wanted('y')) * maxDistortion
  const byX = Math.min(wanted('x'), limit)
  const byY = Math.min(wanted('y'), limit)
  return new Map([...places].map(([id, { x, y }]) => [id, snap({ x: x * byX, y: y * byY })]))
}

function areApart(places: Places): boolean {
  return [...places.values()].every((one, index, all) =>
    all.slice(0, index).every(({ x, y }) => Math.hypot(one.x - x, one.y - y) >= minNodeDistance)
  )
}
