/** Calculates when the transmission of a frame ends: at a constant rate, or along a trace. */
import type { Trace } from './settings.ts'

export interface Capacity {
  /** Mean over a period of the trace. */
  readonly rateBps: number
  /** Returns the end of a transmission. Each one starts at or after the end of the one before. */
  transmit(startMs: number, bytes: number): number
}

/** Mahimahi counts an IP packet and 4 bytes of its TUN device, where a frame has 14 bytes of Ethernet. */
const opportunityBytes = 1_504
const uncountedBytes = 10

/** Returns null if nothing limits the rate. A trace starts at `originMs`. */
export function capacityOf(rateBps: number, trace: Trace | null, originMs: number): Capacity | null {
  if (trace?.packets !== undefined) return new Opportunities(trace, trace.packets, originMs)
  if (trace?.ratesBps !== undefined) return new Rates(trace, trace.ratesBps, originMs)
  if (rateBps === Infinity) return null
  return { rateBps, transmit: (startMs, bytes) => startMs + (bytes * 8_000) / rateBps }
}

/** Returns the index of the values that apply at a time since the start of a trace. */
export function rowAt({ periodMs, timesMs }: Trace, sinceMs: number): number {
  const offsetMs = sinceMs % periodMs
  const row = firstAtLeast(timesMs, offsetMs)
  return timesMs[row] === offsetMs ? row : Math.max(0, row - 1)
}

/**
 * Delivery opportunities, as in Mahimahi: waiting frames share the bytes of one, a long frame takes several, and unused
 * bytes are lost.
 */
class Opportunities implements Capacity {
  readonly rateBps: number
  readonly #trace: Trace
  readonly #originMs: number
  /** Bytes of a period up to and including each time. */
  readonly #sums: Float64Array
  /** Bytes since the origin that were used or lost. */
  #position = 0
  #endMs = -Infinity

  constructor(trace: Trace, packets: readonly number[], originMs: number) {
    this.#trace = trace
    this.#originMs = originMs
    this.#sums = sumsOf(packets, (count) => count * opportunityBytes)
    this.rateBps = ((this.#sums.at(-1) as number) * 8_000) / trace.periodMs
  }

  transmit(startMs: number, bytes: number): number {
    const { periodMs, timesMs } = this.#trace
    const periodBytes = this.#sums.at(-1) as number
    if (startMs > this.#endMs) {
      const sinceMs = startMs - this.#originMs
      const periods = periodsBefore(sinceMs, periodMs)
      const row = firstAtLeast(timesMs, sinceMs - periods * periodMs)
      this.#position = periods * periodBytes + (this.#sums[row - 1] ?? 0)
    }
    this.#position += Math.max(1, bytes - uncountedBytes)
    const periods = periodsBefore(this.#position, periodBytes)
    const row = firstAtLeast(this.#sums, this.#position - periods * periodBytes)
    this.#endMs = this.#originMs + periods * periodMs + (timesMs[row] as number)
    return this.#endMs
  }
}

/** Rates that change in steps. A transmission continues at the next rate, and pauses while the rate is 0. */
class Rates implements Capacity {
  readonly rateBps: number
  readonly #trace: Trace
  readonly #ratesBps: readonly number[]
  readonly #originMs: number
  /** Thousandths of the bits of a period, up to the end of each row. */
  readonly #sums: Float64Array

  constructor(trace: Trace, ratesBps: readonly number[], originMs: number) {
    const { timesMs, periodMs } = trace
    this.#trace = trace
    this.#ratesBps = ratesBps
    this.#originMs = originMs
    this.#sums = sumsOf(
      ratesBps,
      (rate, row) => rate * ((timesMs[row + 1] ?? periodMs) - (timesMs[row] as number))
    )
    this.rateBps = (this.#sums.at(-1) as number) / periodMs
  }

  transmit(startMs: number, bytes: number): number {
    const { timesMs, periodMs } = this.#trace
    const offsetMs = (startMs - this.#originMs) % periodMs
    const first = rowAt(this.#trace, offsetMs)
    const usedMs = offsetMs - (timesMs[first] as number)
    const position = (this.#sums[first - 1] ?? 0) + usedMs * (this.#ratesBps[first] as number) + bytes * 8_000
    const total = this.#sums.at(-1) as number
    const periods = periodsBefore(position, total)
    const rest = Math.min(total, position - periods * total)
    const last = firstAtLeast(this.#sums, rest)
    const lastMs = (rest - (this.#sums[last - 1] ?? 0)) / (this.#ratesBps[last] as number)
    return startMs - offsetMs + periods * periodMs + (timesMs[last] as number) + lastMs
  }
}

/** Returns the number of whole periods before a value. The end of a period belongs to that period. */
function periodsBefore(value: number, period: number): number {
  return Math.max(0, Math.ceil(value / period) - 1)
}

function sumsOf(values: readonly number[], amount: (value: number, row: number) => number): Float64Array {
  const sums = new Float64Array(values.length)
  for (let row = 0, sum = 0; row < values.length; row++) sums[row] = sum += amount(values[row] as number, row)
  return sums
}

/** Returns the first index of an ascending list with at least `value`, or its length. */
function firstAtLeast(list: ArrayLike<number>, value: number): number {
  let low = 0
  let high = list.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((list[middle] as number) < value) low = middle + 1
    else high = middle
  }
  return low
}
