/**
 * The form in which records and requests contain the trace of a link: a text of whole numbers, each with five bits a
 * character. A trace of Mahimahi takes at most about two characters for each millisecond in which packets leave.
 */
import { MalformedDataError } from '../../base/cbor.ts'

export interface LinkTrace {
  /** Name of its file, without the folder. */
  readonly name: string
  readonly data: string
}

/** Conditions over time, which repeat after `periodMs`. Each list has a value for each of the ascending `timesMs`. */
export interface Timeline {
  readonly periodMs: number
  readonly timesMs: readonly number[]
  /** Number of full packets that can leave at a time. The last time is the period. No other list is present. */
  readonly packets?: readonly number[]
  /** These apply from a time until the next. The first time is 0. */
  readonly ratesBps?: readonly number[]
  readonly delaysUs?: readonly number[]
  readonly lossesPpm?: readonly number[]
}

/** Limit of an encoded trace, characters. A record has room for two. */
export const maxTraceBytes: number = 768 * 1024
export const maxTraceMs: number = 24 * 3600 * 1_000
export const traceNamePattern: RegExp = /^[\w+-][\w.+-]{0,63}$/

/** The lists of a trace with rows, in the order of their bits in its first number, with their largest values. */
const columns = [
  ['ratesBps', 100_000_000_000],
  ['delaysUs', 10_000_000],
  ['lossesPpm', 1_000_000]
] as const
/** More than 100 Gbit/s. */
const maxPacketsPerMs = 10_000

const digits = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
const digitValues = Int8Array.from({ length: 128 }, (_, code) => digits.indexOf(String.fromCharCode(code)))
/** A digit of at least this value is followed by another. */
const radix = 32

export function encodeTrace(timeline: Timeline): string {
  const { timesMs, periodMs, packets } = timeline
  const lists = columns.map(([name]) => timeline[name])
  const head = lists.reduce((bits, list, bit) => (list === undefined ? bits : bits + 2 ** bit), 0)
  const rows = timesMs.flatMap((timeMs, row) => {
    if (packets === undefined)
      return [(timesMs[row + 1] ?? periodMs) - timeMs, ...lists.flatMap((list) => list?.[row] ?? [])]
    const gapMs = timeMs - (timesMs[row - 1] ?? 0)
    const count = packets[row] as number
    return count === 1 ? [2 * gapMs] : [2 * gapMs + 1, count]
  })
  return encodeNumber(head) + rows.map(encodeNumber).join('')
}

/** Reverses {@link encodeTrace}. Throws {@link MalformedDataError}, also for a trace in which no frame could pass. */
export function decodeTrace(data: string): Timeline {
  if (data.length > maxTraceBytes) throw new MalformedDataError('the trace is too long')
  const reader = new NumberReader(data)
  const head = reader.next(0, 2 ** columns.length - 1)
  const timeline = head === 0 ? readPackets(reader) : readRows(reader, head)
  if (timeline.periodMs === 0 || timeline.periodMs > maxTraceMs)
    throw new MalformedDataError('the duration of the trace is 0 or over 24 hours')
  if (timeline.ratesBps?.every((rate) => rate === 0) === true)
    throw new MalformedDataError('all rates of the trace are 0')
  return timeline
}

function readPackets(reader: NumberReader): Timeline {
  const timesMs: number[] = []
  const packets: number[] = []
  let periodMs = 0
  while (reader.hasMore) {
    const number = reader.next(timesMs.length === 0 ? 0 : 2, 2 * maxTraceMs + 1)
    timesMs.push((periodMs += Math.floor(number / 2)))
    packets.push(number % 2 === 0 ? 1 : reader.next(2, maxPacketsPerMs))
  }
  return { periodMs, timesMs, packets }
}

function readRows(reader: NumberReader, head: number): Timeline {
  const lists = columns.flatMap(([name, max], bit) =>
    (head & (1 << bit)) === 0 ? [] : [{ name, max, values: [] as number[] }]
  )
  const timesMs: number[] = []
  let periodMs = 0
  while (reader.hasMore) {
    timesMs.push(periodMs)
    periodMs += reader.next(1, maxTraceMs)
    for (const { max, values } of lists) values.push(reader.next(0, max))
  }
  return { periodMs, timesMs, ...Object.fromEntries(lists.map(({ name, values }) => [name, values])) }
}

function encodeNumber(value: number): string {
  if (value < radix) return digits.charAt(value)
  return digits.charAt(radix + (value % radix)) + encodeNumber(Math.floor(value / radix))
}

class NumberReader {
  readonly #data: string
  #at = 0

  constructor(data: string) {
    this.#data = data
  }

  get hasMore(): boolean {
    return this.#at < this.#data.length
  }

  next(min: number, max: number): number {
    let value = 0
    for (let factor = 1; factor <= Math.max(max, 1); factor *= radix) {
      const digit = digitValues[this.#data.charCodeAt(this.#at++)] ?? -1
      if (digit < 0) break
      value += (digit % radix) * factor
      if (digit >= radix) continue
      if (value >= min && value <= max) return value
      break
    }
    throw new MalformedDataError('a number of the trace is missing or beyond its limit')
  }
}

/** Returns whether {@link decodeTrace} accepts a text. */
export function isTraceData(data: string): boolean {
  try {
    decodeTrace(data)
    return true
  } catch {
    return false
  }
}
