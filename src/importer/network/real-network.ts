/**
 * Connections between a lab and the machine that runs it: published ports become a jetway, and so do Docker's bridge and links
 * to the host if the host permits that. An import opens no other connection, but names the command that does.
 */
import { hostRange, parseIpv4, type Subnet } from '#core/ip/ipv4.ts'
import { isHostInterface } from '#core/spec/host-interface.ts'
import {
  isSamePort,
  maxPublishedPorts,
  parsePublishedPort,
  type PublishedPort
} from '#core/spec/published-port.ts'
import { maxEntities } from '#topology/schema.ts'
import type { ForeignCommand, Notes, Place, OutsideLink } from '../foreign.ts'
import type { NameAllocator } from '../name-allocator.ts'
import type { Node } from '../node.ts'

/** Network on which the published ports of all nodes are. */
export const portNetwork = 'mgmt'

/** Interfaces that one lab can give its host. Each needs two processes there. */
const maxHostLinks = 64

/** Addresses on Docker's default bridge, 172.17.0.0/16: its gateway, and one that no container of a lab gets. */
const bridgeGateway = '172.17.0.1'
const portsAddress = '172.17.255.254'

/** Returns the commands that give a container its address on Docker's bridge. `index` counts the containers from 0. */
export function bridgeCommands(
  nic: string,
  index: number,
  hasRoute: boolean,
  place: Place
): ForeignCommand[] {
  const address = `172.17.${(index + 2) >> 8}.${(index + 2) & 255}`
  const route = hasRoute ? [`ip route add default via ${bridgeGateway} dev ${nic}`] : []
  return [
    { text: `ip address add ${address}/16 dev ${nic}`, place, role: 'setting', chosenAddress: address },
    ...route.map((text): ForeignCommand => ({ text, place, role: 'setting' }))
  ]
}

export function hasBridge(nodes: readonly Node[]): boolean {
  return nodes.some(
    ({ foreign, nics }) => foreign.isBridged === true && nics.some(({ network }) => network === portNetwork)
  )
}

const pattern = /^((?:[\d.]+|\[[\da-fA-F:.]+\]):)?(\d+)(?:-(\d+))?:(\d+)(?:-(\d+))?(\/\w+)?$/

/** Returns the jetways for the ports of all nodes, and for their way to the real network; empty: there are none. */
export function jetwaysOf(
  nodes: readonly Node[],
  hostLinks: readonly OutsideLink[],
  lanNames: ReadonlyMap<string, string>,
  naming: NameAllocator,
  notes: Notes
): { readonly jetways?: Readonly<Record<string, unknown>> } {
  const ports: string[] = []
  const published: PublishedPort[] = []
  for (const { name, foreign } of nodes)
    for (const { text, place } of foreign.ports ?? []) {
      const skip = (why: string): void =>
        notes.add(place, 'real network', `port ${text.slice(0, 60)} of ${name} is not published: ${why}`)
      const expanded = expandPorts(text, name)
      if (expanded === null) skip('write it as 8080:80, with the port of the host first')
      for (const one of expanded ?? []) {
        const port = parsePublishedPort(one)
        if (port === null) skip('only TCP and UDP ports from 1 to 65535 are possible')
        else if (published.some((other) => isSamePort(other, port))) skip('another node has the same port')
        else if (ports.length === maxPublishedPorts) skip(`the limit is ${maxPublishedPorts}`)
        else {
          ports.push(one)
          published.push(port)
        }
      }
    }
  const lan = lanNames.get(portNetwork)
  const isBridged = hasBridge(nodes)
  const jetways: Record<string, unknown> = {}
  if (ports.length > 0)
    jetways[naming.entityName('ports', 'ports')] = {
      lan,
      mode: 'ports',
      ports,
      ...(isBridged ? { ip: portsAddress } : {})
    }
  if (isBridged)
    jetways[naming.entityName('bridged', 'bridged')] = { lan, mode: 'nat', ip: bridgeGateway, optional: true }
  for (const { network, hostInterface = '', ip } of hostLinks)
    jetways[naming.entityName(hostInterface, 'host')] = {
      lan: lanNames.get(network),
      mode: 'bridge',
      interface: hostInterface,
      ...(ip === undefined ? {} : { ip }),
      optional: true
    }
  return Object.keys(jetways).length === 0 ? {} : { jetways }
}

/** Returns the link of the host to the management network; empty: the lab leaves no room for it. */
export function managementLinks(
  violin: string,
  ip: string | undefined,
  nodes: readonly Node[],
  subnet: Subnet | undefined
): OutsideLink[] {
  const address = parseIpv4(ip ?? '')
  const place = nodes[0]?.foreign.place
  if (ip === undefined || address === null || subnet === undefined || place === undefined) return []
  const used = nodes.flatMap(({ nics, addresses }) =>
    nics.filter(({ network }) => network === portNetwork).map(({ foreign }) => addresses.get(foreign)?.ip)
  )
  const { first, last } = hostRange(subnet)
  // The jetway of published ports needs an address, too.
  const jetways = nodes.some(({ foreign }) => (foreign.ports ?? []).length > 0) ? 2 : 1
  const hasRoom =
    used.length + jetways <= last - first + 1 && nodes.length + jetways + maxHostLinks <= maxEntities
  const isFree = address >= first && address <= last && !used.includes(address)
  return hasRoom && isFree
    ? [{ network: portNetwork, place, to: 'host', ip, hostInterface: `mgmt-${violin}` }]
    : []
}

/** Returns the links that become interfaces of the host. A vLAN can have only one, as it can have only one bridge. */
export function hostLinksOf(
  outside: readonly OutsideLink[],
  lanNames: ReadonlyMap<string, string>
): OutsideLink[] {
  const networks = new Set(lanNames.keys())
  const names = new Set<string>()
  const links: OutsideLink[] = []
  for (const link of outside) {
    const { network, hostInterface = '' } = link
    if (!isHostInterface(hostInterface) || names.has(hostInterface) || !networks.delete(network)) continue
    names.add(hostInterface)
    links.push(link)
  }
  return links.slice(0, maxHostLinks)
}

/** Adds a note for each link to the outside, with the command that connects it. */
export function noteOutsideLinks(
  outside: readonly OutsideLink[],
  violin: string,
  lanNames: ReadonlyMap<string, string>,
  notes: Notes
): void {
  for (const { network, place, to, ip } of outside) {
    const lan = `${violin}/${lanNames.get(network)}`
    const options = ip === undefined ? '' : ` --ip ${ip}`
    const text =
      to === 'host'
        ? `${lan} is connected to this host only while you run \`violin attach ${lan}${options}\``
        : `${lan} is not connected to ${to.slice(0, 60)}: add a jetway to the vLAN`
    notes.add(place, 'real network', text)
  }
}

/** Returns each port of a range in the notation of VIOLIN; null: not valid, or without a port of the host. */
function expandPorts(text: string, entity: string): string[] | null {
  const [, address = '', first = '', last = first, target = '', lastTarget = target, protocol = ''] =
    pattern.exec(text) ?? []
  const count = Number(last) - Number(first) + 1
  if (first === '' || count < 1 || count !== Number(lastTarget) - Number(target) + 1) return null
  return Array.from(
    { length: Math.min(count, maxPublishedPorts + 1) },
    (_, index) =>
      `${address.toLowerCase()}${Number(first) + index}:${entity}:${Number(target) + index}${protocol === '/tcp' ? '' : protocol}`
  )
}
