/**
 * Network coordinates: each host has a position in a space in which distances are round trips, so the round trip between
 * two hosts is known although they never exchanged a packet. The method is Vivaldi with heights (Dabek et al., 2004).
 */

export interface Coordinate {
  /** Position in the network's core, ms in each dimension. */
  readonly position: readonly number[]
  /** Round trip from the host to the network's core, ms: the same on every path. */
  readonly heightMs: number
  /** Expected relative error of distances to this host, from 0 to {@link maxError}. */
  readonly error: number
  /** Number of measurements, up to {@link placedAfter}. */
  readonly measurements: number
}

export const dimensions = 4
export const maxError = 1.5
/** Number of measurements after which the position of a host counts for the placement. */
export const placedAfter = 10
/** Longest round trip that is taken for a distance rather than a delayed answer. */
export const maxRoundTripMs = 5_000

/** Fraction of the remaining difference by which one measurement moves a host. */
const moveFraction = 0.25
/** Weight of the newest measurement in the expected error. */
const errorFraction = 0.25
/** Shortest height, so that hosts at one position still have a direction to move apart. */
const minHeightMs = 0.01

export const origin: Coordinate = {
  position: Array.from({ length: dimensions }, () => 0),
  heightMs: minHeightMs,
  error: maxError,
  measurements: 0
}

/** Returns the estimated round trip between two hosts in ms. */
export function distanceMs(a: Coordinate, b: Coordinate): number {
  return Math.hypot(...differences(a, b)) + a.heightMs + b.heightMs
}

/**
 * Returns a host's coordinate after it measured the round trip to another host. `random` returns numbers from 0 to 1; it
 * gives the direction in which two hosts at one position part.
 */
export function moveTowards(
  own: Coordinate,
  other: Coordinate,
  roundTripMs: number,
  random: () => number
): Coordinate {
  const measuredMs = Math.min(Math.max(roundTripMs, minHeightMs), maxRoundTripMs)
  const estimatedMs = distanceMs(own, other)
  // A host that knows its position well moves little for one that does not.
  const weight = own.error / Math.max(own.error + other.error, Number.EPSILON)
  const sampleError = Math.abs(estimatedMs - measuredMs) / measuredMs
  const errorWeight = errorFraction * weight
  const forceMs = moveFraction * weight * (measuredMs - estimatedMs)
  const away = differences(own, other)
  const lengthMs = Math.hypot(...away)
  const direction =
    lengthMs > Number.EPSILON ? away.map((value) => value / lengthMs) : randomDirection(random)
  const heightShare = lengthMs > Number.EPSILON ? (own.heightMs + other.heightMs) / lengthMs : 0
  return {
    position: own.position.map((value, i) => value + forceMs * (direction[i] as number)),
    heightMs: Math.max(minHeightMs, own.heightMs + forceMs * Math.min(heightShare, 1)),
    error: Math.min(maxError, sampleError * errorWeight + own.error * (1 - errorWeight)),
    measurements: Math.min(own.measurements + 1, placedAfter)
  }
}

/** Hosts that reach each other faster than this count as one site, within which the choice of a host costs no delay. */
export const sameSiteMs = 5

function differences(a: Coordinate, b: Coordinate): number[] {
  return a.position.map((value, i) => value - (b.position[i] ?? 0))
}

function randomDirection(random: () => number): number[] {
  const direction = Array.from({ length: dimensions }, () => random() - 0.5)
  const length = Math.hypot(...direction)
  return length > Number.EPSILON ? direction.map((value) => value / length) : [1, 0, 0, 0]
}
