/** Numbers of a link: as text with a unit (`20ms`), and as whole numbers in records. */

/** The settings with a number that all releases have, and the links of a lab. */
export type LinkParameter = 'delay' | 'jitter' | 'loss' | 'duplicate' | 'reorder' | 'rate' | 'queue' | 'seed'
export type LinkField =
  | 'delayUs'
  | 'jitterUs'
  | 'lossPpm'
  | 'duplicatePpm'
  | 'reorderPpm'
  | 'rateBps'
  | 'queueFrames'
  | 'seed'

export interface Unit<Field extends string = LinkField> {
  readonly field: Field
  /** Largest value; the smallest is 0, which means off, or {@link least}. */
  readonly max: number
  readonly least: number
  readonly scales: Readonly<Record<string, number>>
  readonly example: string
  readonly brief: string
}

const time = { max: 10_000_000, least: 0, scales: { us: 1, ms: 1_000, s: 1_000_000 } }
const share = { max: 1_000_000, least: 0, scales: { '%': 10_000 } }

/** Records list the numbers in this order. */
export const linkParameters: Readonly<Record<LinkParameter, Unit>> = {
  delay: { ...time, field: 'delayUs', example: '20ms', brief: 'One-way delay, at most 10s' },
  jitter: {
    ...time,
    field: 'jitterUs',
    example: '2ms',
    brief: 'Random variation of the delay, without reordering'
  },
  loss: { ...share, field: 'lossPpm', example: '1%', brief: 'Share of frames that are lost' },
  duplicate: {
    ...share,
    field: 'duplicatePpm',
    example: '0.1%',
    brief: 'Share of frames that are duplicated'
  },
  reorder: {
    ...share,
    field: 'reorderPpm',
    example: '5%',
    brief: 'Share of frames that skip the delay'
  },
  rate: {
    field: 'rateBps',
    max: 100_000_000_000,
    least: 8_000,
    scales: { bit: 1, kbit: 1_000, mbit: 1_000_000, gbit: 1_000_000_000 },
    example: '10mbit',
    brief: 'Bits per second, 8kbit to 100gbit'
  },
  queue: {
    field: 'queueFrames',
    max: 65_536,
    least: 1,
    scales: { '': 1 },
    example: '100',
    brief: 'Queue length in frames (default 100)'
  },
  seed: {
    field: 'seed',
    max: 2 ** 32 - 1,
    least: 1,
    scales: { '': 1 },
    example: '7',
    brief: 'Number that makes the random decisions of the link repeatable'
  }
}

/** Returns the number for the text of a setting; null: the text is invalid. Zero means off. */
export function parseLinkParameter(word: LinkParameter, text: string): number | null {
  return readQuantity(text, linkParameters[word])
}

/** Returns the whole number for a text with a unit; null: the text is invalid or outside the limits. */
export function readQuantity(
  text: string,
  { scales, max, least }: Pick<Unit, 'scales' | 'max' | 'least'>
): number | null {
  if (text === '0') return 0
  const [, number, written = ''] =
    /^(\d{1,12}(?:\.\d{1,6})?)(?: ?([A-Za-z\u00b5\u03bc%/]+))?$/.exec(text) ?? []
  const unit = Object.hasOwn(scales, written) ? written : standardUnit(written)
  if (number === undefined || !Object.hasOwn(scales, unit)) return null
  const value = Math.round(Number(number) * (scales[unit] as number))
  return value === 0 || (value >= least && value <= max) ? value : null
}

/** Returns a unit as `scales` has it. `Mbps` and `mbps` count bits, unlike in tc; `MBps` and `MB/s` stay unknown. */
function standardUnit(unit: string): string {
  return unit
    .replace(/(?:bps|b\/s|[Bb]its?\/s(?:ec)?)$/, 'bit')
    .toLowerCase()
    .replace(/^[\u00b5\u03bc]/, 'u')
    .replace(/sec$/, 's')
}

/** Returns how to write a setting whose text is invalid. */
export function linkParameterHint(word: LinkParameter): string {
  return `write it as ${linkParameters[word].example}, or 0`
}

/** Formats the number of a setting in the largest unit that keeps it short. */
export function formatLinkParameter(word: LinkParameter, value: number): string {
  return formatQuantity(value, linkParameters[word].scales)
}

export function formatQuantity(value: number, units: Unit['scales']): string {
  const scales = Object.entries(units).toSorted(([, a], [, b]) => b - a)
  const [unit, scale] = scales.find(([, factor]) => value >= factor) ?? (scales.at(-1) as [string, number])
  return `${Number((value / scale).toFixed(6))}${unit}`
}
