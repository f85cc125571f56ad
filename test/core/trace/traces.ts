/** A network with the sightings that its hosts would report: a - r1 - r2 - b, and r3 beside the two routers. */
import type { Network, Port } from '#core/trace/network.ts'
import type { EchoPacket, ErrorPacket, Frame, Packet } from '#core/trace/packet.ts'
import type { Trace } from '#core/trace/result.ts'
import type { Place, Sighting } from '#core/trace/sighting.ts'
import { buildTrace, type Observation } from '#core/trace/trace.ts'

/** The MAC of a vNIC is its name. */
const ports = [
  'a:eth0 left p1 10.0.1.1',
  'r1:eth0 left p1 10.0.1.254',
  'r1:eth1 core p1 10.0.2.1',
  'r2:eth0 core p2 10.0.2.2',
  'r3:eth0 core p3 10.0.2.3',
  'r2:eth1 right p2 10.0.3.254',
  'r3:eth1 right p3 10.0.3.253',
  'b:eth0 right p2 10.0.3.1 fd03::1'
].map((line): Port => {
  const [mac = '', lan = '', host = '', ...addresses] = line.split(' ')
  const [entity = '', nic = ''] = mac.split(':')
  return { entity, nic, lan, mac, addresses, isCut: false, state: 'running', host }
})

/** Returns the network with changes of vNICs, by name. */
export function networkWith(changes: Record<string, Partial<Port>> = {}, unwatched: string[] = []): Network {
  return {
    name: 'net',
    ports: new Map(ports.map((port) => [port.mac, { ...port, ...changes[port.mac] }])),
    unwatched: new Map(unwatched.map((host) => [host, 'does not answer'])),
    nameOf: (host) => host,
    pathOf: (from, to) =>
      [from, to].toSorted().join() === 'p1,p3'
        ? { path: 'relayed', via: 'p4' }
        : { path: 'direct', via: null }
  }
}

function portOf(mac: string): Port {
  return ports.find((port) => port.mac === mac) as Port
}

export function request(ttl: number, changes: Partial<EchoPacket> = {}): EchoPacket {
  const addresses = { source: '10.0.1.1', destination: '10.0.3.1' }
  return { kind: 'request', stamp: 'own', ...addresses, ttl, isFragment: false, tunnel: null, ...changes }
}

export function reply(ttl: number, changes: Partial<EchoPacket> = {}): EchoPacket {
  return request(ttl, { kind: 'reply', source: '10.0.3.1', destination: '10.0.1.1', ...changes })
}

export function icmp(problem: ErrorPacket['problem'], changes: Partial<ErrorPacket> = {}): ErrorPacket {
  return { kind: 'error', stamp: 'own', source: '10.0.2.2', about: 'request', problem, mtu: 0, ...changes }
}

/** A frame, with functions that return its sightings. */
export class Seen {
  readonly #frame: Frame
  readonly #lan: string

  constructor(
    packet: Packet,
    sourceMac: string,
    destinationMac: string,
    lan: string = portOf(sourceMac).lan
  ) {
    this.#frame = { ...packet, sourceMac, destinationMac }
    this.#lan = lan
  }

  at(host: string, place: Place): Sighting {
    // The clocks of the hosts are hours apart, in the opposite order of the hops.
    const atMs = -3_600_000 * Number(host[1]) + (this.#frame.kind === 'reply' ? 1.5 : 0)
    return { ...place, host, lan: this.#lan, frame: this.#frame, atMs }
  }

  sent(port: string = this.#frame.sourceMac): Sighting {
    return this.at(portOf(port).host as string, { point: 'sent', port })
  }

  received(port: string = this.#frame.destinationMac): Sighting {
    return this.at(portOf(port).host as string, { point: 'received', port })
  }

  dropped(port: string, reason: string): Sighting {
    return this.at(portOf(port).host as string, { point: 'dropped', port, reason })
  }

  crossed(from: string, to: string, role: 'shortcut' | 'to-vswitch' | 'from-vswitch'): Sighting[] {
    return [
      this.at(from, { point: 'to-trunk', peer: to }),
      this.at(to, { point: 'from-trunk', peer: from, role })
    ]
  }
}

/** Returns the sightings of a frame that arrives, by a shortcut if it must leave its host. */
export function hop(packet: Packet, from: string, to: string): Sighting[] {
  const seen = new Seen(packet, from, to)
  const one = portOf(from).host as string
  const other = portOf(to).host as string
  return [seen.sent(), ...(one === other ? [] : seen.crossed(one, other, 'shortcut')), seen.received()]
}

export const toR1: Sighting[] = hop(request(64), 'a:eth0', 'r1:eth0')
export const toR2: Sighting[] = [...toR1, ...hop(request(63), 'r1:eth1', 'r2:eth0')]
export const toB: Sighting[] = [...toR2, ...hop(request(62), 'r2:eth1', 'b:eth0')]
/** The reply takes another router. */
export const back: Sighting[] = [
  ...hop(reply(64), 'b:eth0', 'r3:eth1'),
  ...hop(reply(63), 'r3:eth0', 'r1:eth1'),
  ...hop(reply(62), 'r1:eth0', 'a:eth0')
]

export function traceOf(sightings: readonly Sighting[], changes: Partial<Observation> = {}): Trace {
  const probe = { from: 'a', to: 'b', address: '10.0.3.1', complaint: '', isAnswered: false }
  return buildTrace({ ...probe, network: networkWith(), sightings, ...changes })
}

export const answeredTrace: Trace = traceOf([...toB, ...back], { isAnswered: true })
