/**
 * Generates what a host needs to use an exit: routing rules that lead its Internet traffic to a table of its own, and a
 * packet filter, the guard, that blocks every other way. Neither depends on the interface or on a process. Both let the
 * mesh's own traffic pass, by its ports or by a firewall mark.
 */
import { isIpv6, withoutPrefixLength } from '../layout/addresses.ts'
import { exitProbe, exitResolver, notInternet } from '../networks/exits.ts'
import { chain, matching } from './exit-rules.ts'
import { attachedPrefix } from './interface-names.ts'
import { bypassMark, meshSelectors } from './mesh-bypass.ts'

export const guardTable = 'violin_exit'
/** The routing table with the default routes through the exit. */
export const exitRouteTable = 4780
/** Marks the routing rules, and the routes that test exits (rtnetlink(7)). */
export const exitProtocol = 219
/** Priority of the first routing rule. Those of Tailscale and wg-quick follow. */
const firstPriority = 4780

export const unblockRemedy = 'to reach the Internet without an exit: violin network exit off'

/** Networks that a host still reaches directly. Other reserved IPv6 prefixes can lead to the Internet, as NAT64 does. */
const localNetworks = [...notInternet.ipv4, 'fc00::/7', 'fe80::/10', 'ff00::/8']

export interface GuardedHost {
  /** The subnets of the private network. */
  readonly subnets: readonly string[]
  /** The addresses of this host in the private network. */
  readonly addresses: readonly string[]
  /** The ports of this host's daemon and trunks, such as `4780` and `4790-4889`. */
  readonly ownPorts: readonly string[]
}

/** Returns commands for nft(8) that replace the rules of the guard. */
export function guardRules({ subnets, addresses, ownPorts }: GuardedHost): string[] {
  const table = `inet ${guardTable}`
  const inside = `"${attachedPrefix}*"`
  const query = 'meta l4proto { tcp, udp } th dport'
  const exempt = [`oifname "lo" accept`, `oifname ${inside} accept`, `meta mark ${bypassMark} accept`]
  const local = matching('daddr', [...localNetworks, ...subnets]).map((packets) => `${packets} accept`)
  const refuse = ['meta l4proto tcp reject with tcp reset', 'reject with icmpx admin-prohibited']
  const own = addresses.map(withoutPrefixLength)
  return [
    `add table ${table}`,
    `flush table ${table}`,
    // The ports on which this host has accepted connections. They stay when the rules are replaced.
    `add set ${table} servers { type inet_service; flags dynamic; size 65536; }`,
    ...chain(table, 'names', 'nat hook output priority -110', [
      ...exempt,
      `meta nfproto ipv4 ${query} 53 dnat ip to ${exitResolver}`
    ]),
    ...chain(table, 'output', 'filter hook output priority -10', [
      ...exempt,
      `meta skuid 0 udp sport { ${ownPorts.join(', ')} } accept`,
      `ip daddr ${exitResolver} accept`,
      `${query} { 53, 853 } reject with icmpx admin-prohibited`,
      ...local,
      // A connection through the exit survives a moment without the routing rules.
      ...matching('saddr', own).map((packets) => `${packets} drop`),
      // No rule passes a SYN alone, so these two cannot open a connection.
      'tcp flags & (syn | ack) == syn | ack add @servers { tcp sport } accept',
      'tcp flags & syn == 0 tcp sport @servers accept',
      'udp sport 68 udp dport 67 accept',
      'icmp type echo-reply accept',
      'icmpv6 type { echo-reply, nd-neighbor-solicit, nd-neighbor-advert } accept',
      ...refuse
    ]),
    ...chain(table, 'forward', 'filter hook forward priority -10', [
      `oifname ${inside} accept`,
      'ct direction reply ct status dnat accept',
      `iifname != ${inside} ct status ! dnat ${query} { 53, 853 } reject with icmpx admin-prohibited`,
      ...local,
      ...refuse
    ]),
    // While the interface is gone, packets for the private network would take the default route.
    ...chain(table, 'postrouting', 'filter hook postrouting priority -10', [
      ...exempt,
      ...matching('daddr', [...subnets, exitResolver]).map((packets) => `${packets} drop`)
    ]),
    ...chain(table, 'source', 'nat hook postrouting priority 90', [
      `oifname ${inside} ip daddr ${exitResolver} masquerade`
    ]),
    // Otherwise the LAN could inject packets into connections through the exit (CVE-2019-14899).
    ...chain(
      table,
      'prerouting',
      'filter hook prerouting priority -300',
      matching('daddr', own).map((packets) => `iifname != "lo" iifname != ${inside} ${packets} drop`)
    )
  ]
}

/** Returns the command that lets the existing connections to these TCP ports of this host continue; none without ports. */
export function serverPortsRules(ports: readonly number[]): string[] {
  return ports.length === 0 ? [] : [`add element inet ${guardTable} servers { ${ports.join(', ')} }`]
}

/**
 * Returns the routing rules of one family, as commands for ip(8). Packets with a source address outside the private
 * network keep their usual routes, and the guard decides on them. So answers to incoming connections need no mark, and
 * the reverse path filter works without `src_valid_mark`.
 */
export function routingRules({ subnets, addresses, ownPorts }: GuardedHost, ipv6: boolean): string[] {
  const ofFamily = (all: readonly string[]): string[] => all.filter((one) => isIpv6(one) === ipv6)
  const end = firstPriority + 5
  const skip = `goto ${end}`
  const lookUp = `lookup ${exitRouteTable}`
  const steps = [
    meshSelectors(ownPorts).map((packets) => `${packets} ${skip}`),
    ofFamily([...new Set([...localNetworks, ...subnets, exitProbe.network])]).map((to) => `to ${to} ${skip}`),
    [
      ...ofFamily([exitResolver]).map((to) => `to ${to} ${lookUp}`),
      ...ofFamily(addresses).map((from) => `from ${withoutPrefixLength(from)} ${lookUp}`)
    ],
    (ipv6 ? ['from ::/1', 'from 8000::/1'] : ['not from 0.0.0.0/32']).map((bound) => `${bound} ${skip}`),
    [lookUp],
    ['nop']
  ]
  const commands = steps.flatMap((rules, step) =>
    rules.map((rule) => `rule add priority ${firstPriority + step} protocol ${exitProtocol} ${rule}`)
  )
  // The kernel ignores a `goto` until its target exists.
  return [...commands.slice(-1), ...commands.slice(0, -1)]
}
