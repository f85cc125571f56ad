/** Draws the deviation of a delay. The distributions have the shapes of the tables of netem. */
import type { LinkImpairment } from './settings.ts'

/** The tables of netem end at four times the jitter. */
const maxDeviation = 4

/** Returns a deviation in units of the jitter. Its mean is 0, or -0.03 for `pareto`, whose tail is cut. */
export function deviationOf(distribution: LinkImpairment['distribution'], random: () => number): number {
  if (distribution === 'uniform') return 2 * random() - 1
  const uniform = 1 - random()
  // Pareto with the shape 3, or the transform of Box and Muller.
  const value =
    distribution === 'pareto'
      ? ((1 / Math.cbrt(uniform) - 1.5) * 4) / 3
      : Math.sqrt(-2 * Math.log(uniform)) * Math.cos(2 * Math.PI * random())
  return Math.max(-maxDeviation, Math.min(value, maxDeviation))
}
