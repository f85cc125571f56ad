/** Times probes to the routers in use, and compares a router with its spares after a late probe (core/networks/router-trial.ts). */
import { setTimeout as wait } from 'node:timers/promises'
import {
  hasRecovered,
  lateAfterMs,
  judgeTrial,
  recentDepartures,
  type RouterFault,
  type RouterHistory,
  type Series,
  trialEveryMs,
  roundProbes
} from '#core/networks/router-trial.ts'
import type { Contest } from '#core/networks/routers.ts'
import type { SpecRoute } from '#core/spec/spec.ts'

const watchEveryMs = 100
/** Duration of one measurement of the rate that the routers in use carry. */
const loadSampleMs = 2_000
/** Limit of a trial, and the pause after it. A lossy uplink of this host would otherwise cause an endless one. */
const maxRounds = 20
const pauseMs = 20_000

interface Parts {
  /** Returns the routes whose routers can be compared now. */
  readonly contests: () => readonly Contest[]
  /** Returns the round trip of one probe; Infinity: it was lost. Never rejects. */
  readonly time: (router: string) => Promise<number>
  /** Returns the bytes to and from the subnets so far. Never rejects. */
  readonly bytes: () => Promise<number>
  readonly move: (route: SpecRoute) => void
}

export class RouterTrials {
  readonly #parts: Parts
  readonly #histories = new Map<string, RouterHistory>()
  #timer: NodeJS.Timeout | null = null
  /** Infinity: a trial runs. */
  #nextTrialMs = 0
  #isSamplingLoad = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  setActive(isActive: boolean): void {
    if (isActive === (this.#timer !== null)) return
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#timer = isActive ? setInterval(() => this.#watch(), watchEveryMs) : null
  }

  #watch(): void {
    // Reading the counters starts a program, and only a hold-down needs the result.
    const hasHoldDown = [...this.#histories.values()].some(
      (history) => recentDepartures(history, performance.now()).length > 0
    )
    if (hasHoldDown && !this.#isSamplingLoad) void this.#sampleLoad()
    if (performance.now() < this.#nextTrialMs) return
    for (const [via, contests] of Map.groupBy(this.#parts.contests(), (contest) => contest.via))
      void this.#check(via, contests)
  }

  /** Records the peak rate of the routers in use. */
  async #sampleLoad(): Promise<void> {
    this.#isSamplingLoad = true
    const readRate = this.#startMeter()
    await wait(loadSampleMs)
    const bitsPerSecond = await readRate()
    this.#isSamplingLoad = false
    if (bitsPerSecond === null) return
    for (const { via } of this.#parts.contests()) {
      const peakBitsPerSecond = Math.max(this.#historyOf(via).peakBitsPerSecond, bitsPerSecond)
      this.#updateHistory(via, { peakBitsPerSecond })
    }
  }

  /** Returns a function that reads the bits per second since now; null: a new filter has reset the counters. */
  #startMeter(): () => Promise<number | null> {
    const [beganMs, bytesBefore] = [performance.now(), this.#parts.bytes()]
    return async () => {
      const bytes = (await this.#parts.bytes()) - (await bytesBefore)
      return bytes < 0 ? null : (bytes * 8_000) / (performance.now() - beganMs)
    }
  }

  async #check(via: string, contests: readonly Contest[]): Promise<void> {
    // The trial starts without waiting for the time-out of a lost probe.
    const roundTripMs = await Promise.race([
      this.#time(via),
      wait(lateAfterMs(this.#historyOf(via)), Infinity)
    ])
    if (roundTripMs < Infinity || performance.now() < this.#nextTrialMs) return
    this.#nextTrialMs = Infinity
    const isDecided = await this.#runTrial(via, [...new Set(contests.flatMap(({ spares }) => spares))])
    this.#nextTrialMs = performance.now() + (isDecided ? 0 : pauseMs)
  }

  /** Returns whether the trial ended before its limit. */
  async #runTrial(via: string, spares: readonly string[]): Promise<boolean> {
    const rounds = new Map([via, ...spares].map((router) => [router, [] as Promise<number>[][]]))
    // The latest round still waits for answers.
    const seriesOf = async (router: string): Promise<Series> => {
      const finished = (rounds.get(router) ?? []).slice(0, -1).map((round) => Promise.all(round))
      return { via: router, rounds: await Promise.all(finished), ...this.#historyOf(router) }
    }
    const readRate = this.#startMeter()
    for (let count = 0; count < maxRounds && this.#timer !== null; count++) {
      await Promise.all(Array.from(rounds, async ([router, own]) => own.push(await this.#sendRound(router))))
      const [used, ...others] = await Promise.all([seriesOf(via), ...spares.map(seriesOf)])
      const contests = this.#parts.contests().filter((contest) => contest.via === via)
      if (contests.length === 0 || hasRecovered(used, others)) return true
      const bitsPerSecond = await readRate()
      if (bitsPerSecond === null) return true
      const moves = contests.flatMap((contest) => {
        const rivals = others.filter((other) => contest.spares.includes(other.via))
        const verdict = judgeTrial(used, rivals, bitsPerSecond, performance.now())
        return verdict === null ? [] : [{ to: contest.to, ...verdict }]
      })
      if (moves.length === 0) continue
      for (const fault of new Set(moves.map((move) => move.fault))) this.#addDeparture(via, fault)
      for (const move of moves) this.#parts.move({ to: move.to, via: move.via })
      return true
    }
    return false
  }

  #addDeparture(via: string, fault: RouterFault): void {
    const atMs = performance.now()
    const departures = [...recentDepartures(this.#historyOf(via), atMs), { fault, atMs }]
    this.#updateHistory(via, { departures, peakBitsPerSecond: 0 })
  }

  async #sendRound(via: string): Promise<Promise<number>[]> {
    const beganMs = performance.now()
    const probes: Promise<number>[] = []
    while (probes.length < roundProbes) {
      probes.push(this.#time(via))
      await wait(Math.max(0, beganMs + probes.length * trialEveryMs - performance.now()))
    }
    return probes
  }

  async #time(via: string): Promise<number> {
    const roundTripMs = await this.#parts.time(via)
    this.#updateHistory(via, { baseMs: Math.min(this.#historyOf(via).baseMs, roundTripMs) })
    return roundTripMs
  }

  #historyOf(via: string): RouterHistory {
    return this.#histories.get(via) ?? { baseMs: Infinity, peakBitsPerSecond: 0, departures: [] }
  }

  #updateHistory(via: string, change: Partial<RouterHistory>): void {
    this.#histories.set(via, { ...this.#historyOf(via), ...change })
  }
}
