/**
 * Decides which flows the kernel forwards by itself. A flow consists of the frames from the MAC of one port to the MAC of
 * another port of this host. The forwarder would deliver them unchanged, so the cache can be emptied at any time.
 */

/** Flows of one forwarding thread. Further ones pass the forwarder. */
export const maxCachedFlows = 4_096
/** The kernel ignores all flows after this time without a renewal. So a frozen slice forwards nothing. */
export const flowLeaseMs = 3_000
const renewalMs = 1_000
/** A flow ends if it had no frame between two sweeps. */
export const flowSweepMs = 30_000

/** The state of a port and of its vLAN. */
export interface PortState {
  /** It has a claim and a carrier, and its interface is up. */
  readonly isOpen: boolean
  /** Its link has a condition, is cut, or is held for a checkpoint. */
  readonly isImpaired: boolean
  /** A capture, a trace or a check reads its frames. */
  readonly isWatched: boolean
  readonly hasAccessRules: boolean
  readonly isOnHub: boolean
}

interface CachePort {
  /** No other port of the cache has or had this number. */
  readonly index: number
}

export interface Flow<Port> {
  readonly from: Port
  readonly to: Port
}

interface Traffic {
  frames: number
  bytes: number
}

/** The traffic of a flow since it was added, with the indexes of its ports. */
export type FlowCount = Flow<number> & Readonly<Traffic>

/** The kernel's copy of the flows. */
export interface KernelFlows<Port> {
  add(flows: readonly Flow<Port>[]): void
  remove(flows: readonly Flow<Port>[]): readonly FlowCount[]
  counts(): readonly FlowCount[]
  renewLease(): void
}

export interface CachePorts<Port> {
  /** Handles that the flows to these ports stay cached, so that the forwarder sees none of their frames. */
  renewed?(receivers: readonly Port[]): void
  stateOf(port: Port): PortState
  /** Returns whether frames of a port wait for the forwarder. Cached ones would overtake them. */
  hasBacklog(port: Port): boolean
  /** Adds the traffic of a flow to the counters of its ports. */
  count(flow: Flow<Port>, frames: number, bytes: number): void
}

/** Returns the names of the vLANs on which two `netns` vNICs of this host could use the cache. */
export function cachingLans(
  lans: readonly {
    readonly name: string
    readonly switching?: string
    readonly access?: unknown
    readonly wire?: unknown
  }[],
  entities: readonly { readonly driver: string; readonly nics: readonly { readonly lan: string }[] }[]
): Set<string> {
  const all = entities.flatMap(({ driver, nics }) => (driver === 'netns' ? nics : []))
  const nicsOn = Map.groupBy(all, ({ lan }) => lan)
  const plain = lans.filter(
    ({ switching, access, wire }) => (switching === undefined || wire !== undefined) && access === undefined
  )
  return new Set(plain.map(({ name }) => name).filter((name) => (nicsOn.get(name)?.length ?? 0) > 1))
}

function needsForwarder({ isOpen, isImpaired, isWatched, hasAccessRules, isOnHub }: PortState): boolean {
  return !isOpen || isImpaired || isWatched || hasAccessRules || isOnHub
}

export class FlowCache<Port extends CachePort> {
  readonly #kernel: KernelFlows<Port>
  readonly #ports: CachePorts<Port>
  readonly #flows = new Map<string, Flow<Port> & Traffic & { isUsed: boolean }>()
  /** The flows that the forwarder has carried since the last tick. */
  readonly #noted = new Map<string, Flow<Port>>()
  /** Valid until the next revalidation. */
  readonly #isCacheable = new Map<Port, boolean>()
  #renewAtMs = -Infinity
  #sweepAtMs = -Infinity

  constructor(kernel: KernelFlows<Port>, ports: CachePorts<Port>) {
    this.#kernel = kernel
    this.#ports = ports
  }

  get deadlineMs(): number {
    return this.#flows.size === 0 ? Infinity : this.#renewAtMs
  }

  /** Notes that the forwarder has delivered a frame of a flow. */
  note(from: Port, to: Port): void {
    if (!this.#mayCache(from) || !this.#mayCache(to)) return
    if (this.#flows.size + this.#noted.size >= maxCachedFlows) return
    const key = keyOf(from.index, to.index)
    if (!this.#flows.has(key)) this.#noted.set(key, { from, to })
  }

  /** Removes the flows that need the forwarder. Call it after each change of a port's state, before reporting the change. */
  revalidate(): void {
    this.#isCacheable.clear()
    this.#noted.clear()
    this.#remove(
      [...this.#flows.values()].filter(({ from, to }) => !this.#mayCache(from) || !this.#mayCache(to))
    )
  }

  /** Adds the noted flows, renews the lease, and removes idle flows. */
  tick(nowMs: number): void {
    if (this.#noted.size > 0) this.#addNoted()
    if (nowMs < this.deadlineMs) return
    this.#renewAtMs = nowMs + renewalMs
    this.#kernel.renewLease()
    this.#ports.renewed?.([...new Set(Array.from(this.#flows.values(), ({ to }) => to))])
    if (nowMs < this.#sweepAtMs) return
    this.#sweepAtMs = nowMs + flowSweepMs
    this.updateCounters()
    this.#remove([...this.#flows.values()].filter(({ isUsed }) => !isUsed))
    for (const flow of this.#flows.values()) flow.isUsed = false
  }

  updateCounters(): void {
    if (this.#flows.size > 0) this.#count(this.#kernel.counts())
  }

  #addNoted(): void {
    const ready = [...this.#noted].filter(([, { from }]) => !this.#ports.hasBacklog(from))
    this.#noted.clear()
    this.#kernel.add(ready.map(([, flow]) => flow))
    for (const [key, flow] of ready) this.#flows.set(key, { ...flow, frames: 0, bytes: 0, isUsed: true })
  }

  #remove(flows: readonly Flow<Port>[]): void {
    this.#count(this.#kernel.remove(flows))
    for (const { from, to } of flows) this.#flows.delete(keyOf(from.index, to.index))
  }

  #count(counts: readonly FlowCount[]): void {
    for (const { from, to, frames, bytes } of counts) {
      const flow = this.#flows.get(keyOf(from, to))
      if (flow === undefined || frames === flow.frames) continue
      this.#ports.count(flow, frames - flow.frames, bytes - flow.bytes)
      Object.assign(flow, { frames, bytes, isUsed: true })
    }
  }

  #mayCache(port: Port): boolean {
    const known = this.#isCacheable.get(port)
    if (known !== undefined) return known
    const isCacheable = !needsForwarder(this.#ports.stateOf(port))
    this.#isCacheable.set(port, isCacheable)
    return isCacheable
  }
}

function keyOf(from: number, to: number): string {
  return `${from} ${to}`
}
