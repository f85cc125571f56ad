/** Describes how the single measurements of a value are distributed. */
import { behindLabel, type Plot, type Point } from '#plot/plot.ts'
import type { Value } from './measured.ts'

export const percentileNames = ['p50', 'p95', 'p99'] as const
export type Percentiles = Partial<Readonly<Record<(typeof percentileNames)[number], number>>>

const maxPoints = 500

/** Returns percentiles by nearest rank; none if each value is a single measurement. */
export function percentilesOf(values: readonly Value[]): Percentiles {
  if (values.every(({ samples }) => samples === undefined)) return {}
  const sorted = sortedSamples(values)
  const at = (percent: number): number => sorted[Math.ceil((percent * sorted.length) / 100) - 1] as number
  return { p50: at(50), p95: at(95), p99: at(99) }
}

/** Returns a CDF for each quantity with samples. Values of the same `step` share a line. */
export function cdfPlots(values: readonly Value[]): Plot[] {
  return [...Map.groupBy(values, ({ quantity }) => quantity)]
    .filter(([, all]) => all.some(({ samples }) => samples !== undefined))
    .map(([quantity, all]) => ({
      kind: 'cdf',
      title: `${quantity.replace(/,.*/, '')} CDF`,
      x: { label: quantity, log: (sortedSamples(all)[0] as number) > 0 },
      y: { label: 'share of the measurements' },
      series: Array.from(
        Map.groupBy(all, ({ step }) => step),
        ([name, own]) => ({
          name: own.some(({ faithful }) => faithful === false) ? `${name} (${behindLabel})` : name,
          points: cdfPoints(sortedSamples(own))
        })
      )
    }))
}

function cdfPoints(sorted: Float64Array): Point[] {
  const length = Math.min(maxPoints, sorted.length)
  return Array.from({ length }, (_, index) => {
    const rank = Math.ceil(((index + 1) * sorted.length) / length)
    return [sorted[rank - 1] as number, rank / sorted.length]
  })
}

function sortedSamples(values: readonly Value[]): Float64Array {
  return Float64Array.from(values.flatMap(({ samples, value }) => samples ?? value)).toSorted()
}
