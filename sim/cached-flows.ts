/** Runs a flow cache beside the fabric of one vLAN on one host, so that an invariant can compare their decisions. */
import type { Mac } from '#core/base/ids.ts'
import { FlowCache } from '#core/shortcuts/flow-cache.ts'
import type { Host, Lan, World } from './contract.ts'
import type { Frame } from './events.ts'
import { VirtualKernelFlows, type VirtualVeth } from './kernel-flows.ts'

export class VirtualCachedFlows {
  readonly #world: World
  readonly #host: Host
  readonly #lan: Lan
  readonly #kernel: VirtualKernelFlows<VirtualVeth>
  readonly #cache: FlowCache<VirtualVeth>

  constructor(world: World, host: Host, lan: Lan) {
    this.#world = world
    this.#host = host
    this.#lan = lan
    this.#kernel = new VirtualKernelFlows(() => world.clock.now)
    const plain = { isImpaired: false, isWatched: false, hasAccessRules: false, isOnHub: false }
    this.#cache = new FlowCache(this.#kernel, {
      stateOf: ({ index, mac }) => ({ ...plain, isOpen: lan.ports.get(mac as Mac)?.port === index }),
      hasBacklog: () => false,
      count: () => undefined
    })
  }

  portClosed(): void {
    if (!this.#world.hasBug('cached-flows-stay')) this.#cache.revalidate()
  }

  /** Handles a frame from a port, and the targets that the fabric has chosen for it. */
  handle({ flow, bytes }: Frame, port: number, targets: readonly number[]): void {
    if (flow === undefined) return
    const from = { index: port, mac: flow.from }
    const cached = this.#kernel.forward(from, flow.from, flow.to, bytes.length)
    const index = this.#lan.ports.get(flow.to)?.port
    if (cached !== undefined)
      this.#world.emit({ kind: 'flow-cached', host: this.#host.index, port: cached.index, targets })
    else if (index !== undefined && targets.includes(index)) this.#cache.note(from, { index, mac: flow.to })
    this.#cache.tick(this.#world.clock.now)
  }
}
