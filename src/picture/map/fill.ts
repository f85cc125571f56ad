/** Stretches a map to the shape of its canvas, and makes it as compact as its labels allow. Pure and repeatable. */
import { snap, span } from './arrange.ts'
import { crowdedShare, isDense } from './drawing.ts'
import type { Graph, Places, Point } from './graph.ts'

/** Largest zoom of a whole map. */
export const maxFitScale = 1.25
const minScale = 0.1
/** Room for the symbols and names of the outermost nodes. */
const border = { x: 110, y: 100 }
/** Limits of the stretch: along one axis, and of one axis against the other. */
const maxStretch = 1.7
const maxDistortion = 2.4
/** With more links, the search would block the page for seconds. */
const maxLinks = 120
const minNodeDistance = 84
const maxCrowdedShare = 0.025
/** A map is turned on its side only on a canvas below this aspect ratio, and only for this gain of zoom. */
const turning = { aspect: 1.5, gain: 1.1 }

/** Returns the places with which the map has the largest zoom on a canvas of this size, px. */
export function fillCanvas(graph: Graph, places: Places, canvas: Point): Places {
  if (places.size < 2 || isDense(graph) || graph.links.length > maxLinks) return places
  // Tiles need the distances that they were arranged with.
  if (graph.nodes.some(({ tiles }) => tiles.length > 0)) return places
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

function stretched(places: Places, canvas: Point, scale: number): Places {
  const wanted = (axis: keyof Point): number => {
    const factor = Math.max(1, canvas[axis] / scale - border[axis]) / span([...places.values()], axis)
    return Math.min(factor, (maxStretch * maxFitScale) / scale)
  }
  const limit = Math.min(wanted('x'), wanted('y')) * maxDistortion
  const [byX, byY] = [Math.min(wanted('x'), limit), Math.min(wanted('y'), limit)]
  return new Map([...places].map(([id, { x, y }]) => [id, snap({ x: x * byX, y: y * byY })]))
}

function areApart(places: Places): boolean {
  return [...places.values()].every((one, index, all) =>
    all.slice(0, index).every(({ x, y }) => Math.hypot(one.x - x, one.y - y) >= minNodeDistance)
  )
}
