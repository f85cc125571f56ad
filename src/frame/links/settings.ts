/** The settings of one direction of a link, in the units of the forwarder. */

export interface LinkImpairment {
  readonly delayMs: number
  /** The largest deviation from the delay if `distribution` is `uniform`, otherwise its scale. Frames keep their order. */
  readonly jitterMs: number
  readonly distribution: 'uniform' | 'normal' | 'pareto'
  /** A share of the frames outside bursts, 0 to 1. */
  readonly loss: number
  readonly bursts: Bursts | null
  /** Share of frames in which one bit is inverted. */
  readonly corrupt: number
  readonly duplicate: number
  /** Share of frames that skip the delay and overtake earlier frames. */
  readonly reorder: number
  /** Bits of Ethernet frames per second; Infinity: unlimited. */
  readonly rateBps: number
  /** Replaces those of rate, delay and loss that it has. */
  readonly trace: Trace | null
  /** Limit of the queue, in one of three units; all 0: the default of the discipline. */
  readonly queueFrames: number
  readonly queueBytes: number
  readonly queueMs: number
  readonly discipline: 'droptail' | 'codel' | 'fq_codel' | 'pie' | 'red'
  /** Whether the discipline marks frames that allow it, instead of dropping them. */
  readonly ecn: boolean
  /** 0: the default of the discipline. */
  readonly targetMs: number
  readonly intervalMs: number
  /** Seed of the random decisions; null: they are not repeatable. */
  readonly seed: number | null
  /** Drops every frame. */
  readonly down: boolean
}

/** The model of Gilbert and Elliott: the chances for each frame that a burst starts or ends, and the loss in a burst. */
export interface Bursts {
  readonly start: number
  readonly end: number
  readonly loss: number
}

/** Conditions over time, which repeat after `periodMs`. Each list has a value for each of the ascending `timesMs`. */
export interface Trace {
  /** Equal for equal traces. */
  readonly key: string
  readonly periodMs: number
  readonly timesMs: readonly number[]
  /** Number of full packets that can leave at a time. */
  readonly packets?: readonly number[]
  /** These apply from a time until the next. The first time is 0. */
  readonly ratesBps?: readonly number[]
  readonly delaysUs?: readonly number[]
  readonly lossesPpm?: readonly number[]
}

/** A link without any impairment. */
export const noImpairment: LinkImpairment = {
  delayMs: 0,
  jitterMs: 0,
  distribution: 'uniform',
  loss: 0,
  bursts: null,
  corrupt: 0,
  duplicate: 0,
  reorder: 0,
  rateBps: Infinity,
  trace: null,
  queueFrames: 0,
  queueBytes: 0,
  queueMs: 0,
  discipline: 'droptail',
  ecn: false,
  targetMs: 0,
  intervalMs: 0,
  seed: null,
  down: false
}

/** The settings that can change a frame. The others only refine one of these. */
const effects = [
  'delayMs',
  'jitterMs',
  'loss',
  'bursts',
  'corrupt',
  'duplicate',
  'reorder',
  'rateBps',
  'trace',
  'down'
] as const

export function isTransparent(settings: LinkImpairment): boolean {
  return effects.every((setting) => settings[setting] === noImpairment[setting])
}
