/**
 * Probes the routers of subnets that have several, but only while this host or its portal sends packets there, or a route
 * may have to move. So an idle network stays quiet.
 */
import { setTimeout as wait } from 'node:timers/promises'
import type { HostId } from '#core/base/ids.ts'
import { withoutPrefixLength } from '#core/layout/addresses.ts'
import { knownResult, type ProbeHistory, type ProbeResult, slowEvidenceMs } from '#core/networks/next-hop.ts'
import { type RouteCandidate, routesToProbe } from '#core/networks/routers.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { bootClockMs } from '#syscalls/clock.ts'
import { ProbeMonitor, sendProbes } from '../exits/probes.ts'

/** Returns the bytes to the probed subnets so far. Never rejects. */
export type CountBytes = () => Promise<number>
/** Returns whether other members consider a host dead. Never rejects. */
export type ConfirmDeath = (host: HostId) => Promise<boolean>

/** A router whose subnet is on a fallback. */
export interface PendingReturn {
  readonly via: string
  readonly isUsed: () => Promise<boolean>
}

interface ProbePlan {
  readonly source: string
  /** The offers of the subnets that have several routers. */
  readonly contested: readonly RouteCandidate[]
  /** The installed routes along which probes are sent. */
  readonly probeRoutes: readonly SpecRoute[]
  readonly used: readonly SpecRoute[]
  /** Starts the probes without traffic, so that the route has moved when it is needed. */
  readonly hasDeadRouter: boolean
  readonly returns: readonly PendingReturn[]
}

/** Further pause after an ICMP error. A kernel that is asked every second stops sending them. */
const icmpPauseMs = 1_500
/** Time for which the probes outlast the traffic while a router in use is silent. TCP then retransmits ever more rarely. */
const lingerMs = 2 * slowEvidenceMs
/** Silence of a router in use after which other members are asked. Their answers then arrive before the test ends. */
const askOthersMs = 2_500
/** First and longest pause of the probes for a return, while the router's daemon lives but its kernel does not forward. */
const returnPause = { firstMs: 5_000, longestMs: 300_000 }
/** Interval at which the clock is read, and the gap which shows that this host was suspended. */
const clockCheckMs = 500
const suspensionMs = 5_000

export class RouterProbes {
  readonly #bytes: CountBytes
  readonly #confirmDeath: ConfirmDeath
  readonly #onChange: () => void
  readonly #monitor: ProbeMonitor<[router: string]>
  /** The routers whose last answer was an ICMP error. */
  readonly #answersByIcmp = new Set<string>()
  #plan: ProbePlan | null = null
  #sentBytes = 0
  #isInUse = false
  #usedAtMs = -Infinity
  #wokeAtMs = -Infinity
  #clockTimer: NodeJS.Timeout | undefined
  /** Whether a route could return now, if its router forwards. */
  #triesReturn = false
  #returnRetry = { atMs: -Infinity, pauseMs: returnPause.firstMs }

  /** Calls `onChange` when the results of {@link historyOf} may move a route. */
  constructor(bytes: CountBytes, confirmDeath: ConfirmDeath, onChange: () => void) {
    this.#bytes = bytes
    this.#confirmDeath = confirmDeath
    this.#onChange = onChange
    this.#monitor = new ProbeMonitor((history, router) => this.#test(history, router), String, onChange)
  }

