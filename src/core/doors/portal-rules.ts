/**
 * Generates the commands for the network namespace of a portal. It has one WireGuard interface, one TAP for each device,
 * and no link to its host. The kernel routes between these, so it resolves neighbours and handles the smaller MTU.
 *
 *     devices ── UDP ── tunnel │ a routing table for each device │ TAP port1, port2 ── vLAN
 *
 * A TAP has the addresses of its device, so that ARP, neighbour discovery and ICMP errors have no other source. Policy
 * rules take precedence over the table `local`, and so packets to these addresses still reach the tunnel.
 */
import { parseNetwork } from '../ip/networks.ts'
import { isIpv6, withoutPrefixLength } from '../layout/addresses.ts'
import type { Exit } from '../networks/exits.ts'
import type { SpecEntity, SpecLan, SpecRoute } from '../spec/spec.ts'
import { chain, matching } from './exit-rules.ts'
import { usageChain } from './forward-rules.ts'

/** Address of every portal inside its tunnel (RFC 2544). It answers DNS queries, and no vLAN sees it. */
export const portalAddress = '198.19.254.53'
/** MTU of the tunnel: 1,500 bytes less the headers of IPv6, UDP and WireGuard. */
export const tunnelMtu = 1_420

const tunnelTable = 1_000
const priority = { portal: 10, device: 20, local: 30 } as const

/** Commands for `ip -4` and `ip -6`. */
export interface FamilyCommands {
  readonly ipv4: readonly string[]
  readonly ipv6: readonly string[]
}

/** The port of a device. */
export interface PortalPort {
  /** From 1; unique among the open ports of the portal. */
  readonly number: number
  readonly entity: Pick<SpecEntity, 'nics' | 'routes'>
  readonly lan: Pick<SpecLan, 'subnet' | 'ipv6'>
}

/** Parameters of the namespace, which new interfaces inherit. */
export const portalSysctls = [
  ['ipv4/ip_forward', '1'],
  ['ipv4/icmp_errors_use_inbound_ifaddr', '1'],
  ['ipv4/conf/all/rp_filter', '0'],
  ['ipv4/conf/default/rp_filter', '0'],
  ['ipv4/conf/all/accept_local', '1'],
  ['ipv4/conf/all/arp_ignore', '1'],
  ['ipv4/conf/all/arp_announce', '2'],
  ['ipv4/conf/all/proxy_arp', '1'],
  ['ipv4/conf/all/accept_redirects', '0'],
  ['ipv6/conf/default/disable_ipv6', '0'],
  ['ipv6/conf/default/accept_dad', '0'],
  ['ipv6/conf/all/forwarding', '1'],
  ['ipv6/conf/all/proxy_ndp', '1'],
  ['ipv6/fwmark_reflect', '1']
] as const

export function portName({ number }: Pick<PortalPort, 'number'>): string {
  return `port${number}`
}

/** Returns the packet filter of the namespace. Packets between two devices pass the vLAN, and so its access rules. */
export function portalRules(tunnel: string): string[] {
  return [
    'add table inet portal',
    'add map inet portal tables { type ifname : mark; }',
    'add chain inet portal prerouting { type filter hook prerouting priority 0; policy accept; }',
    'add rule inet portal prerouting meta nfproto ipv6 meta mark set iifname map @tables',
    'add chain inet portal forward { type filter hook forward priority 0; policy drop; }',
    'add rule inet portal forward tcp flags & syn == syn tcp option maxseg size set rt mtu',
    `add rule inet portal forward iifname "${tunnel}" oifname != "${tunnel}" accept`,
    `add rule inet portal forward iifname != "${tunnel}" oifname "${tunnel}" accept`,
    'add chain inet portal input { type filter hook input priority 0; policy drop; }',
    `add rule inet portal input iifname "${tunnel}" ip daddr ${portalAddress} accept`,
    'add rule inet portal input icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept'
  ]
}

export const portalUsageTable = 'usage'

/** Returns a table that counts the packets of devices to these subnets, and makes the kernel track connections. */
export function portalUsageRules(subnets: readonly string[]): string[] {
  const table = `inet ${portalUsageTable}`
  const counters = matching('daddr', subnets).flatMap((match) => [`${match} counter`, 'ct state new accept'])
  return [`add table ${table}`, ...chain(table, usageChain, 'filter hook forward priority 10', counters)]
}

/** Returns the command that marks packets from a port, so that ICMPv6 errors about them find its routing table. */
export function portMarkRule(port: PortalPort): string {
  return `add element inet portal tables { "${portName(port)}" : ${tableOf(port)} }`
}

