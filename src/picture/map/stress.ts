/**
 * Places nodes so that their distances follow those in the network: stress majorization from a classical scaling. Pure
 * and repeatable.
 */
import { type Graph, hopsFrom, neighboursOf, type Point } from './graph.ts'

const minHubLinks = 6

/** Returns the rounds of a step that visits all pairs of nodes, so that a large map does not block the page. */
export function roundsFor(count: number, wanted: number): number {
  return Math.max(2, Math.min(wanted, Math.floor(2e7 / count ** 2)))
}

/** Returns the place of each node, in hops. */
export function stressPlaces(graph: Graph): Point[] {
  const count = graph.nodes.length
  const distances = hopDistances(graph)
  const [xs, ys] = radialStart(graph) ?? scale(distances, count, roundsFor(count, 60))
  for (let round = roundsFor(count, 300); round > 0; round--) majorize(distances, count, xs, ys)
  return Array.from(xs, (x, index) => ({ x, y: ys[index] as number }))
}

/**
 * Returns a first position for a tree with a hub: its branches around the hub, in the order of their names. Null: the
 * graph has another shape.
 */
function radialStart(graph: Graph): [Float64Array, Float64Array] | null {
  const neighbours = neighboursOf(graph).map((others) => others.toSorted((a, b) => a - b))
  const degrees = neighbours.map(({ length }) => length)
  const hub = degrees.indexOf(Math.max(...degrees))
  const hops = hopsFrom([hub], neighbours)
  const isTree = !hops.includes(-1) && degrees.reduce((sum, one) => sum + one, 0) === 2 * (degrees.length - 1)
  if (!isTree || (degrees[hub] ?? 0) < minHubLinks) return null
  const turns = degrees.map(() => 0)
  let leaves = 0
  const visit = (node: number): void => {
    const first = leaves
    for (const next of neighbours[node] ?? [])
      if ((hops[next] as number) > (hops[node] as number)) visit(next)
    if (leaves === first) leaves++
    turns[node] = (first + leaves) / 2
  }
  visit(hub)
  const along = (axis: (angle: number) => number): Float64Array =>
    Float64Array.from(turns, (turn, node) => axis((turn / leaves) * 2 * Math.PI) * (hops[node] as number))
  return [along(Math.sin), along(Math.cos)]
}

/** Returns the hops between all pairs, row by row; separate parts are as far apart as the farthest pair. */
function hopDistances(graph: Graph): Float64Array {
  const neighbours = neighboursOf(graph)
  const distances = new Float64Array(neighbours.length ** 2)
  for (const start of neighbours.keys())
    distances.set(hopsFrom([start], neighbours), start * neighbours.length)
  const farthest = distances.reduce((most, hops) => Math.max(most, hops), 1)
  return distances.map((hops) => (hops === -1 ? farthest : hops))
}

/** Returns a first position: the two main axes of the squared distances, by power iteration. */
function scale(distances: Float64Array, count: number, rounds: number): [Float64Array, Float64Array] {
  const means = new Float64Array(count)
  for (const [at, hops] of distances.entries()) {
    const row = Math.floor(at / count)
    means[row] = (means[row] as number) + hops ** 2 / count
  }
  const mean = means.reduce((sum, one) => sum + one / count, 0)
  const axes: Float64Array[] = []
  const positions = [0, 1].map((axis) => {
    let vector = Float64Array.from({ length: count }, (_, i) => Math.sin(i * 12.9898 + axis * 4.1 + 1))
    let length = 1
    for (let round = 0; round < rounds; round++) {
      for (const other of axes) {
        const dot = vector.reduce((sum, value, i) => sum + value * (other[i] as number), 0)
        vector = vector.map((value, i) => value - dot * (other[i] as number))
      }
      const next = vector.map((_, i) => {
        let sum = 0
        for (let j = 0; j < count; j++) {
          const centred =
            (means[i] as number) + (means[j] as number) - (distances[i * count + j] as number) ** 2 - mean
          sum += centred * (vector[j] as number)
        }
        return sum / 2
      })
      length = Math.hypot(...next) || 1
      vector = next.map((value) => value / length)
    }
    axes.push(vector)
    // Equal positions would never separate.
    return vector.map((value, i) => value * Math.sqrt(length) + Math.sin(i * 7.1 + axis) * 0.05)
  })
  return positions as [Float64Array, Float64Array]
}

/** Moves each node to where its distances to the others fit best; near ones count more. */
function majorize(distances: Float64Array, count: number, xs: Float64Array, ys: Float64Array): void {
  for (let i = 0; i < count; i++) {
    let sumX = 0
    let sumY = 0
    let weights = 0
    for (let j = 0; j < count; j++) {
      if (i === j) continue
      const targetDistance = distances[i * count + j] as number
      const weight = 1 / targetDistance ** 2
      const dx = (xs[i] as number) - (xs[j] as number)
      const dy = (ys[i] as number) - (ys[j] as number)
      const length = Math.hypot(dx, dy) || 1e-3
      sumX += weight * ((xs[j] as number) + (targetDistance * dx) / length)
      sumY += weight * ((ys[j] as number) + (targetDistance * dy) / length)
      weights += weight
    }
    if (weights === 0) continue
    xs[i] = sumX / weights
    ys[i] = sumY / weights
  }
}