  setPlan(plan: ProbePlan): void {
    const [former, next] = [this.#plan?.returns ?? [], plan.returns].map((all) => all.map(({ via }) => via))
    if (!isDeepEqual(former, next)) this.#returnRetry = { atMs: -Infinity, pauseMs: returnPause.firstMs }
    this.#plan = plan
    this.#watch()
  }

  /** Ends all probes until the next {@link setPlan}. */
  stop(): void {
    this.#plan = null
    this.#watch()
  }

  /** Starts or pauses the probes, by whether packets were sent since the last call, or a route can return. Never rejects. */
  async checkUsage(): Promise<void> {
    if (this.#plan === null || this.#plan.contested.length === 0) return
    const bytes = await this.#bytes()
    this.#isInUse = bytes > 0 && bytes !== this.#sentBytes
    if (this.#isInUse) this.#usedAtMs = performance.now()
    this.#sentBytes = bytes
    await this.#checkReturns()
    this.#watch()
  }

  historyOf(router: string): ProbeHistory | null {
    return this.#monitor.historyOf(router)
  }

  async #checkReturns(): Promise<void> {
    const results: (boolean | undefined)[] = []
    for (const { via, isUsed } of this.#plan?.returns ?? [])
      if (!(await isUsed())) results.push(this.historyOf(via)?.forwards)
    if (results.includes(true)) this.#onChange()
    const nowMs = performance.now()
    if (results.length > 0 && results.every((forwards) => forwards === false)) {
      const { pauseMs } = this.#returnRetry
      this.#returnRetry = { atMs: nowMs + pauseMs, pauseMs: Math.min(2 * pauseMs, returnPause.longestMs) }
    }
    this.#triesReturn = results.length > 0 && nowMs >= this.#returnRetry.atMs
  }

  async #test(history: ProbeHistory | null, router: string): Promise<ProbeResult> {
    const usesIcmp = this.#answersByIcmp.has(router)
    if (usesIcmp) await wait(icmpPauseMs)
    const plan = this.#plan
    const route = plan?.probeRoutes.find(({ via }) => via === router)
    if (plan === null || route === undefined)
      return knownResult(plan?.contested.find(({ via }) => via === router)?.isDead !== true, bootClockMs())
    const repeats = history?.forwards !== false && !usesIcmp
    const result = sendProbes(plan.source, withoutPrefixLength(route.to), repeats, (code) => {
      // A router without a default route answers with an ICMP error, which its kernel also sends only while it forwards.
      if (code === 'ENETUNREACH') this.#answersByIcmp.add(router)
      if (code === 'ECONNREFUSED') this.#answersByIcmp.delete(router)
      return code === 'ENETUNREACH' || code === 'ECONNREFUSED'
    })
    const early = await Promise.race([result, wait(askOthersMs, null, { ref: false })])
    const isDeathConfirmed = early?.forwards !== true && (await this.#isDeathConfirmed(plan, router))
    return { ...(await result), isDeathConfirmed }
  }

  /** Asks other members only if their answer could move a route. */
  async #isDeathConfirmed({ contested, used }: ProbePlan, router: string): Promise<boolean> {
    const subnets = used.filter(({ via }) => via === router).map(({ to }) => to)
    const hasSpare = contested.some(
      ({ to, via }) => via !== router && subnets.includes(to) && this.historyOf(via)?.forwards === true
    )
    const host = contested.find(({ via }) => via === router)?.host
    return hasSpare && host !== undefined && (await this.#confirmDeath(host))
  }

  /** Probes after a suspension without waiting for traffic, because this host has missed the deaths of that time. */
  #watchClock(isNeeded: boolean): void {
    if (!isNeeded) {
      clearInterval(this.#clockTimer)
      this.#clockTimer = undefined
      return
    }
    let readAtMs = bootClockMs()
    this.#clockTimer ??= setInterval(() => {
      const hasSlept = bootClockMs() - readAtMs > suspensionMs
      readAtMs = bootClockMs()
      if (!hasSlept) return
      this.#wokeAtMs = performance.now()
      this.#watch()
    }, clockCheckMs)
  }

  #watch(): void {
    this.#watchClock(this.#plan !== null && this.#plan.contested.length > 0)
    if (this.#plan === null) return this.#monitor.watch([])
    const { contested, used, hasDeadRouter } = this.#plan
    const isSilent = used.some(({ via }) => this.historyOf(via)?.forwards === false)
    const lingers = isSilent && performance.now() < this.#usedAtMs + lingerMs
    const hasWoken = performance.now() < this.#wokeAtMs + lingerMs
    const isNeeded = this.#isInUse || lingers || hasDeadRouter || hasWoken || this.#triesReturn
    const probed = hasWoken ? contested : routesToProbe(contested, used, (via) => this.historyOf(via))
    this.#monitor.watch(isNeeded ? probed.map(({ via }) => [via]) : [])
  }
}
