/**
 * Settings of a vNIC's link: as text in topology files (`delay: 20ms`), and as whole numbers with units in records.
 * They apply to frames in both directions.
 */

/** Missing settings are off. */
export interface LinkSettings {
  readonly delayUs?: number
  /** Maximum deviation from the delay; frames keep their order. */
  readonly jitterUs?: number
  /** Share of all frames, in millionths. */
  readonly lossPpm?: number
  readonly duplicatePpm?: number
  /** Share of frames that overtake delayed ones. */
  readonly reorderPpm?: number
  readonly rateBps?: number
  /** Maximum number of frames that wait for the rate limit; further frames are dropped. */
  readonly queueFrames?: number
  /** Makes the random decisions of the link repeatable. */
  readonly seed?: number
  /** All frames are dropped. */
  readonly down?: true
  /** Only with `down`: the machine's interface also loses its carrier. */
  readonly carrier?: false
}

/** Settings with a value. */
export type LinkParameter = 'delay' | 'jitter' | 'loss' | 'duplicate' | 'reorder' | 'rate' | 'queue' | 'seed'
export type LinkField = Exclude<keyof LinkSettings, 'down' | 'carrier'>

interface Unit {
  readonly field: LinkField
  /** Largest value; the smallest is 0, which means off, or {@link least}. */
  readonly max: number
  readonly least: number
  readonly scales: Readonly<Record<string, number>>
  readonly example: string
  readonly brief: string
}

const time = { max: 10_000_000, least: 0, scales: { us: 1, ms: 1_000, s: 1_000_000 } }
const share = { max: 1_000_000, least: 0, scales: { '%': 10_000 } }

/** All settings with a value, in the order in which they are displayed. */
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
    max: 4_096,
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
    brief: 'Number that makes loss, jitter, duplicates and reordering repeatable'
  }
}

/** Returns the number for the text of a setting; null: the text is invalid. Zero means off. */
export function parseLinkParameter(word: LinkParameter, text: string): number | null {
  if (text === '0') return 0
  const { scales, max, least } = linkParameters[word]
  const [, number, written] = /^(\d{1,12}(?:\.\d{1,6})?)(?: ?([A-Za-zµμ%/]+))?$/.exec(text) ?? []
  const unit = standardUnit(written ?? '')
  if (number === undefined || !Object.hasOwn(scales, unit)) return null
  const value = Math.round(Number(number) * (scales[unit] as number))
  return value === 0 || (value >= least && value <= max) ? value : null
}

/** Returns a unit as `scales` has it. `Mbps` and `mbps` count bits, unlike in tc; `MBps` and `MB/s` stay unknown. */
function standardUnit(unit: string): string {
  return unit
    .replace(/(?:bps|b\/s|[Bb]its?\/s(?:ec)?)$/, 'bit')
    .toLowerCase()
    .replace(/^[µμ]/, 'u')
    .replace(/sec$/, 's')
}

/** Returns how to write a setting whose text is invalid. */
export function linkParameterHint(word: LinkParameter): string {
  return `write it as ${linkParameters[word].example}, or 0`
}

/** Formats the number of a setting in the largest unit that keeps it short. */
export function formatLinkParameter(word: LinkParameter, value: number): string {
  const scales = Object.entries(linkParameters[word].scales).toSorted(([, a], [, b]) => b - a)
  const [unit, scale] = scales.find(([, factor]) => value >= factor) ?? (scales.at(-1) as [string, number])
  return `${Number((value / scale).toFixed(6))}${unit}`
}

/** Formats all settings of a link for people; empty: none are set. */
export function formatLinkSettings(link: LinkSettings): Readonly<Record<string, string>> {
  const words = Object.entries(linkParameters).flatMap(([word, { field }]) => {
    const value = link[field]
    return value === undefined ? [] : [[word, formatLinkParameter(word as LinkParameter, value)] as const]
  })
  const cut = Object.entries(cutOf(link)).map(([word, value]) => [word, String(value)] as const)
  return Object.fromEntries([...words, ...cut])
}

/** Joins formatted settings to one text; empty: none are set. */
export function joinLinkSettings(settings: Readonly<Record<string, string>>): string {
  return Object.entries(settings)
    .map(([word, value]) => `${word} ${value}`)
    .join(', ')
}

/** Merges changes into the settings of a link: zero removes a setting, missing ones stay. */
export function mergeLinkSettings(
  link: LinkSettings,
  change: Partial<Record<LinkField, number>>
): LinkSettings {
  const fields = Object.values(linkParameters).flatMap(({ field }) => {
    const value = change[field] ?? link[field] ?? 0
    return value === 0 ? [] : [[field, value] as const]
  })
  return { ...Object.fromEntries(fields), ...cutOf(link) }
}

/** Returns the settings that cut a link. A link without a carrier is also down. */
export function cutOf({
  down,
  carrier
}: {
  readonly down?: boolean | undefined
  readonly carrier?: boolean | undefined
}): Pick<LinkSettings, 'down' | 'carrier'> {
  if (carrier === false) return { down: true, carrier }
  return down === true ? { down } : {}
}

/** Returns the settings of a link; null: it has none. */
export function linkSettingsOrNull(link: LinkSettings): LinkSettings | null {
  return Object.keys(link).length === 0 ? null : link
}
