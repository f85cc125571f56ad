/** The content of a plot. */

export type Point = readonly [x: number, y: number]

export interface Axis {
  readonly label: string
  readonly log?: boolean
  /** The names of the groups of bars at 0, 1, 2 and so on. */
  readonly names?: readonly string[]
}

export interface Series {
  readonly name: string
  readonly points: readonly Point[]
  /** Distance from each point to both ends of its error bar; absent: no error bars. */
  readonly spreads?: readonly number[]
  /** Whether each point is crossed out, because a host fell behind. */
  readonly behind?: readonly boolean[]
}

export const behindLabel = 'a host fell behind'

/**
 * A plot with lines through points, bars, or a cumulative distribution (`cdf`). The points of a distribution are (value,
 * share of all values up to this value).
 */
export interface Plot {
  readonly kind: 'lines' | 'bars' | 'cdf'
  readonly title: string
  readonly x: Axis
  readonly y: Axis
  readonly series: readonly Series[]
  /** Lines at a value of x or y, such as a goal to reach. */
  readonly goals?: readonly { readonly axis: 'x' | 'y'; readonly at: number; readonly label: string }[]
}

/** Formats a number with grouped digits and few decimals. */
export function formatNumber(value: number): string {
  if (!Number.isFinite(value)) return '-'
  const digits = Math.abs(value) >= 100 || Number.isInteger(value) ? 0 : Math.abs(value) >= 10 ? 1 : 3
  const [whole, part] = Number(value.toFixed(digits)).toString().split('.') as [string, string?]
  const groups = whole.replaceAll(/\B(?=(\d{3})+$)/g, ',')
  return part === undefined ? groups : `${groups}.${part}`
}
