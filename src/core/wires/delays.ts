/** The delays that a file states for its links, and the part of them that a real path between two hosts provides. Pure. */
import { conditionsIn, type LinkDirectionName, type LinkSettings } from '../spec/link.ts'
import { decodeTrace, type LinkTrace } from '../spec/link/trace.ts'

/** The delays of the link of one vNIC. */
export interface EndDelays {
  readonly sendMs: number
  readonly receiveMs: number
}

export const noDelays: EndDelays = { sendMs: 0, receiveMs: 0 }

/** The shortest delay of each trace; null: it has no delays. Decoding a long one takes milliseconds. */
const traceDelaysUs = new WeakMap<LinkTrace, number | null>()

/** Returns the delays of a link without jitter. For a trace, its shortest one counts. */
export function delaysOf(link: LinkSettings | null = null): EndDelays {
  return link === null ? noDelays : { sendMs: delayMs(link, 'send'), receiveMs: delayMs(link, 'receive') }
}

/**
 * Returns the parts of an end's delays that the path replaces. Each direction takes half of the path's round trip: first
 * from the delay of its sender, and then from that of its receiver.
 */
export function replacedByPath(own: EndDelays, other: EndDelays, roundTripMs: number): EndDelays {
  const oneWayMs = roundTripMs / 2
  return {
    sendMs: Math.min(own.sendMs, oneWayMs),
    receiveMs: Math.min(own.receiveMs, Math.max(0, oneWayMs - other.sendMs))
  }
}

/** Returns the round trip through the links of some ends. */
export function roundTripOf(ends: readonly EndDelays[]): number {
  return ends.reduce((sum, { sendMs, receiveMs }) => sum + sendMs + receiveMs, 0)
}

export function formatMs(ms: number): string {
  return `${Number(ms.toFixed(ms < 1 ? 3 : 1))} ms`
}

function delayMs(link: LinkSettings, direction: LinkDirectionName): number {
  const { trace, delayUs = 0 } = conditionsIn(link, direction)
  return ((trace && shortestDelayUs(trace)) ?? delayUs) / 1_000
}

function shortestDelayUs(trace: LinkTrace): number | null {
  if (!traceDelaysUs.has(trace))
    traceDelaysUs.set(trace, decodeTrace(trace.data).delaysUs?.reduce((a, b) => Math.min(a, b)) ?? null)
  return traceDelaysUs.get(trace) ?? null
}
