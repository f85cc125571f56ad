/** Probes the routers of subnets that have several, but only while this host or its portal sends packets there. So an idle network stays quiet. */
import { setTimeout as wait } from 'node:timers/promises'
import type { UsageDirection } from '#core/doors/forward-rules.ts'
import { withoutPrefixLength } from '#core/layout/addresses.ts'
import type { Contest } from '#core/networks/routers.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { ProbeMonitor, sendProbe } from '../exits/probes.ts'
import { RouterTrials } from './router-trials.ts'

/** Returns the bytes to or from the probed subnets so far. Never rejects. */
export type CountBytes = (direction: UsageDirection) => Promise<number>

type Target = [source: string, route: SpecRoute]

/** A router without a default route answers with an ICMP error, which its kernel also sends only while it forwards. */
const answers: ReadonlySet<string | null> = new Set(['ECONNREFUSED', 'ENETUNREACH'])
/** A timed probe ends before the kernel repeats its SYN, which would hide the loss. */
const timedProbeMs = 900
/** Further pause after an ICMP error. A kernel that is asked every second stops sending them. */
const icmpPauseMs = 1_500

export class RouterProbes {
  /** The address of this host while it routes for its own portal. No trunk leads there, so it needs no probe. */
  ownRouter: string | null = null
  readonly #bytes: CountBytes
  readonly #monitor: ProbeMonitor<Target>
  readonly #trials: RouterTrials
  /** The last answer of each router. */
  readonly #answers = new Map<string, string>()
  /** The router that has won a trial, by subnet. */
  readonly #moves = new Map<string, string>()
  #contests: readonly Contest[] = []
  #targets: readonly Target[] = []
  #sentBytes = 0
  #isInUse = false

  /** Calls `onChange` when a result of {@link forwards} or {@link takeMoves} has changed. */
  constructor(bytes: CountBytes, onChange: () => void) {
    this.#bytes = bytes
    this.#monitor = new ProbeMonitor<Target>(
      (...target) => this.#probe(...target),
      (source, { to, via }) => `${source} ${to} ${via}`,
      onChange
    )
    this.#trials = new RouterTrials({
      contests: () => this.#comparableContests(),
      time: (router) => this.#time(router),
      bytes: async () => (await this.#bytes('sent')) + (await this.#bytes('received')),
      move: ({ to, via }) => {
        this.#moves.set(to, via)
        onChange()
      }
    })
  }

  /** Replaces the routes along which probes are sent. They must be installed. */
  setRoutes(source: string, routes: readonly SpecRoute[], contests: readonly Contest[]): void {
    this.#contests = contests
    this.#targets = routes.map((route) => [source, route])
    this.#watch()
  }

  /** Ends all probes until the next {@link setRoutes}. */
  stop(): void {
    this.#targets = []
    this.#watch()
  }

  /** Starts or pauses the probes, by whether packets were sent since the last call. Never rejects. */
  async checkUsage(): Promise<void> {
    if (this.#targets.length === 0) return
    const bytes = await this.#bytes('sent')
    this.#isInUse = bytes > 0 && bytes !== this.#sentBytes
    this.#sentBytes = bytes
    this.#watch()
  }

  /** Returns the result of a router's last probe; null: it is not being probed. */
  forwards(router: string): boolean | null {
    if (router === this.ownRouter) return true
    const target = this.#targetOf(router)
    return target === undefined ? null : this.#monitor.works(...target)
  }

  /** Returns the router of each subnet that has won a trial since the last call. */
  takeMoves(): ReadonlyMap<string, string> {
    const moves = new Map(this.#moves)
    this.#moves.clear()
    return moves
  }

  async #probe(source: string, { to, via }: SpecRoute): Promise<boolean> {
    if (this.#answers.get(via) === 'ENETUNREACH') await wait(icmpPauseMs)
    const answer = await sendProbe(source, withoutPrefixLength(to))
    if (answer !== null) this.#answers.set(via, answer)
    return answers.has(answer)
  }

  async #time(router: string): Promise<number> {
    if (router === this.ownRouter) return 0
    const target = this.#targetOf(router)
    if (target === undefined) return Infinity
    const [source, { to }] = target
    const sentMs = performance.now()
    const answer = await sendProbe(source, withoutPrefixLength(to), timedProbeMs)
    return answers.has(answer) ? performance.now() - sentMs : Infinity
  }

  #comparableContests(): Contest[] {
    // Kernels limit the rate of ICMP errors, which a trial would count as loss.
    const isComparable = (via: string): boolean =>
      via === this.ownRouter || (this.forwards(via) === true && this.#answers.get(via) === 'ECONNREFUSED')
    return this.#contests
      .map((contest) => ({ ...contest, spares: contest.spares.filter(isComparable) }))
      .filter(({ via, spares }) => isComparable(via) && spares.length > 0)
  }

  #targetOf(router: string): Target | undefined {
    return this.#targets.find(([, { via }]) => via === router)
  }

  #watch(): void {
    const targets = this.#isInUse ? this.#targets : []
    this.#monitor.watch(targets)
    this.#trials.setActive(targets.length > 0)
  }
}
