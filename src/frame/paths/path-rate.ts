/**
 * Measures the rate of a path by trains. A train consists of datagrams that are sent at once. They arrive one after the
 * other, at the rate of the slowest link. So a few datagrams are enough, and the path is not filled.
 */

/** Datagrams of the first train. */
const shortTrain = 16
/** Further trains take about this time on the path. */
const trainMs = 10
const longestTrain = 64
/** Number of trains after the first; their median counts. */
const trains = 5
/** Time between two trains: longer than a round trip. */
const pauseMs = 400
/** Shorter times between arrivals are not measured, because the receiver reads several datagrams at once. */
const shortestMs = 0.1
const bodyBytes = 8

/** The sender's side of the measurement. */
export class RateMeasurement {
  /** When the next train is due; Infinity: no measurement runs. */
  deadlineMs: number = Infinity
  #train = 0
  /** Rates of the trains in bits per second. */
  readonly #rates = new Map<number, number>()

  start(nowMs: number): void {
    if (this.deadlineMs !== Infinity) return
    this.#rates.clear()
    this.#train = 0
    this.deadlineMs = nowMs
  }

  stop(): void {
    this.deadlineMs = Infinity
  }

  /**
   * Returns the bodies of the datagrams to send, or the result in bits per second at the end: null if no train was
   * answered. `datagramBytes`: length of each.
   */
  next(nowMs: number, datagramBytes: number): readonly Uint8Array[] | number | null {
    if (this.#train > trains) {
      this.stop()
      const rates = [...this.#rates].filter(([train]) => train > 1).map(([, rate]) => rate)
      return (
        (rates.length > 0 ? rates : [...this.#rates.values()]).toSorted((a, b) => a - b)[rates.length >> 1] ??
        null
      )
    }
    const first = this.#rates.get(1)
    const wanted = first === undefined ? 0 : Math.round((first * trainMs) / 8_000 / datagramBytes)
    const count = Math.min(longestTrain, Math.max(shortTrain, wanted))
    this.#train++
    this.deadlineMs = nowMs + pauseMs
    return Array.from({ length: count }, (_, index) => encode(this.#train, index, count))
  }

  /** Handles the peer's report on a train. The last one counts. */
  handleReport(body: Uint8Array): void {
    const report = decodeTrainReport(body)
    if (report !== null && report.train <= this.#train && this.deadlineMs !== Infinity)
      this.#rates.set(report.train, report.rate)
  }
}

/** The receiver's side. */
export class TrainReceiver {
  #train = -1
  #firstMs = 0
  /** Bytes that arrived after the first datagrams, and all bytes. */
  #laterBytes = 0
  #bytes = 0
  #rate = 0

  /**
   * Handles a datagram of a train that arrived at `nowMs`; returns a report for the last datagrams, otherwise null. All
   * datagrams that were read at once have the same time.
   */
  receive(body: Uint8Array, datagramBytes: number, nowMs: number): Uint8Array | null {
    if (body.length !== bodyBytes) return null
    const view = new DataView(body.buffer, body.byteOffset, body.length)
    const train = view.getUint32(0)
    const index = view.getUint16(4)
    const count = view.getUint16(6)
    if (train !== this.#train || index === 0) {
      this.#train = train
      this.#firstMs = nowMs
      this.#laterBytes = this.#bytes = this.#rate = 0
    }
    this.#bytes += datagramBytes
    if (nowMs > this.#firstMs) this.#laterBytes += datagramBytes
    const ms = nowMs - this.#firstMs
    // A busy host reads some datagrams late. So the highest rate since the first half counts.
    if (2 * index >= count && ms >= shortestMs)
      this.#rate = Math.max(this.#rate, (this.#laterBytes * 8_000) / ms)
    // The last datagram may get lost.
    if (index + 2 < count) return null
    return encodeTrainReport({ train, rate: this.#rate || (this.#bytes * 8_000) / shortestMs })
  }
}

function encode(train: number, index: number, count: number): Uint8Array {
  const body = new Uint8Array(bodyBytes)
  const view = new DataView(body.buffer)
  view.setUint32(0, train)
  view.setUint16(4, index)
  view.setUint16(6, count)
  return body
}

export interface TrainReport {
  readonly train: number
  /** Bits per second, in steps of 1,000. */
  readonly rate: number
}

export function encodeTrainReport({ train, rate }: TrainReport): Uint8Array {
  const body = new Uint8Array(bodyBytes)
  const view = new DataView(body.buffer)
  view.setUint32(0, train)
  view.setUint32(4, Math.min(0xffff_ffff, Math.round(rate / 1_000)))
  return body
}

/** Returns null for an invalid length. */
export function decodeTrainReport(body: Uint8Array): TrainReport | null {
  if (body.length !== bodyBytes) return null
  const view = new DataView(body.buffer, body.byteOffset, body.length)
  return { train: view.getUint32(0), rate: view.getUint32(4) * 1_000 }
}
