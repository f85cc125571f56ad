/**
 * Virtual time: a queue of events, ordered by time and then by scheduling. Nothing else advances a
 * simulation, so equal seeds give equal runs.
 */

/** Bound of events at one instant: more indicates a loop without delay. */
const maxEventsPerInstant = 2_000_000

/** Children of a node in the heap: their times share a cache line. */
const fanOut = 4

export class Clock {
  /** Milliseconds since the start of the world. */
  now = 0
  /** Number of events run. */
  eventCount = 0
  /** The heap as a structure of arrays: callbacks are read only when they run. */
  #times = new Float64Array(1_024)
  #orders = new Float64Array(1_024)
  readonly #runs: (() => void)[] = []
  #order = 0

  get pending(): number {
    return this.#runs.length
  }

  /** Time of the next event; Infinity: none is queued. */
  get nextAt(): number {
    return this.pending === 0 ? Infinity : (this.#times[0] as number)
  }

  /** Schedules a callback. Throws RangeError for a time in the past. */
  at(at: number, run: () => void): void {
    if (!(at >= this.now)) throw new RangeError(`an event at ${at}, when it is ${this.now}`)
    this.#push(at, run)
  }

  after(ms: number, run: () => void): void {
    this.at(this.now + ms, run)
  }

  /** Advances to `until`, or stops early when `stop` returns true after an event. */
  run(until: number, stop: () => boolean = () => false): void {
    let atOnce = 0
    for (;;) {
      const next = this.#runs[0]
      const at = this.#times[0] as number
      if (next === undefined || at > until) break
      this.#pop()
      atOnce = at > this.now ? 0 : atOnce + 1
      if (atOnce > maxEventsPerInstant) throw new Error(`no end of events at ${this.now} ms`)
      this.now = at
      this.eventCount++
      next()
      if (stop()) return
    }
    this.now = until
  }

  #push(at: number, run: () => void): void {
    const runs = this.#runs
    let index = runs.length
    if (index === this.#times.length) this.#grow()
    runs.push(run)
    // Of equal times, the newest event runs last.
    while (index > 0) {
      const above = Math.floor((index - 1) / fanOut)
      if (at >= (this.#times[above] as number)) break
      this.#move(above, index)
      index = above
    }
    this.#put(index, at, this.#order++, run)
  }

  #pop(): void {
    const last = this.#runs.length - 1
    const at = this.#times[last] as number
    const order = this.#orders[last] as number
    const run = this.#runs.pop() as () => void
    let index = 0
    for (;;) {
      const first = fanOut * index + 1
      if (first >= last) break
      const end = Math.min(first + fanOut, last)
      let next = first
      for (let child = first + 1; child < end; child++) if (this.#isBefore(child, next)) next = child
      const nextAt = this.#times[next] as number
      if (nextAt > at || (nextAt === at && (this.#orders[next] as number) > order)) break
      this.#move(next, index)
      index = next
    }
    if (last > 0) this.#put(index, at, order, run)
  }

  #isBefore(a: number, b: number): boolean {
    const later = (this.#times[a] as number) - (this.#times[b] as number)
    return later < 0 || (later === 0 && (this.#orders[a] as number) < (this.#orders[b] as number))
  }

  #move(from: number, to: number): void {
    this.#times[to] = this.#times[from] as number
    this.#orders[to] = this.#orders[from] as number
    this.#runs[to] = this.#runs[from] as () => void
  }

  #put(index: number, at: number, order: number, run: () => void): void {
    this.#times[index] = at
    this.#orders[index] = order
    this.#runs[index] = run
  }

  #grow(): void {
    const times = this.#times
    const orders = this.#orders
    this.#times = new Float64Array(2 * times.length)
    this.#orders = new Float64Array(2 * orders.length)
    this.#times.set(times)
    this.#orders.set(orders)
  }
}
