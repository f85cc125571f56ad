/** Makes the links of a map level, upright or diagonal where they can be, as in a drawn diagram. Pure. */
import type { Point } from './graph.ts'

const directions = 8
/** Extent of a diagonal link along each axis, in hops. */
const diagonal = 0.75
/** Length of a link to a switch, which has fewer labels. */
const switchLength = 0.8

/** Returns the new places. Links of a node that would get the same direction keep theirs. */
export function straighten(
  points: readonly Point[],
  neighbours: readonly (readonly number[])[],
  isSwitch: readonly boolean[]
): Point[] {
  const vector = (from: number, to: number): Point => {
    const a = points[from] as Point
    const b = points[to] as Point
    return { x: b.x - a.x, y: b.y - a.y }
  }
  const directionOf = ({ x, y }: Point): number =>
    Math.round((Math.atan2(y, x) / (2 * Math.PI) + 1) * directions) % directions
  const isClear = neighbours.map(
    (others, one) => new Set(others.map((other) => directionOf(vector(one, other)))).size === others.length
  )
  const wanted = neighbours.map((others, one) =>
    others.map((other): Point => {
      const now = vector(one, other)
      if (!isClear[one] || !isClear[other]) return now
      const direction = directionOf(now)
      const length =
        (direction % 2 === 1 ? diagonal : 1) * (isSwitch[one] || isSwitch[other] ? switchLength : 1)
      const angle = (direction * 2 * Math.PI) / directions
      return { x: Math.round(Math.cos(angle)) * length, y: Math.round(Math.sin(angle)) * length }
    })
  )
  const places = [...points]
  // Least squares: each node moves to the mean of the places that its links ask for.
  for (let round = 0; round < 150; round++)
    for (const [one, others] of neighbours.entries()) {
      const mean = (axis: keyof Point): number =>
        others.reduce(
          (sum, other, link) => sum + (places[other] as Point)[axis] - (wanted[one]?.[link]?.[axis] ?? 0),
          0
        ) / others.length
      if (others.length > 0) places[one] = { x: mean('x'), y: mean('y') }
    }
  return places
}
