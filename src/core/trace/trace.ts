/** Combines the sightings of all hosts and the result of `ping` to a trace. */
import { type Evidence, findDrop, isReset } from './drop.ts'
import { hopOf } from './hops.ts'
import { macsOf } from './network.ts'
import type { Trace } from './result.ts'
import { isAt, ownSightings, type Sighting } from './sighting.ts'
import { orderSteps } from './steps.ts'

export interface Observation extends Evidence {
  readonly to: string | null
  /** The port of a probe with TCP. */
  readonly tcp?: number
  /** Whether `ping` received the reply, or the connection was opened. */
  readonly isAnswered: boolean
}

export function buildTrace(observation: Observation): Trace {
  const { network, from, to, address } = observation
  const macs = macsOf(network, from)
  const sightings = ownSightings(observation.sightings, macs, observation)
  const request = orderSteps(sightings, 'request', from, network)
  const last = request.at(-1)
  const reply = orderSteps(
    sightings,
    'reply',
    last?.hasArrived === true ? (last.to?.entity ?? null) : null,
    network
  )
  // The machine for which the request was has replied, so it has received it.
  if (last !== undefined && last.to?.entity === reply[0]?.from.entity && last.to !== null)
    request[request.length - 1] = { ...last, hasArrived: true }
  const isAnswered = observation.isAnswered && !isReset(reply)
  return {
    from,
    to,
    address,
    answered: isAnswered,
    rttMs: isAnswered ? roundTrip(sightings.filter((one) => isAt(one, macs))) : null,
    request: request.map((step) => hopOf(step, network)),
    reply: reply.map((step) => hopOf(step, network)),
    drop: isAnswered ? null : findDrop({ ...observation, sightings }, request, reply),
    unwatched: Array.from(network.unwatched, ([host, reason]) => ({ host: network.nameOf(host), reason }))
  }
}

/** Returns the round trip from the sightings at the sender, which have one clock. */
function roundTrip(sightings: readonly Sighting[]): number | null {
  const sent = sightings.find(({ point, frame }) => point === 'sent' && frame.kind === 'request')
  const received = sightings.find(({ point, frame }) => point === 'received' && frame.kind === 'reply')
  if (sent === undefined || received?.host !== sent.host) return null
  return Math.round((received.atMs - sent.atMs) * 1_000) / 1_000
}
