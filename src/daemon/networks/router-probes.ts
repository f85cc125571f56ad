/** Probes the routers of subnets that have several, but only while this host sends packets there. So an idle network stays quiet. */
import { forwardTableOf, usageChain } from '#core/doors/forward-rules.ts'
import { withoutPrefixLength } from '#core/layout/addresses.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { countedPackets } from '../doors/tools.ts'
import { ProbeMonitor, sendProbe } from '../exits/probes.ts'

type Target = [source: string, route: SpecRoute]

/** A router without a default route answers with an ICMP error, which its kernel also sends only while it forwards. */
const answers: ReadonlySet<string | null> = new Set(['ECONNREFUSED', 'ENETUNREACH'])

export class RouterProbes {
  readonly #device: string
  readonly #monitor: ProbeMonitor<Target>
  #targets: readonly Target[] = []
  #packets = 0
  #isInUse = false

  /** Calls `onChange` when a result of {@link forwards} has changed. */
  constructor(device: string, onChange: () => void) {
    this.#device = device
    this.#monitor = new ProbeMonitor<Target>(
      async (source, { to }) => answers.has(await sendProbe(source, withoutPrefixLength(to))),
      (source, { to, via }) => `${source} ${to} ${via}`,
      onChange
    )
  }

  /** Replaces the routes along which probes are sent. They must be installed. */
  setRoutes(source: string, routes: readonly SpecRoute[]): void {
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
    const packets = await countedPackets(forwardTableOf(this.#device), usageChain)
    this.#isInUse = packets > 0 && packets !== this.#packets
    this.#packets = packets
    this.#watch()
  }

  /** Returns the result of a router's last probe; null: it is not being probed. */
  forwards(router: string): boolean | null {
    const target = this.#targets.find(([, { via }]) => via === router)
    return target === undefined ? null : this.#monitor.works(...target)
  }

  #watch(): void {
    this.#monitor.watch(this.#isInUse ? this.#targets : [])
  }
}
