/** The conditions of one direction of a link, and the words for them in files and commands. */
import { formatQuantity, linkParameters, readQuantity, type Unit } from './parameters.ts'
import type { LinkTrace } from './trace.ts'

export const distributions = ['uniform', 'normal', 'pareto'] as const
export const disciplines = ['droptail', 'codel', 'fq_codel', 'pie', 'red'] as const

/** The conditions that are numbers. Shares are in millionths. */
export interface ConditionNumbers {
  readonly delayUs?: number
  /** Deviation from the delay; frames keep their order. */
  readonly jitterUs?: number
  readonly lossPpm?: number
  /** Share of frames in which one bit is inverted. */
  readonly corruptPpm?: number
  readonly duplicatePpm?: number
  /** Share of frames that overtake delayed ones. */
  readonly reorderPpm?: number
  readonly rateBps?: number
  /** Limit of the frames that wait for the rate, in one of three units. */
  readonly queueFrames?: number
  readonly queueBytes?: number
  readonly queueUs?: number
  /** Parameters of the discipline. */
  readonly targetUs?: number
  readonly intervalUs?: number
}

/** The model of Gilbert and Elliott: the chances for each frame that a burst starts or ends, and the loss in a burst. */
export interface Bursts {
  readonly startPpm: number
  readonly endPpm: number
  readonly lossPpm: number
}

/** Missing conditions are off. */
export interface LinkConditions extends ConditionNumbers {
  readonly distribution?: Exclude<(typeof distributions)[number], 'uniform'>
  readonly bursts?: Bursts
  readonly trace?: LinkTrace
  readonly discipline?: Exclude<(typeof disciplines)[number], 'droptail'>
  readonly ecn?: true
}

/** Missing conditions stay. Zero, null, false, `uniform` and `droptail` remove one. */
export interface ConditionChange extends ConditionNumbers {
  readonly distribution?: (typeof distributions)[number]
  readonly bursts?: Bursts | null
  readonly trace?: LinkTrace | null
  readonly discipline?: (typeof disciplines)[number]
  readonly ecn?: boolean
}

type Quantity = Pick<Unit, 'scales' | 'least' | 'max'>

const { delay, jitter, loss, duplicate, reorder, rate, queue } = linkParameters
/** Limit of a queue that is given in bytes. */
const maxQueueBytes: number = 64 * 1_000_000

/** The unit and the limits of each number. */
export const conditionNumbers: Readonly<Record<keyof ConditionNumbers, Quantity>> = {
  delayUs: delay,
  jitterUs: jitter,
  lossPpm: loss,
  corruptPpm: loss,
  duplicatePpm: duplicate,
  reorderPpm: reorder,
  rateBps: rate,
  queueFrames: queue,
  queueBytes: {
    least: 1,
    max: maxQueueBytes,
    scales: { B: 1, kB: 1_000, KiB: 2 ** 10, MB: 1_000_000, MiB: 2 ** 20 }
  },
  queueUs: delay,
  targetUs: delay,
  intervalUs: { ...delay, least: 1_000 }
}

export interface ConditionWord {
  /** The word sets one of them. */
  readonly fields: readonly (keyof ConditionChange)[]
  readonly example: string
  readonly brief: string
  /** All valid texts, with the default first; absent: there are too many. */
  readonly choices?: readonly string[]
  /** How to write a valid text. */
  readonly hint: string
  /** Returns null for an invalid text. Without `readTrace`, which reads a file, any path is valid and removes the trace. */
  readonly read: (text: string, readTrace?: (path: string) => LinkTrace) => ConditionChange | null
  readonly format: (conditions: ConditionChange) => string | undefined
}

export type ConditionName =
  | 'delay'
  | 'jitter'
  | 'distribution'
  | 'loss'
  | 'bursts'
  | 'corrupt'
  | 'duplicate'
  | 'reorder'
  | 'rate'
  | 'trace'
  | 'queue'
  | 'discipline'
  | 'ecn'
  | 'target'
  | 'interval'

