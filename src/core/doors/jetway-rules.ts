/**
 * Generates the packet filters of doors as commands for nft(8), one a line. A jetway with address translation has rules
 * in two places. The first is its own network namespace, which the vLAN's addresses never leave. The second is the
 * host, which sees only one address of the jetway.
 */
import { carriedMark, chain, matching } from './exit-rules.ts'
import { bypassMark } from './mesh-bypass.ts'
import { notInternet } from '../networks/exits.ts'

/**
 * Networks that never count as outside, whatever the routes: this network, loopback, link-local (with the metadata
 * services of clouds), multicast, reserved.
 */
const neverOutside = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/4', '240.0.0.0/4'] as const
/** Routes of a VPN for all traffic: together they replace the default route. */
const halves: ReadonlySet<string> = new Set(['0.0.0.0/1', '128.0.0.0/1'])

/** Interfaces in a jetway's namespace: to the vLAN, and to the host. */
export const namespaceInterfaces = { lan: 'lan', out: 'out' } as const

/** Both ends of the link between a host and a jetway's namespace. */
export interface TransitLink {
  readonly host: string
  readonly inner: string
}

/** Number of available links, each a network of two addresses from the lower half of the link-local range. */
export const maxTransitLinks = 8_192
export const transitPrefixLength = 30

/**
 * Returns the MAC address of a jetway's interface on the host. It is set explicitly, because udev would replace a random
 * one after neighbours have learnt it. It is high, because a bridge takes the lowest address of its ports as its own.
 */
export function hostSideMac(mac: string): string {
  return `fe${mac.slice(2)}`
}

/** Returns whether a kernel, such as `5.10.0-35-amd64`, is older than nftables' `flags owner` (Linux 5.12). */
export function lacksOwnedTables(release: string): boolean {
  const [major = 0, minor = 0] = release.split('.').map((part) => Number.parseInt(part, 10))
  return major < 5 || (major === 5 && minor < 12)
}

/** Returns the n-th of {@link maxTransitLinks}. */
export function transitLink(n: number): TransitLink {
  const base = (n % maxTransitLinks) * 4
  const address = (host: number): string => `169.254.${(base + host) >> 8}.${(base + host) & 0xff}`
  return { host: address(1), inner: address(2) }
}

/** The host's side of a jetway. */
export interface HostSide {
  /** Name of the table. */
  readonly table: string
  /** The host's end of the link. */
  readonly device: string
  readonly transit: TransitLink
  /** Networks of the host that the jetway can reach, as CIDR; `host`: the host itself. */
  readonly reach: readonly string[]
}

/**
 * Returns the rules of the host. They permit only traffic to the outside, and its answers. The kernel deletes the table
 * when the process that owns it ends.
 */
export function hostRules({ table, device, transit, reach }: HostSide): string[] {
  const networks = reach.filter((network) => network !== 'host')
  const isHostOpen = reach.includes('host')
  return [
    `add table inet ${table} { flags owner; }`,
    `add set inet ${table} own { type ipv4_addr; flags interval; auto-merge; }`,
    `add chain inet ${table} forward { type filter hook forward priority -10; policy accept; }`,
    `add rule inet ${table} forward iifname "${device}" ip saddr != ${transit.inner} drop`,
    `add rule inet ${table} forward iifname "${device}" meta nfproto != ipv4 drop`,
    // An invalid packet would leave without its translation.
    `add rule inet ${table} forward iifname "${device}" ct state invalid drop`,
    ...networks.map(
      (network) => `add rule inet ${table} forward iifname "${device}" ip daddr ${network} accept`
    ),
    `add rule inet ${table} forward iifname "${device}" ip daddr @own drop`,
    `add rule inet ${table} forward oifname "${device}" ct state established,related accept`,
    `add rule inet ${table} forward oifname "${device}" drop`,
    `add chain inet ${table} input { type filter hook input priority -10; policy accept; }`,
    `add rule inet ${table} input iifname "${device}" ${isHostOpen ? `ip saddr != ${transit.inner} ` : ''}drop`,
    `add chain inet ${table} postrouting { type nat hook postrouting priority 100; policy accept; }`,
    `add rule inet ${table} postrouting ip saddr ${transit.inner} oifname != "${device}" masquerade`
  ]
}

/** Returns the command that updates the list of the host's own networks. */
export function hostNetworksCommand(table: string, routes: readonly string[]): string {
  const hostNetworks = new Set([
    ...neverOutside,
    ...routes.filter((to) => to !== 'default' && !halves.has(to))
  ])
  return `flush set inet ${table} own; add element inet ${table} own { ${[...hostNetworks].join(', ')} }`
}

/**
 * Returns the rules of the jetway's own namespace. Outgoing packets get one source address, and only answers can enter.
 */
export function namespaceRules(): string[] {
  const { lan, out } = namespaceInterfaces
  return [
    'add table inet jetway',
    'add chain inet jetway forward { type filter hook forward priority 0; policy drop; }',
    `add rule inet jetway forward iifname "${lan}" oifname "${out}" meta nfproto ipv4 ct state != invalid accept`,
    `add rule inet jetway forward iifname "${out}" oifname "${lan}" ct state established,related accept`,
    'add chain inet jetway input { type filter hook input priority 0; policy drop; }',
    `add rule inet jetway input iifname "${lan}" icmp type echo-request accept`,
    'add rule inet jetway input ct state established,related accept',
    'add chain inet jetway postrouting { type nat hook postrouting priority 100; policy accept; }',
    `add rule inet jetway postrouting oifname "${out}" masquerade`
  ]
}

