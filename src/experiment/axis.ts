/** Turns the values of a variable, such as `500ms` and `1s`, into numbers of one unit. */
import { linkParameters } from '#core/spec/link.ts'

export interface Axis {
  /** The unit of the first value; empty: it has none. */
  readonly unit: string
  readonly numbers: ReadonlyMap<string, number>
}

/** Units that can be converted into each other, with their sizes. Sizes of data are binary, as in iperf3 and dd. */
const families: readonly ReadonlyMap<string, number>[] = [
  { ...linkParameters.delay.scales, m: 60e6, min: 60e6, h: 3_600e6 },
  linkParameters.rate.scales,
  { '': 1, K: 2 ** 10, M: 2 ** 20, G: 2 ** 30 },
  { B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 }
].map((sizes) => new Map(Object.entries(sizes)))

/** Returns null if a value is no number, or if the units cannot be converted. A plain 0 fits every unit. */
export function axisOf(values: readonly string[]): Axis | null {
  const parsed = values.flatMap((text) => {
    const [, digits, unit = ''] = /^(-?\d+(?:\.\d+)?) ?(\D*)$/.exec(text) ?? []
    return digits === undefined ? [] : [{ text, number: Number(digits), unit }]
  })
  if (parsed.length < values.length) return null
  const units = [...new Set(parsed.filter(({ text }) => text !== '0').map(({ unit }) => unit))]
  const [unit = ''] = units
  const sizes = families.find((family) => units.every((one) => family.has(one)))
  if (sizes === undefined && units.length > 1) return null
  const sizeOf = (one: string): number => sizes?.get(one) ?? 1
  return {
    unit,
    numbers: new Map(parsed.map((one) => [one.text, (one.number * sizeOf(one.unit)) / sizeOf(unit)]))
  }
}
