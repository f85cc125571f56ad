/** Determines how other hosts can reach this host, from the addresses and ports that members see. Pure. */
import type { Diagnosis } from '../base/diagnosis.ts'

export interface Endpoint {
  readonly ip: string
  readonly port: number
}

/** What one member sees of this host. */
export interface OutsideView {
  readonly member: string
  /** Whether the member is at another site: a neighbour sees this host without its NAT. */
  readonly isOutside: boolean
  /** Whether this host can send datagrams to the member: a NAT in front of the member would drop them. */
  readonly takesUdp: boolean
  /** The outside address of one UDP socket of this host; null: no datagram arrived. */
  readonly udp: Endpoint | null
  /** Whether the member can open a TCP connection to the port of this host's daemon. */
  readonly acceptsTcp: boolean
}

export interface Finding extends Diagnosis {
  readonly name: string
  readonly ok: boolean
}

/**
 * Returns which connections work for this host. `ownAddresses`: its addresses; `udpPort`: local port of the UDP socket;
 * `tcpPort`: port of the daemon.
 */
export function describeReachability(
  views: readonly OutsideView[],
  ownAddresses: readonly string[],
  udpPort: number,
  tcpPort: number
): readonly Finding[] {
  const outside = views.filter(({ isOutside }) => isOutside)
  const respondents = outside.length > 0 ? outside : views
  if (respondents.length === 0)
    return [
      {
        name: 'members',
        ok: false,
        detail: 'no member is directly connected, so none can tell how it sees this host',
        remedy: `if a member has a new address, run \`violin join TOKEN --via ADDRESS\` with any invite of this mesh; otherwise open TCP port ${tcpPort} on one member (docs/guides/sites.md)`
      }
    ]
  const where =
    outside.length > 0 ? '' : '; all connected members have private addresses, perhaps behind the same NAT'
  return [udpFinding(respondents, ownAddresses, udpPort, where), tcpFinding(respondents, tcpPort)]
}

function udpFinding(
  views: readonly OutsideView[],
  ownAddresses: readonly string[],
  port: number,
  where: string
): Finding {
  const outsideEndpoints = views.flatMap(({ udp }) => udp ?? [])
  const finding = (ok: boolean, detail: string, remedy = ''): Finding => ({
    name: 'frames (UDP)',
    ok,
    detail: `${detail}${where}`,
    remedy
  })
  const [first] = outsideEndpoints
  if (first === undefined && !views.some(({ takesUdp }) => takesUdp))
    return finding(true, 'not measured: this needs a connected member that has an address without a NAT')
  if (first === undefined)
    return finding(
      false,
      'no datagram reaches a member: frames pass over TCP, which is slower',
      'allow outbound UDP to ports 4780 and 4790 to 4889'
    )
  if (ownAddresses.includes(first.ip) && first.port === port)
    return finding(true, 'no NAT: frames pass directly')
  const endpoints = new Set(outsideEndpoints.map((endpoint) => `${endpoint.ip}:${endpoint.port}`))
  if (endpoints.size > 1)
    return finding(
      true,
      `symmetric NAT at ${first.ip}: frames pass directly to public members, otherwise a member relays them`
    )
  return finding(
    true,
    outsideEndpoints.length === 1
      ? `NAT at ${first.ip}; a second member would show its kind`
      : `NAT at ${first.ip} with one outside port for all destinations: frames pass directly to most hosts`
  )
}

function tcpFinding(views: readonly OutsideView[], port: number): Finding {
  const reaching = views.find(({ acceptsTcp }) => acceptsTcp)
  const name = `inbound TCP port ${port}`
  if (reaching !== undefined)
    return {
      name,
      ok: true,
      detail: `${reaching.member} can connect: new members can join through this host`,
      remedy: ''
    }
  const members = views.map(({ member }) => member).join(', ')
  // A closed port is no failure while other members are reachable, and the listed members are.
  return {
    name,
    ok: true,
    detail: `closed for ${members}: this host connects to others, and a member relays where neither end can`,
    remedy: `to make it reachable, forward TCP port ${port} and UDP ports 4780 and 4790 to 4889 to it, or set "mapPorts" (docs/guides/sites.md)`
  }
}