/** Returns further rules for the namespace of `up --internet`. {@link hostNetworksCommand} fills their set. */
export function internetRules(): string[] {
  const { lan } = namespaceInterfaces
  // A rejection lets a program fail at once.
  const rejected = ['@own', `{ ${notInternet.ipv4.join(', ')} }`]
  return [
    'add set inet jetway own { type ipv4_addr; flags interval; auto-merge; }',
    ...rejected.map(
      (networks) => `insert rule inet jetway forward iifname "${lan}" ip daddr ${networks} reject`
    ),
    `add rule inet jetway input iifname "${lan}" meta l4proto { tcp, udp } th dport 53 accept`
  ]
}

/** The interface of an attached host. */
interface AttachedSide extends Pick<HostSide, 'table' | 'device' | 'reach'> {
  /** IPv4 network of its vLAN. */
  readonly subnet: string | null
  /** The ports of this host's daemon and trunks, such as `4780` and `4790-4889`. */
  readonly ownPorts: readonly string[]
}

/**
 * Returns the rules for an attached host's interface: the vLAN can reach the host itself, and the host's other networks
 * that `reach` lists. Packets arrive there with the host's own address, so these networks need no route back. On an
 * exit, a further table marks the packets that pass, too (exit-rules.ts).
 * Trunks and daemons cannot use the interface: a tunnel through itself looks like a direct path, and floods.
 */
export function attachedRules({ table, device, reach, subnet, ownPorts }: AttachedSide): string[] {
  const permitted = subnet === null ? [] : reach.map((to) => `ip saddr ${subnet} ip daddr ${to}`)
  const answers = `add rule inet ${table} forward oifname "${device}" ct state established,related accept`
  return [
    `add table inet ${table} { flags owner; }`,
    `add chain inet ${table} forward { type filter hook forward priority -10; policy accept; }`,
    // An invalid packet would leave without its translation.
    ...permitted.map(
      (packets) => `add rule inet ${table} forward iifname "${device}" ${packets} ct state != invalid accept`
    ),
    ...['iifname', 'oifname'].map(
      (side) => `add rule inet ${table} forward ${side} "${device}" meta mark ${carriedMark} accept`
    ),
    `add rule inet ${table} forward iifname "${device}" drop`,
    ...(permitted.length === 0 ? [] : [answers]),
    `add rule inet ${table} forward oifname "${device}" drop`,
    `add chain inet ${table} output { type filter hook output priority -10; policy accept; }`,
    ...[
      `meta skuid 0 udp sport { ${ownPorts.join(', ')} }`,
      `meta mark ${bypassMark} tcp flags & (syn | ack) == syn`
    ].map((packets) => `add rule inet ${table} output oifname "${device}" ${packets} drop`),
    ...(permitted.length === 0
      ? []
      : [`add chain inet ${table} postrouting { type nat hook postrouting priority 100; policy accept; }`]),
    ...permitted.map(
      (packets) => `add rule inet ${table} postrouting oifname != "${device}" ${packets} masquerade`
    )
  ]
}

/** Returns further rules for a host that is the default route of machines. They fail at once instead of timing out. */
export function deadEndRules(table: string, device: string, subnet: string): string[] {
  return [
    `add chain inet ${table} prerouting { type filter hook prerouting priority -150; policy accept; }`,
    `add rule inet ${table} prerouting iifname "${device}" meta pkttype host ip daddr != ${subnet} reject with icmp type net-unreachable`
  ]
}

/** Returns the rules for a port of a host's bridge: all frames pass except those from and to the host itself. */
export function bridgeRules({
  table,
  device,
  reach
}: Pick<HostSide, 'table' | 'device' | 'reach'>): string[] {
  const drops = [
    `add rule bridge ${table} input iifname "${device}" drop`,
    `add rule bridge ${table} output oifname "${device}" drop`
  ]
  return [
    `add table bridge ${table} { flags owner; }`,
    `add chain bridge ${table} input { type filter hook input priority 0; policy accept; }`,
    `add chain bridge ${table} output { type filter hook output priority 0; policy accept; }`,
    ...(reach.includes('host') ? [] : drops)
  ]
}

/** Multicast, broadcast and link-local addresses, at which a packet reaches only the interface where it arrives. */
const ofLink = ['224.0.0.0/4', '255.255.255.255', 'ff00::/8', 'fe80::/10'] as const

/**
 * Returns further rules for a private network, whose members reach the host only within `networks`: the joined subnets and
 * the offered routes. Linux would accept packets for the addresses of all its interfaces.
 */
export function memberInputRules(table: string, device: string, networks: readonly string[]): string[] {
  // One rule for each network, because a set rejects networks that overlap.
  const open = networks.flatMap((network) => matching('daddr', [network]))
  // After the chain of an exit, which rejects such packets.
  return chain(`inet ${table}`, 'input', 'filter hook input priority -5', [
    `iifname != "${device}" accept`,
    ...[...open, ...matching('daddr', ofLink)].map((packets) => `${packets} accept`),
    // A DNS query that is redirected to an exit gets its answer at the address of the LAN.
    'ct direction reply accept',
    // The operator may translate an open address to another one of this host.
    ...open.map((packets) => `ct status dnat ct original ${packets} accept`),
    'drop'
  ])
}