/** All words, in the order in which they are displayed. */
export const conditionWords: Readonly<Record<ConditionName, ConditionWord>> = {
  delay: numberWord(['delayUs'], delay),
  jitter: numberWord(['jitterUs'], jitter),
  distribution: choiceWord('distribution', distributions, 'Distribution of the jitter'),
  loss: numberWord(['lossPpm'], loss),
  bursts: {
    fields: ['bursts'],
    example: "'1% 25%'",
    brief: 'Loss in bursts: the chances that one starts and ends, and the loss in it (default 100%)',
    hint: 'write the chances that a burst starts and ends, such as 1% 25%, or 0',
    read: readBursts,
    format: ({ bursts }) => (bursts === null ? '0' : bursts && formatBursts(bursts))
  },
  corrupt: numberWord(['corruptPpm'], { example: '0.1%', brief: 'Share of frames with an inverted bit' }),
  duplicate: numberWord(['duplicatePpm'], duplicate),
  reorder: numberWord(['reorderPpm'], reorder),
  rate: numberWord(['rateBps'], rate),
  trace: {
    fields: ['trace'],
    example: 'FILE',
    brief: 'Trace of Mahimahi, or CSV of time, rate, delay and loss',
    hint: 'write the path of a file, or 0',
    read: (path, readTrace) =>
      path === '' ? null : { trace: path === '0' ? null : (readTrace?.(path) ?? null) },
    format: ({ trace }) => (trace === null ? '0' : trace?.name)
  },
  queue: {
    ...numberWord(['queueFrames', 'queueBytes', 'queueUs'], {
      example: '100',
      brief: 'Limit of the queue in frames, bytes (64kB) or time (50ms)'
    }),
    hint: 'write it as 100 (at most 65536), 64kB or 50ms, or 0'
  },
  discipline: choiceWord('discipline', disciplines, 'Discipline of the queue'),
  ecn: {
    fields: ['ecn'],
    example: 'true',
    choices: ['false', 'true'],
    brief: 'Mark frames with ECN instead of dropping them early',
    hint: 'write true or false',
    read: (text) => (/^(?:true|false|0)$/i.test(text) ? { ecn: /^t/i.test(text) } : null),
    format: ({ ecn }) => ecn?.toString()
  },
  target: numberWord(['targetUs'], { example: '5ms', brief: 'Delay at which the discipline aims' }),
  interval: numberWord(['intervalUs'], {
    example: '100ms',
    brief: 'Interval of CoDel, or of the updates of PIE; at least 1ms'
  })
}

/** The unit of the text selects the field. */
function numberWord(
  fields: readonly (keyof ConditionNumbers)[],
  { example, brief }: Pick<Unit, 'example' | 'brief'>
): ConditionWord {
  return {
    fields,
    example,
    brief,
    hint: `write it as ${example}, or 0`,
    read: (text) => {
      for (const field of fields) {
        const value = readQuantity(text, conditionNumbers[field])
        if (value !== null) return { [field]: value }
      }
      return null
    },
    format: (conditions) => {
      const field = fields.find((one) => conditions[one] !== undefined)
      if (field === undefined) return undefined
      const value = conditions[field] as number
      const { scales } = conditionNumbers[field]
      // Bytes have decimal and binary units. Only one that divides them is exact.
      const exact = Object.entries(scales).filter(([, size]) => field !== 'queueBytes' || value % size === 0)
      return formatQuantity(value, Object.fromEntries(exact))
    }
  }
}

/** The first choice is the default. */
function choiceWord(
  field: 'distribution' | 'discipline',
  choices: readonly [string, ...string[]],
  brief: string
): ConditionWord {
  const plain = (text: string): string => text.toLowerCase().replace(/[-_]/, '')
  return {
    fields: [field],
    example: 'NAME',
    choices,
    brief: `${brief}: ${choices[0]} (default), ${choices.slice(1).join(', ')}`,
    hint: `write one of ${choices.join(', ')}`,
    read: (text) => {
      const choice = text === '0' ? choices[0] : choices.find((one) => plain(one) === plain(text))
      return choice === undefined ? null : { [field]: choice }
    },
    format: (conditions) => conditions[field]
  }
}

function readBursts(text: string): ConditionChange | null {
  if (text === '0') return { bursts: null }
  const shares = text.split(/(?<=%),? +/).map((share) => readQuantity(share, loss))
  const [startPpm, endPpm, lossPpm = loss.max] = shares
  if (!startPpm || !endPpm || !lossPpm || shares.length > 3) return null
  return { bursts: { startPpm, endPpm, lossPpm } }
}

function formatBursts({ startPpm, endPpm, lossPpm }: Bursts): string {
  const shares = [startPpm, endPpm, ...(lossPpm === loss.max ? [] : [lossPpm])]
  return shares.map((share) => formatQuantity(share, loss.scales)).join(' ')
}

/** Returns whether conditions contain a random decision. */
export function isRandom(conditions: ConditionChange): boolean {
  const { jitterUs, lossPpm, corruptPpm, duplicatePpm, reorderPpm, bursts, trace, discipline } = conditions
  const isSet = [jitterUs, lossPpm, corruptPpm, duplicatePpm, reorderPpm, bursts, trace].some(Boolean)
  return isSet || discipline === 'pie' || discipline === 'red'
}
