/** The kernel's side of a flow cache, for the simulator and for property tests. */
import { type Flow, type FlowCount, flowLeaseMs, type KernelFlows } from '#core/shortcuts/flow-cache.ts'

export interface VirtualVeth {
  readonly index: number
  readonly mac: string
}

export class VirtualKernelFlows<Port extends VirtualVeth> implements KernelFlows<Port> {
  readonly #flows = new Map<string, Flow<Port> & { frames: number; bytes: number }>()
  readonly #now: () => number
  #leaseEndMs = -Infinity

  constructor(now: () => number) {
    this.#now = now
  }

  /** Returns the port to which the kernel passes a frame; undefined: the frame goes to the forwarder. */
  forward(port: Port, source: string, destination: string, bytes: number): Port | undefined {
    const flow = this.#flows.get(keyOf({ from: { ...port, mac: source }, to: { ...port, mac: destination } }))
    if (flow === undefined || this.#now() >= this.#leaseEndMs) return undefined
    flow.frames++
    flow.bytes += bytes
    return flow.to
  }

  add(flows: readonly Flow<Port>[]): void {
    for (const flow of flows) {
      if (this.#flows.has(keyOf(flow))) throw new Error(`the flow ${keyOf(flow)} exists`)
      this.#flows.set(keyOf(flow), { ...flow, frames: 0, bytes: 0 })
    }
  }

  remove(flows: readonly Flow<Port>[]): FlowCount[] {
    return flows.map(keyOf).map((key) => {
      const count = this.#countOf(key)
      this.#flows.delete(key)
      return count
    })
  }

  counts(): FlowCount[] {
    return Array.from(this.#flows.keys(), (key) => this.#countOf(key))
  }

  renewLease(): void {
    this.#leaseEndMs = this.#now() + flowLeaseMs
  }

  #countOf(key: string): FlowCount {
    const flow = this.#flows.get(key)
    if (flow === undefined) throw new Error(`no flow ${key}`)
    return { ...flow, from: flow.from.index, to: flow.to.index }
  }
}

function keyOf({ from, to }: Flow<VirtualVeth>): string {
  return `${from.index} ${from.mac} ${to.mac}`
}
