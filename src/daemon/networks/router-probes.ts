/** Probes the routers of subnets that have several, but only while this host or its portal sends packets there. So an idle network stays quiet. */
import { setTimeout as wait } from 'node:timers/promises'
import { withoutPrefixLength } from '#core/layout/addresses.ts'
import { knownResult, type ProbeHistory, type ProbeResult, slowEvidenceMs } from '#core/networks/next-hop.ts'
import type { RouteCandidate } from '#core/networks/routers.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { bootClockMs } from '#syscalls/clock.ts'
import { ProbeMonitor, sendProbes } from '../exits/probes.ts'

/** Returns the bytes to the probed subnets so far. Never rejects. */
export type CountBytes = () => Promise<number>

interface ProbePlan {
  readonly source: string
  /** The offers of the subnets that have several routers. */
  readonly contested: readonly RouteCandidate[]
  /** The installed routes along which probes are sent. */
  readonly probeRoutes: readonly SpecRoute[]
  readonly used: readonly SpecRoute[]
  /** Starts the probes without traffic, so that the route has moved when it is needed. */
  readonly hasDeadRouter: boolean
}

/** Further pause after an ICMP error. A kernel that is asked every second stops sending them. */
const icmpPauseMs = 1_500
/** Time for which the probes outlast the traffic while a router in use is silent. TCP then retransmits ever more rarely. */
const lingerMs = 2 * slowEvidenceMs

export class RouterProbes {
  readonly #bytes: CountBytes
  readonly #monitor: ProbeMonitor<[router: string]>
  /** The routers whose last answer was an ICMP error. */
  readonly #answersByIcmp = new Set<string>()
  #plan: ProbePlan | null = null
  #sentBytes = 0
  #isInUse = false
  #usedAtMs = -Infinity

  /** Calls `onChange` when the results of {@link historyOf} may move a route. */
  constructor(bytes: CountBytes, onChange: () => void) {
    this.#bytes = bytes
    this.#monitor = new ProbeMonitor((history, router) => this.#test(history, router), String, onChange)
  }

  setPlan(plan: ProbePlan): void {
    this.#plan = plan
    this.#watch()
  }

  /** Ends all probes until the next {@link setPlan}. */
  stop(): void {
    this.#plan = null
    this.#watch()
  }

  /** Starts or pauses the probes, by whether packets were sent since the last call. Never rejects. */
  async checkUsage(): Promise<void> {
    if (this.#plan === null || this.#plan.contested.length === 0) return
    const bytes = await this.#bytes()
    this.#isInUse = bytes > 0 && bytes !== this.#sentBytes
    if (this.#isInUse) this.#usedAtMs = performance.now()
    this.#sentBytes = bytes
    this.#watch()
  }

  historyOf(router: string): ProbeHistory | null {
    return this.#monitor.historyOf(router)
  }

  async #test(history: ProbeHistory | null, router: string): Promise<ProbeResult> {
    const usesIcmp = this.#answersByIcmp.has(router)
    if (usesIcmp) await wait(icmpPauseMs)
    const plan = this.#plan
    const route = plan?.probeRoutes.find(({ via }) => via === router)
    if (plan === null || route === undefined)
      return knownResult(plan?.contested.find(({ via }) => via === router)?.isDead !== true, bootClockMs())
    const repeats = history?.forwards === true && !usesIcmp
    return sendProbes(plan.source, withoutPrefixLength(route.to), repeats, (code) => {
      // A router without a default route answers with an ICMP error, which its kernel also sends only while it forwards.
      if (code === 'ENETUNREACH') this.#answersByIcmp.add(router)
      if (code === 'ECONNREFUSED') this.#answersByIcmp.delete(router)
      return code === 'ENETUNREACH' || code === 'ECONNREFUSED'
    })
  }

  #watch(): void {
    if (this.#plan === null) return this.#monitor.watch([])
    const { contested, used, hasDeadRouter } = this.#plan
    const isSilent = used.some(({ via }) => this.historyOf(via)?.forwards === false)
    const lingers = isSilent && performance.now() < this.#usedAtMs + lingerMs
    const isNeeded = this.#isInUse || lingers || hasDeadRouter
    this.#monitor.watch(isNeeded ? contested.map(({ via }) => [via]) : [])
  }
}
