/** A section of the report. Each is measured in a separate process. */
import type { Plot, Point, Series } from '#plot/plot.ts'
import type { Row } from '../rows.ts'

export interface Result {
  readonly rows: readonly Row[]
  readonly plots: readonly Plot[]
}

export interface Section {
  readonly name: string
  readonly title: string
  /** Subtitle in one line. */
  readonly about: string
  /**
   * Measures the section; or a program that sends its result or prints rows, for code that simulations may
   * not import.
   */
  readonly measure: ((long: boolean) => Result | Promise<Result>) | URL
}

/** Limit of points per curve, beyond which no difference is visible. */
const maxPoints = 200

/** Returns the cumulative distribution of values. */
export function cdf(name: string, values: readonly number[]): Series {
  const sorted = values.toSorted((a, b) => a - b)
  const every = Math.max(1, Math.floor(sorted.length / maxPoints))
  const points = sorted
    .map((value, at): Point => [value, (at + 1) / sorted.length])
    .filter((_, at) => at % every === 0 || at === sorted.length - 1)
  return { name, points }
}

/** Returns the exponent b of the best fit y = a·x^b, by least squares on logarithms; 0 is constant. */
export function exponent(points: readonly Point[]): number {
  const logs = points.map(([x, y]): Point => [Math.log(x), Math.log(y)])
  const mean = (of: 0 | 1): number => logs.reduce((sum, one) => sum + one[of], 0) / logs.length
  const mx = mean(0)
  const my = mean(1)
  const above = logs.reduce((sum, [x, y]) => sum + (x - mx) * (y - my), 0)
  return above / logs.reduce((sum, [x]) => sum + (x - mx) ** 2, 0)
}
