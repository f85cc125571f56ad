/**
 * Generates the packet filter of an exit, as commands for nft(8). Its table only marks the packets that may pass, and
 * the table of the door drops all others (jetway-rules.ts). So the exit is closed when this table is lost.
 */
import { isIpv6 } from '../layout/addresses.ts'
import { exitProbe, exitResolver, notInternet } from '../networks/exits.ts'
import { attachedPrefix, jetwayPrefix } from './interface-names.ts'

/** Firewall mark of the packets that an exit carries. Tailscale, Kubernetes and Cilium use only higher bits. */
export const carriedMark = 0x77

/** Port of the name server to which an exit passes the queries for {@link exitResolver}. */
export const exitDnsPort = 4753

export interface ExitSide {
  readonly device: string
  /** The subnets of the private network. */
  readonly subnets: readonly string[]
  /** The IPv4 address of the exit in the private network. */
  readonly address: string
  /** Networks of its site to which the host offers routes. */
  readonly routes: readonly string[]
  /** Networks that members must not reach, besides those that are not the Internet. */
  readonly closed: readonly string[]
  readonly forwardsIpv6: boolean
}

export function exitTableOf(device: string): string {
  return `violin_${device}_exit`
}

/** Returns rules that replace the table of an exit. */
export function exitRules({ device, subnets, address, routes, closed, forwardsIpv6 }: ExitSide): string[] {
  const table = `inet ${exitTableOf(device)}`
  const from = `iifname "${device}"`
  const refuse = 'reject with icmpx admin-prohibited'
  const allClosed = [...notInternet.ipv4, ...notInternet.ipv6, ...closed]
  const toSite = routes.map((route) => `${from} ip daddr ${route} accept`)
  const dns = 'meta l4proto { tcp, udp } th dport'
  return [
    `add table ${table}`,
    `delete table ${table}`,
    `add table ${table}`,
    // Without forwarding, the kernel would drop these packets silently, and programs would not fall back to IPv4.
    ...chain(table, 'ipv6', 'filter hook prerouting priority -10', [
      ...(forwardsIpv6
        ? []
        : [`${from} ip6 daddr 2000::/3 fib daddr type != local reject with icmpv6 no-route`])
    ]),
    ...chain(table, 'names', 'nat hook prerouting priority -110', [
      `${from} ip daddr { ${exitProbe.network}, ${exitResolver} } ${dns} 53 dnat ip to ${address}:${exitDnsPort}`
    ]),
    ...chain(table, 'input', 'filter hook input priority -10', [
      `${from} ip daddr ${address} ${dns} ${exitDnsPort} ct status ! dnat drop`,
      ...toSite,
      `${from} fib daddr type local fib daddr . iif type != local ${refuse}`
    ]),
    ...chain(table, 'forward', 'filter hook forward priority -20', [
      `oifname "${device}" ct direction reply meta mark set ${carriedMark} accept`,
      ...matching('saddr', subnets).map((packets) => `iifname != "${device}" ${packets} drop`),
      `iifname != "${device}" accept`,
      // For a container or the site (forward-rules.ts).
      `meta mark ${carriedMark} accept`,
      ...toSite,
      ...[attachedPrefix, jetwayPrefix].map((prefix) => `oifname "${prefix}*" ${refuse}`),
      // Such a packet would leave with its private source address.
      'ct state invalid drop',
      // Another program has redirected the packet, as Docker does for the published ports of this host.
      `ct status dnat ${refuse}`,
      ...matching('daddr', allClosed).map((packets) => `${packets} ${refuse}`),
      ...matching('saddr', subnets).map((packets) => `${packets} meta mark set ${carriedMark}`)
    ]),
    // This chain is the last one, so a test is answered only if the other firewalls of the host have passed it.
    ...chain(table, 'probes', 'filter hook forward priority 2147483646', [
      `${from} ip daddr ${exitProbe.network} tcp dport ${exitProbe.port} reject with tcp reset`,
      `${from} ip daddr { ${exitProbe.network}, ${exitResolver} } drop`
    ]),
    ...chain(table, 'postrouting', 'nat hook postrouting priority 100', [
      ...toSite,
      `${from} meta mark ${carriedMark} ct status ! dnat masquerade`
    ])
  ]
}

/** Returns the commands that add a chain with its rules. It accepts the packets that match none. */
export function chain(table: string, name: string, type: string, rules: readonly string[]): string[] {
  return [
    `add chain ${table} ${name} { type ${type}; policy accept; }`,
    ...rules.map((rule) => `add rule ${table} ${name} ${rule}`)
  ]
}

/** Returns one match for each family of which there are networks. */
export function matching(field: 'saddr' | 'daddr', networks: readonly string[]): string[] {
  const families = Map.groupBy(new Set(networks), (network) => (isIpv6(network) ? 'ip6' : 'ip'))
  return [...families].map(([family, all]) => `${family} ${field} { ${all.join(', ')} }`)
}
