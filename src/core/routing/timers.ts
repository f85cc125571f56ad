/** The timers of BFD and OSPF, which are slower where a router could not keep up with the usual ones. Pure. */
import { isNamespace } from '../spec/drivers.ts'
import { entitiesOn } from '../spec/lan-index.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'

export interface Timers {
  /** Interval of BFD packets. A session uses the longer interval of its two routers. */
  readonly bfdMs: number
  /** BFD detects failures sooner. All routers of a vLAN must have the same value. */
  readonly deadSeconds: number
  readonly retransmitSeconds: number
}

/**
 * BFD reports a neighbour after 0.6 s without a packet. A killed vSwitch is usually replaced sooner, so routes stay. OSPF
 * retransmits soon, because the first exchange with a neighbour loses packets that arrive too early.
 */
export const fastTimers: Timers = { bfdMs: 200, deadSeconds: 4, retransmitSeconds: 1 }
/** Those of OSPF are the defaults of RFC 2328. */
const slowTimers: Timers = { bfdMs: 1_000, deadSeconds: 40, retransmitSeconds: 5 }

/**
 * A virtual machine handles about a thousand packets of FRR per second. Each new adjacency is flooded to all neighbours, so
 * with more of them, hellos wait for seconds. Each adjacency that then expires causes the next flood.
 */
const maxFastLinks = 24

/** Returns timers with which all these routers keep up. */
export function timersFor(spec: Spec, routers: readonly SpecEntity[]): Timers {
  return routers.some((router) => isCrowded(spec, router)) ? slowTimers : fastTimers
}

function isCrowded({ entities }: Spec, { name, driver, nics }: SpecEntity): boolean {
  if (isNamespace({ driver }) || nics.length <= maxFastLinks) return false
  const isOtherRouter = (other: SpecEntity): boolean => other.kind === 'router' && other.name !== name
  return nics.filter(({ lan }) => entitiesOn(entities, lan).some(isOtherRouter)).length > maxFastLinks
}