export function tunnelCommands(tunnel: string): FamilyCommands {
  return {
    ipv4: [
      'link set lo up',
      `address add ${portalAddress}/32 dev ${tunnel}`,
      `link set ${tunnel} mtu ${tunnelMtu} up`,
      `route add default dev ${tunnel} table ${tunnelTable}`,
      `rule add priority ${priority.portal} to ${portalAddress} lookup local`,
      `rule add priority ${priority.portal} from ${portalAddress} lookup ${tunnelTable}`,
      'rule delete priority 0'
    ],
    ipv6: [
      `route add default dev ${tunnel} table ${tunnelTable}`,
      `rule add priority ${priority.local} lookup local`,
      'rule delete priority 0'
    ]
  }
}

/** Returns the commands that connect the TAP of a port to the tunnel. */
export function openPortCommands(tunnel: string, port: PortalPort): FamilyCommands {
  const name = portName(port)
  const table = tableOf(port)
  return perAddress(port, (address, ipv6) => [
    `link set ${name} up`,
    `address add ${address} dev ${name} noprefixroute${ipv6 ? ' nodad' : ''}`,
    // Neighbour discovery by unicast would otherwise enter the tunnel.
    ...(ipv6 ? [`neighbour add proxy ${withoutPrefixLength(address)} dev ${name}`] : []),
    `route replace unreachable default table ${table}`,
    `route add ${ipv6 ? port.lan.ipv6 : port.lan.subnet} dev ${name} table ${table}`,
    ...port.entity.routes
      .filter(({ to, via }) => isIpv6(via) === ipv6 && to !== 'default')
      .map(({ to, via }) => `route replace ${to} via ${via} dev ${name} onlink table ${table}`),
    ...policyRules(tunnel, port, address).map((rule) => `rule add ${rule}`)
  ])
}

/** Returns the commands that remove what stays after the TAP of a port. */
export function closePortCommands(tunnel: string, port: PortalPort): FamilyCommands {
  return perAddress(port, (address) => [
    ...policyRules(tunnel, port, address).map((rule) => `rule delete ${rule}`),
    `route flush table ${tableOf(port)}`
  ])
}

/** Returns the commands that send all other traffic of a device to an exit; null: nowhere. */
export function exitCommands(port: PortalPort, exit: Exit | null): FamilyCommands {
  return perAddress(port, (_, ipv6) => {
    const via = (ipv6 ? exit?.ipv6 : exit?.ipv4) ?? null
    const route = via === null ? 'unreachable default' : `default via ${via} dev ${portName(port)} onlink`
    return [`route replace ${route} table ${tableOf(port)}`]
  })
}

/** Returns the commands that replace a device's routes to the LANs of sites. Its routes to other vLANs take precedence. */
export function siteRouteCommands(
  port: PortalPort,
  former: readonly SpecRoute[],
  routes: readonly SpecRoute[]
): FamilyCommands {
  const place = `table ${tableOf(port)} metric 1`
  const removed = former.filter(({ to }) => !routes.some((one) => one.to === to))
  const ipv4 = [
    ...removed.map(({ to }) => `route delete ${to} ${place}`),
    ...routes.map(({ to, via }) => `route replace ${to} via ${via} dev ${portName(port)} onlink ${place}`)
  ]
  return { ipv4, ipv6: [] }
}

/** Returns the networks that a device sends into its tunnel. */
export function tunnelledNetworks(
  { routes, device }: Pick<SpecEntity, 'routes' | 'device'>,
  { subnet, ipv6 }: PortalPort['lan'],
  sites: readonly string[] = []
): string[] {
  // Also without IPv6 on the vLAN, because that traffic would otherwise bypass the exit.
  if (device?.exit !== undefined) return ['0.0.0.0/0', '::/0']
  const networks = [subnet ?? '', ipv6 ?? '', ...routes.map(({ to }) => to), ...sites, `${portalAddress}/32`]
  return networks.filter((network) => parseNetwork(network) !== null)
}

function policyRules(tunnel: string, port: PortalPort, withPrefix: string): string[] {
  const address = withoutPrefixLength(withPrefix)
  const table = tableOf(port)
  return [
    `iif ${portName(port)} to ${address} lookup ${tunnelTable}`,
    `iif ${tunnel} from ${address} lookup ${table}`,
    `iif lo ${isIpv6(address) ? `fwmark ${table}` : `from ${address}`} lookup ${table}`
  ].map((rule) => `priority ${priority.device} ${rule}`)
}

function tableOf({ number }: PortalPort): number {
  return tunnelTable + number
}

function perAddress(
  { entity }: PortalPort,
  commandsOf: (address: string, ipv6: boolean) => readonly string[]
): FamilyCommands {
  const family = (ipv6: boolean): readonly string[] => {
    const address = entity.nics[0]?.ips.find((one) => isIpv6(one) === ipv6)
    return address === undefined ? [] : commandsOf(address, ipv6)
  }
  return { ipv4: family(false), ipv6: family(true) }
}
