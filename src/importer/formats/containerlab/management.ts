/** The management network of a containerlab file: `eth0` of every node, with its address and the default route. */
import { formatIpv4, hostRange, parseSubnet, type Subnet } from '#core/ip/ipv4.ts'
import { formatIpv6, isHostAddress6, parseIpv6, parseSubnet6 } from '#core/ip/ipv6.ts'
import type { ForeignCommand } from '../../foreign.ts'
import { portNetwork } from '../../network/real-network.ts'
import { mentionsIpv6 } from '../../startup/commands.ts'
import type { ContainerlabFile } from './file.ts'
import { dropsDefaultRoutes } from './frr.ts'
import type { LinkedNode } from './links.ts'

const nic = 'eth0'
const defaultSubnets = { ipv4: '172.20.20.0/24', ipv6: '3fff:172:20:20::/64' } as const
/** Replaces the default subnet in a lab that does not fit into it. */
const largeSubnet = '172.20.0.0/16'

type Family = keyof typeof defaultSubnets
type Line = Pick<ForeignCommand, 'text' | 'chosenAddress'>

/** Returns the IPv4 gateway, which is the host. */
export function gatewayOf(lab: ContainerlabFile, nodes: readonly string[]): string {
  return lab.content.mgmt?.['ipv4-gw'] ?? formatIpv4(hostRange(subnetOf(lab, nodes)).first)
}

/** Returns the vNIC and the commands of each node as Docker sets them: the gateway has the first address, and nodes the next ones. */
export function managementOf(lab: ContainerlabFile, nodes: readonly string[]): Map<string, LinkedNode> {
  const subnet = subnetOf(lab, nodes)
  const { first, last } = hostRange(subnet)
  const gateway = gatewayOf(lab, nodes)
  const taken = new Set([gateway, ...nodes.map((node) => statedAddress(lab, node, 'ipv4'))])
  let next = first
  const choose = (): string | null => {
    while (taken.has(formatIpv4(next))) next++
    return next > last ? null : formatIpv4(next++)
  }
  const ipv6 = ipv6LinesOf(lab, nodes)
  return new Map(
    nodes.map((node) => {
      const { nics, commands } = statedManagementOf(lab, node, subnet.prefix)
      const chosen = statedAddress(lab, node, 'ipv4') === null ? choose() : undefined
      if (chosen === null)
        throw lab.source.errorAt(
          ['mgmt'],
          'has too few addresses for the nodes',
          'choose a larger `ipv4-subnet`'
        )
      const lines = [
        ...(chosen === undefined ? [] : [addressLine(chosen, subnet.prefix)]),
        ...(/^[\d.]+$/.test(gateway) ? defaultRoute(lab, node, 'ip', gateway) : []),
        ...(ipv6.get(node) ?? [])
      ]
      const place = lab.at(['topology', 'nodes', node])
      const added = lines.map((line): ForeignCommand => ({ ...line, place, role: 'setting' }))
      return [node, { nics, commands: [...commands, ...added] }]
    })
  )
}

/**
 * Returns the commands for the IPv6 address and default route of each node. containerlab has none if a file states only an
 * IPv4 subnet. A lab that never mentions IPv6 gets none either, because virtual machines would need the larger image for it.
 */
function ipv6LinesOf(lab: ContainerlabFile, nodes: readonly string[]): Map<string, Line[]> {
  const { 'ipv4-subnet': ipv4, 'ipv6-subnet': stated, 'ipv6-gw': statedGateway } = lab.content.mgmt ?? {}
  const isMentioned = nodes.some(
    (node) =>
      statedAddress(lab, node, 'ipv6') !== null ||
      lab.all(node, 'exec').some(({ value }) => mentionsIpv6([{ text: value, place: lab.at([]) }]))
  )
  const subnet = parseSubnet6(stated ?? (ipv4 == null && isMentioned ? defaultSubnets.ipv6 : ''))
  if (subnet === null) return new Map()
  const addresses = new Map(nodes.map((node) => [node, parseIpv6(statedAddress(lab, node, 'ipv6') ?? '')]))
  // Such an address belongs to a network that exists in Docker, and has an unknown gateway.
  if ([...addresses.values()].some((one) => one !== null && !isHostAddress6(subnet, one))) return new Map()
  const gateway = parseIpv6(statedGateway ?? '') ?? subnet.base + 1n
  const taken = new Set([gateway, ...addresses.values()])
  let next = subnet.base + 1n
  return new Map(
    Array.from(addresses, ([node, address]) => {
      const route = defaultRoute(lab, node, 'ip -6', formatIpv6(gateway))
      if (address !== null) return [node, route]
      while (taken.has(next)) next++
      if (!isHostAddress6(subnet, next))
        throw lab.source.errorAt(
          ['mgmt'],
          'has too few addresses for the nodes',
          'choose a larger `ipv6-subnet`'
        )
      return [node, [addressLine(formatIpv6(next++), subnet.prefix), ...route]]
    })
  )
}

function defaultRoute(lab: ContainerlabFile, node: string, program: string, gateway: string): Line[] {
  return dropsDefaultRoutes(lab, node)
    ? []
    : [{ text: `${program} route add default via ${gateway} dev ${nic}` }]
}

function addressLine(chosenAddress: string, prefix: number): Line {
  return { text: `ip address add ${chosenAddress}/${prefix} dev ${nic}`, chosenAddress }
}

/** Returns the vNIC of a node, and the commands for the addresses that it states. */
function statedManagementOf(lab: ContainerlabFile, node: string, ipv4Prefix: number): LinkedNode {
  const path = ['topology', 'nodes', node]
  const commands = (['ipv4', 'ipv6'] as const).flatMap((family): ForeignCommand[] => {
    const address = statedAddress(lab, node, family)
    if (address === null) return []
    const stated = /\/(\d+)$/.exec(lab.content.mgmt?.[`${family}-subnet`] ?? '')?.[1]
    const prefix = family === 'ipv4' ? ipv4Prefix : (stated ?? defaultSubnets.ipv6.split('/')[1])
    const text = `ip address add ${address}/${prefix} dev ${nic}`
    return [{ text, place: lab.at([...path, `mgmt-${family}`]), role: 'setting' }]
  })
  return { nics: [{ name: nic, network: portNetwork, place: lab.at(path) }], commands }
}

/** Returns whether a node gets `eth0` from the management network, and not from a link or another container. */
export function isManaged(lab: ContainerlabFile, node: string, links: LinkedNode | undefined): boolean {
  return lab.first(node, 'network-mode') === null && links?.nics.some(({ name }) => name === nic) !== true
}

function statedAddress(lab: ContainerlabFile, node: string, family: Family): string | null {
  return lab.content.topology.nodes[node]?.[`mgmt-${family}`] ?? null
}

/** A file that states addresses and no subnet uses a network that exists in Docker. */
function subnetOf(lab: ContainerlabFile, nodes: readonly string[]): Subnet {
  const address = nodes.map((node) => statedAddress(lab, node, 'ipv4')).find((one) => one !== null)
  const usual =
    parseSubnet(address?.replace(/\d+$/, '0/24') ?? '') ?? (parseSubnet(defaultSubnets.ipv4) as Subnet)
  const fits = nodes.length <= usual.size - 4
  return (
    parseSubnet(lab.content.mgmt?.['ipv4-subnet'] ?? '') ??
    (fits ? usual : (parseSubnet(largeSubnet) as Subnet))
  )
}
