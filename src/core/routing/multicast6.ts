/**
 * Generates the script that forwards IPv6 multicast through a router, because images with FRR 8.4 have no pim6d.
 * smcroute forwards along the tree of multicast-tree.ts. On vLANs without another router, a packet filter passes only
 * groups with listeners, which it learns from MLD reports. The script can run again when the tree changes. Pure.
 */
import { addressOf } from '../layout/addresses.ts'
import type { Spec, SpecEntity, SpecNic } from '../spec/spec.ts'
import { multicastTree, canForwardMulticast6, transitLans } from './multicast-tree.ts'

/** Interval of MLD queries. */
const queryIntervalSeconds = 10
/** A listener expires this long after its last report: two may be lost. */
const listenerTimeoutSeconds = 35
/** Maximum number of groups with listeners on one vLAN; further groups are not forwarded. */
const maxGroups = 4096
/** Groups read from one MLDv2 report; the next query finds the others. */
const maxRecordsPerReport = 4
/** Pause before a program that ended is restarted. */
const restartSeconds = 1
/**
 * Routing table for multicast. smcroute uses the same number for both families, and pimd has the first table of IPv4.
 */
const table = 6

/** Required programs, with their Debian packages. */
const programs = { smcrouted: 'smcroute', nft: 'nftables', socat: 'socat' }

/** Process groups started by the script, and the configuration of smcroute. */
const pidsPath = '/run/multicast6.pids'
const confPath = '/run/multicast6.conf'
/** Name of the instance for `smcroutectl -i`. */
const identity = 'multicast6'

/**
 * General Query of MLDv1 (RFC 2710, 3.1) with a response delay of one second. Listeners reply in MLDv1: one message per
 * group, with the group at a fixed offset, which a packet filter can read.
 */
const query = `\\202\\0\\0\\0\\003\\350${'\\0'.repeat(18)}`
/** Socket option IPV6_HOPOPTS with a router alert (RFC 2711): listeners ignore queries without it. */
const routerAlert = 'setsockopt=41:54:x3a00050200000100'

/** Returns the script; null for a router that cannot forward IPv6 multicast. */
export function multicast6Script(spec: Spec, self: SpecEntity): string | null {
  if (!canForwardMulticast6(self)) return null
  const tree = multicastTree(spec)
  const branches = tree.get(self.name) ?? []
  const transit = transitLans(tree)
  const leaves = branches.filter(({ lan }) => !transit.has(lan))
  const isForwarding = branches.length > 1
  // A router with IPv4 must not fail here: it is useful even without IPv6 multicast.
  const hasIpv4 = self.nics.some((nic) => addressOf(nic, false) !== undefined)
  return [
    ...Object.entries(programs).map(([program, of]) =>
      requirement(`command -v ${program} >/dev/null`, `its image has no ${program}; build it with ${of}`)
    ),
    requirement(
      '[ -e /proc/net/ip6_mr_vif ]',
      'the kernel of this host is built without CONFIG_IPV6_MROUTE; name another by on:, or leave ipv6: or multicast: out',
      hasIpv4 ? 0 : 1
    ),
    `if [ -e ${pidsPath} ]; then`,
    `  while read -r pid; do kill -- -$pid 2>/dev/null || true; done <${pidsPath}`,
    `  rm ${pidsPath}`,
    'fi',
    `nft -f - <<'end'`,
    packetFilter(isForwarding ? leaves : []),
    'end',
    ...(isForwarding ? [...startForwarder(branches), ...startQuerier(leaves)] : []),
    ''
  ].join('\n')
}

/** Returns a check that prints the reason if it fails. */
function requirement(test: string, otherwise: string, status = 1): string {
  return `${test} || { echo 'it can forward no IPv6 multicast: ${otherwise}'; exit ${status}; }`
}

/** Starts smcroute, which forwards packets from each branch to all others, and ignores other vNICs. */
function startForwarder(branches: readonly SpecNic[]): string[] {
  const names = branches.map(({ name }) => name)
  return [
    `cat >${confPath} <<'end'`,
    ...names.map((name) => `phyint ${name} enable`),
    ...names.map(
      (name) => `mroute from ${name} group ff00::/8 to ${names.filter((other) => other !== name).join(' ')}`
    ),
    'end',
    // Busybox's `ip` does not support `mrule`.
    `/sbin/ip -6 mrule del lookup ${table} 2>/dev/null || true`,
    `/sbin/ip -6 mrule add lookup ${table}`,
    ...startLoop(`smcrouted -n -N -t ${table} -i ${identity} -f ${confPath}; sleep ${restartSeconds}`)
  ]
}

/** Starts the periodic MLD queries on vLANs without another router. */
function startQuerier(leaves: readonly SpecNic[]): string[] {
  if (leaves.length === 0) return []
  const each = leaves.map(
    ({ name }) => `printf "${query}" | socat -u - "IP6-SENDTO:[ff02::1%${name}]:58,${routerAlert}"`
  )
  return startLoop(`${each.join('; ')}; sleep ${queryIntervalSeconds}`)
}

/** Repeats a command in the background, in its own process group, which the next run of the script kills. */
function startLoop(round: string): string[] {
  return [`setsid sh -c 'while :; do ${round}; done' </dev/null >/dev/null 2>&1 &`, `echo $! >>${pidsPath}`]
}

/**
 * Returns the nftables rules that record the listeners of each vLAN and drop packets for other groups. Packets from
 * link-local addresses must not be forwarded (RFC 4291, 2.5.6).
 */
function packetFilter(leaves: readonly SpecNic[]): string {
  const name = 'table ip6 violin_multicast'
  const sets = leaves.map(
    (_, at) =>
      `  set on${at} { typeof @nh,192,128; size ${maxGroups}; flags dynamic,timeout; timeout ${listenerTimeoutSeconds}s; }`
  )
  const reportRules = leaves.flatMap(({ name: nic }, at) => [
    `    iifname "${nic}" ip6 hoplimit 1 icmpv6 type mld-listener-report update @on${at} { @th,64,128 }`,
    ...Array.from({ length: maxRecordsPerReport }, (_unused, record) => `    ${reportRule(nic, at, record)}`)
  ])
  const forwardRules = leaves.map(
    ({ name: nic }, at) => `    oifname "${nic}" ip6 daddr ff00::/8 @nh,192,128 != @on${at} drop`
  )
  return [
    name,
    `delete ${name}`,
    `${name} {`,
    ...sets,
    '  chain heard {',
    '    type filter hook prerouting priority raw; policy accept;',
    ...reportRules,
    '  }',
    '  chain passed {',
    '    type filter hook forward priority filter; policy accept;',
    '    ip6 saddr fe80::/10 ip6 daddr ff00::/8 drop',
    ...forwardRules,
    '  }',
    '}'
  ].join('\n')
}

/**
 * Returns the rule for one record of an MLDv2 report (RFC 3810, 5.2), which hosts send when they join a group before
 * the first query. The record has a fixed offset if the records before it have no sources.
 */
function reportRule(nic: string, at: number, record: number): string {
  const bitsOf = (index: number): number => (8 + index * 20) * 8
  const before = Array.from({ length: record }, (_, index) => `@th,${bitsOf(index) + 16},16 0`)
  const begin = bitsOf(record)
  return [
    `iifname "${nic}" ip6 hoplimit 1 icmpv6 type mld2-listener-report`,
    ...before,
    // Record types of listeners: include, exclude, change to exclude, allow. A change to include without sources is a
    // leave.
    `@th,${begin},8 { 1, 2, 4, 5 }`,
    `update @on${at} { @th,${begin + 32},128 }`
  ].join(' ')
}
