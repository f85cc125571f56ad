/** Describes a step with the hosts and trunks below it. */
import type { Network, Port } from './network.ts'
import type { TraceEnd, TraceHop } from './result.ts'
import type { Sighting } from './sighting.ts'
import type { Step } from './steps.ts'

type Crossing = Extract<Sighting, { point: 'from-trunk' }>

export function hopOf(step: Step, network: Network): TraceHop {
  const { from, to, sightings, hasArrived, followsGap } = step
  const { lan, frame } = sightings[0]
  const { nameOf, pathOf } = network
  const start = hostOf(step, from)
  const end = to === null ? null : hostOf(step, to)
  const crossings = crossingsTo(step, start, end)
  const first = crossings[0]
  const last = crossings.at(-1)
  const isWhole = hasArrived && (first?.peer ?? end) === start
  const way = last === undefined ? 'local' : last.role === 'shortcut' ? 'shortcut' : 'vswitch'
  const endOf = ({ entity, nic }: Port, host: string | null): TraceEnd => ({
    entity,
    nic,
    host: host === null ? null : nameOf(host)
  })
  return {
    lan,
    from: endOf(from, start),
    to: to === null ? null : endOf(to, end),
    arrived: hasArrived || (unwatchedHostOf(step, network) === null ? false : null),
    followsGap,
    source: frame.source,
    destination: frame.destination,
    ttl: frame.ttl,
    fragmented: frame.isFragment,
    tunnel: frame.tunnel?.kind ?? null,
    way: isWhole ? way : null,
    vswitch:
      last === undefined || way !== 'vswitch'
        ? null
        : nameOf(last.role === 'to-vswitch' ? last.host : last.peer),
    trunks: crossings.map(({ peer, host }) => ({
      from: nameOf(peer),
      to: nameOf(host),
      ...pathOf(peer, host)
    }))
  }
}

/** Returns the host on which a port saw the frame. A machine can move during a trace. */
function hostOf({ sightings }: Step, port: Port): string | null {
  return sightings.find((one) => 'port' in one && one.port === port.mac)?.host ?? port.host
}

/** Returns the trunks by which a frame reached a host. It passes at most one vSwitch, so there are at most two. */
function crossingsTo({ sightings }: Step, start: string | null, end: string | null): Crossing[] {
  const into = (host: string | null): Crossing | undefined =>
    host === start
      ? undefined
      : sightings.find((one): one is Crossing & typeof one => one.point === 'from-trunk' && one.host === host)
  const last = into(end)
  if (last === undefined) return []
  const first = last.role === 'from-vswitch' ? into(last.peer) : undefined
  return first === undefined ? [last] : [first, last]
}

/** Returns the host that was not watched and may have carried a frame to its receiver; null: there is none. */
export function unwatchedHostOf({ sightings, from, to }: Step, { unwatched }: Network): string | null {
  if (sightings.some((one) => one.point === 'dropped' && (one.port === from.mac || one.port === to?.mac)))
    return null
  const peers = sightings.flatMap((one) => (one.point === 'to-trunk' ? [one.peer] : []))
  if (peers.length === 0 && !unwatched.has(from.host ?? '')) return null
  return [to?.host ?? '', ...peers].find((host) => unwatched.has(host)) ?? null
}
