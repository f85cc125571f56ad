/** Samples the timing of the hosts during a run. */
import { setTimeout } from 'node:timers/promises'
import type { Stats } from '#api/results.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { type Timing, timingBetween } from '#core/status/timing.ts'
import type { LongLinkSpan, LossSample, ShortCableSpan, TimingSample } from '#core/status/verdict.ts'
import { type LongLink, stretchOf } from '#core/wires/long-links.ts'
import type { PathLoss } from '#core/wires/lossy-links.ts'

/** Large VIOLINs are sampled less often, so that sampling does not load their hosts. */
const pauseMs = 500
const pauseMsPerNic = 2
/** Longest pause while machines run on several hosts, which report a change of their path for only two probes. */
const maxPauseWithPathsMs = 1_000
/** A large slice reads the waits of its threads only every few samples. This many may follow the end of a run. */
const maxFinalSamples = 8
/** A busy host delays the first probes of a new trunk. Later ones, a second apart, correct its estimate within this time. */
const settlingMs = 2_500
/** The hosts notice a shorter path at most this late. */
const probeIntervalMs = 1_050

export class TimingLog {
  readonly samples: TimingSample[] = []
  readonly shortCables: ShortCableSpan[] = []
  /** The hosts with machines. */
  readonly #hosts: Set<string>
  /** The hosts that have missed the baseline, and those whose latest waits are still unread. */
  readonly #late = new Set<string>()
  readonly #unread = new Set<string>()
  #hasBaseline = false
  readonly #read: () => Promise<Stats>
  readonly #totals = new Map<string, { readonly atMs: number; readonly timing: Timing }>()
  #cut = new AbortController()
  #latest: Stats | null = null
  #latestAtMs = 0
  readonly #longLinks = new Map<string, LongLinkSpan>()
  /** The totals of each direction of a path, at each reading. */
  readonly #pathLosses = new Map<string, (PathLoss & { readonly atMs: number })[]>()

  constructor(hosts: readonly string[], read: () => Promise<Stats>) {
    this.#read = read
    this.#hosts = new Set(hosts)
  }

  /** Reads the counters. The first ones of each host are its baseline. */
  async sample(atMs: number): Promise<void> {
    const stats = await this.#read().catch(() => null)
    this.#addShortCables(stats, atMs)
    this.#latest = stats
    for (const link of stats?.longLinks ?? []) this.#addLongLink(link, atMs)
    for (const path of stats?.pathLosses ?? []) this.#addPathLoss(path, atMs)
    this.#latestAtMs = atMs
    for (const { host } of stats?.nics ?? []) this.#hosts.add(host)
    for (const { host, timing } of stats?.hosts ?? []) {
      if (timing === null) continue
      const before = this.#totals.get(host)
      const sample = before && { host, fromMs: before.atMs, atMs, ...timingBetween(before.timing, timing) }
      if (sample?.elapsedMs === 0 && atMs - sample.fromMs >= pauseMs) {
        this.#unread.add(host)
        continue
      }
      this.#unread.delete(host)
      this.#totals.set(host, { atMs, timing })
      if (sample !== undefined) this.samples.push(sample)
    }
    if (!this.#hasBaseline) for (const host of this.#hosts) if (!this.#totals.has(host)) this.#late.add(host)
    this.#hasBaseline = true
  }

  /** The links that were too long, except for estimates that were soon corrected. */
  get longLinks(): LongLinkSpan[] {
    return [...this.#longLinks.values()].filter(({ atMs }) => atMs > settlingMs || atMs === this.#latestAtMs)
  }

  /** What the paths have lost between the readings. A datagram that arrived after a reading was not lost at that time. */
  get losses(): LossSample[] {
    return [...this.#pathLosses.values()].flatMap((readings) => {
      const samples: LossSample[] = []
      let lostAtEnd = Infinity
      for (const [index, after] of [...readings.entries()].toReversed()) {
        const before = readings[index - 1]
        // The counters start again with their slice.
        if (before === undefined || after.received < before.received) {
          lostAtEnd = Infinity
          continue
        }
        lostAtEnd = Math.min(lostAtEnd, after.lost)
        const lost = Math.max(0, lostAtEnd - before.lost)
        samples.push({ ...after, fromMs: before.atMs, received: after.received - before.received, lost })
      }
      return samples.toReversed()
    })
  }

  #addPathLoss(path: PathLoss, atMs: number): void {
    const key = `${path.from} ${path.to}`
    const readings = this.#pathLosses.get(key) ?? []
    // An idle path needs only its first and its latest reading.
    if (readings.at(-2)?.received === path.received) readings.pop()
    // The readings of a long run share their list of links.
    const former = readings.at(-1)?.links
    readings.push({
      ...path,
      atMs,
      links: former !== undefined && isDeepEqual(former, path.links) ? former : path.links
    })
    this.#pathLosses.set(key, readings)
  }

  /** Adds the cables that the previous reading did not name. Those of the first reading were short before the run. */
  #addShortCables(stats: Stats | null, atMs: number): void {
    if (!this.#hasBaseline) return
    const known = new Set(this.#latest?.shortCables)
    for (const lan of stats?.shortCables ?? [])
      if (!known.has(lan)) this.shortCables.push({ lan, fromMs: this.#latestAtMs - probeIntervalMs, atMs })
  }

  #addLongLink(link: LongLink, atMs: number): void {
    const known = this.#longLinks.get(link.lan)
    const isWorse = known === undefined || stretchOf(link) > stretchOf(known)
    this.#longLinks.set(link.lan, {
      ...(isWorse ? link : known),
      fromMs: known?.fromMs ?? this.#latestAtMs,
      atMs
    })
  }

  /** Samples until `end`, and after it until the samples are complete. */
  async follow(now: () => number, end: AbortSignal): Promise<void> {
    for (let isLast = false; !isLast;) {
      const { signal: cut } = (this.#cut = new AbortController())
      await setTimeout(this.samplePauseMs, null, { signal: AbortSignal.any([end, cut]) }).catch(() => null)
      isLast = end.aborted
      const atMs = cut.aborted ? (cut.reason as number) : now()
      await this.sample(atMs)
    }
    for (let count = 0; count < maxFinalSamples && this.#unread.size > 0; count++) {
      await setTimeout(this.#waitMs)
      await this.sample(now())
    }
  }

  /** The time between two samples during the run. */
  get samplePauseMs(): number {
    return this.#hosts.size > 1 ? Math.min(this.#waitMs, maxPauseWithPathsMs) : this.#waitMs
  }

  get #waitMs(): number {
    return pauseMs + pauseMsPerNic * (this.#latest?.nics.length ?? 0)
  }

  /** Samples at the end of a step, so that the traffic of the next one does not count for it. */
  cut(atMs: number): void {
    this.#cut.abort(atMs)
  }

  /** The hosts whose samples are missing, begin late or end early. */
  get unknownHosts(): string[] {
    return [...this.#hosts].filter(
      (host) =>
        this.#late.has(host) ||
        this.#unread.has(host) ||
        !this.samples.some((one) => one.host === host) ||
        (this.#latest?.hosts?.some((one) => one.host === host && one.timing === null) ?? true)
    )
  }
}
