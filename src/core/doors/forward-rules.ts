/**
 * Generates the packet filter for the containers and the site of a member, as commands for nft(8). As that of an exit, its
 * table only marks the packets that may pass, and the table of the door drops all others (jetway-rules.ts).
 */
import { overlapsText } from '../ip/networks.ts'
import type { RoutePair } from '../networks/mapped-routes.ts'
import { exitProbe } from '../networks/exits.ts'
import { routerProbeNetwork } from '../networks/routers.ts'
import { carriedMark, chain, matching } from './exit-rules.ts'
import { attachedPrefix, jetwayPrefix } from './interface-names.ts'
import { bypassMark } from './mesh-bypass.ts'

export interface ForwardSide {
  readonly device: string
  /** Of the member in the private network. */
  readonly addresses: readonly string[]
  /** The subnets that it has joined. */
  readonly subnets: readonly string[]
  /** The routes to other sites that it has installed. */
  readonly accepted: readonly string[]
  /** The subnets within those routes that it reaches in another way. */
  readonly excepted: readonly string[]
  /** The accepted routes whose routers it probes. */
  readonly probed: readonly string[]
  /** The bridges of its containers. */
  readonly bridges: readonly string[]
  readonly routes: readonly RoutePair[]
  /** The local subnets of those routes whose hosts may open connections. */
  readonly site: readonly string[]
  /** The link to one of its subnets has no carrier, so it answers no probe. */
  readonly hasLostLan?: boolean
}

/** Counts the packets to the subnets of {@link ForwardSide.probed}. */
export const usageChain = 'usage'

const routerProbe = `ip daddr ${routerProbeNetwork} tcp dport ${exitProbe.port}`
const pass = `meta mark set ${carriedMark} accept`

export function forwardTableOf(device: string): string {
  return `violin_${device}_fwd`
}

/** Returns rules that replace the table of a member; none: it needs no table. */
export function forwardRules(side: ForwardSide): string[] {
  if (side.bridges.length + side.routes.length + side.probed.length === 0) return []
  const table = `inet ${forwardTableOf(side.device)}`
  const { from, to, fromSite, fromContainers } = matchesOf(side)
  const mapped = side.routes.filter(
    ({ local, offered }) => local !== offered && !side.subnets.some((own) => overlapsText(own, offered))
  )
  const inwards = mapped.map(
    ({ local, offered }) =>
      `${from} ip daddr ${offered} dnat ip prefix to ip daddr map { ${offered} : ${local} }`
  )
  const outwards = mapped.map(
    ({ local, offered }) => `${to} ip saddr ${local} snat ip prefix to ip saddr map { ${local} : ${offered} }`
  )
  return [
    `add table ${table}`,
    `delete table ${table}`,
    `add table ${table}`,
    ...chain(table, 'sources', 'filter hook prerouting priority -150', sourceRules(side)),
    ...chain(table, 'prerouting', 'nat hook prerouting priority -110', inwards),
    // firewalld accepts every translated packet, which would open all ports of the router.
    ...chain(
      table,
      'input',
      'filter hook input priority -30',
      all(from, translatedFrom(mapped.map(({ offered }) => offered)), 'ip protocol != icmp drop')
    ),
    ...chain(table, 'forward', 'filter hook forward priority -30', markingRules(side)),
    ...chain(
      table,
      usageChain,
      'filter hook postrouting priority 0',
      all(to, matching('daddr', side.probed), 'counter')
    ),
    ...chain(table, 'postrouting', 'nat hook postrouting priority 90', [
      ...outwards,
      // The first translation counts. This one changes nothing, and so keeps a router from masquerading its LAN here.
      ...all(to, fromSite, 'snat ip to ip saddr'),
      ...all(to, fromContainers, 'masquerade')
    ])
  ]
}

function sourceRules(side: ForwardSide): string[] {
  const { from, fromSite, fromContainers } = matchesOf(side)
  const answers = all(fromContainers, 'ct status dnat ct direction reply', otherSites('daddr', side))
  return [
    ...(side.hasLostLan === true ? [`${from} ${routerProbe} drop`] : []),
    // The uplink or a container must not pose as a host of the site.
    ...all('iifname != "lo"', fromSite, 'fib saddr . iif oif missing drop'),
    // A container answers where the request arrived.
    ...all(translatedFrom([...side.addresses, ...side.site]), 'accept'),
    ...all(answers, `meta mark set ${bypassMark}`)
  ]
}

function markingRules(side: ForwardSide): string[] {
  const { from, to, fromSite, toNetwork, fromContainers, toContainers } = matchesOf(side)
  const betweenSites = all(otherSites('saddr', side), matching('daddr', side.site))
  const unmapped = side.site.filter((subnet) =>
    side.routes.some(({ local, offered }) => local === subnet && offered === subnet)
  )
  // A router's own address on its LAN is part of the route.
  const published = translatedFrom([...side.addresses, ...side.routes.map(({ local }) => local)])
  return [
    `${from} ${routerProbe} reject with tcp reset`,
    // Other firewalls may accept members and sites by their addresses alone.
    ...all(`iifname != "${side.device}"`, [...matching('saddr', side.subnets), ...betweenSites], 'drop'),
    // The mark would open the other door, too.
    ...all([`${from} oifname`, `${to} iifname`], [`"${attachedPrefix}*"`, `"${jetwayPrefix}*"`], 'accept'),
    // Each router of a site may see only one direction of a connection, whose packets then count as invalid.
    ...all(to, matching('saddr', unmapped), otherSites('daddr', side), pass),
    ...all(from, otherSites('saddr', side), matching('daddr', unmapped), pass),
    // Any other invalid packet would leave without its translation.
    'ct state invalid accept',
    ...all(to, fromSite, pass),
    ...all(from, betweenSites, pass),
    ...all(from, toContainers, [...published, 'ct direction reply'], pass),
    ...all(to, fromContainers, [...published, ...all('ct direction original', toNetwork)], pass),
    // The door passes established connections, also those of a site that has lost its permission.
    `${to} ct direction original drop`
  ]
}

/** Each list has alternatives, and an empty one matches no packet. */
type Matches = Record<'from' | 'to', string> &
  Record<'fromSite' | 'toNetwork' | 'fromContainers' | 'toContainers', string[]>

function matchesOf(side: ForwardSide): Matches {
  const { device, bridges, subnets, site } = side
  const containers = bridges.length === 0 ? [] : [`{ ${bridges.map((name) => `"${name}"`).join(', ')} }`]
  const toNetwork = [...matching('daddr', subnets), ...otherSites('daddr', side)]
  return {
    from: `iifname "${device}"`,
    to: `oifname "${device}"`,
    toNetwork,
    fromSite: all(matching('saddr', site), ipv4Only(toNetwork)),
    fromContainers: all('iifname', containers),
    toContainers: all('oifname', containers)
  }
}

/** Matches the addresses that the accepted routes lead to. */
function otherSites(field: 'saddr' | 'daddr', { accepted, excepted }: ForwardSide): string[] {
  const matches = matching(field, accepted)
  return excepted.length === 0 ? matches : all(matches, `ip ${field} != { ${excepted.join(', ')} }`)
}

/** Matches the connections whose destination was in these networks before its translation. */
function translatedFrom(networks: readonly string[]): string[] {
  return all('ct status dnat ct original', matching('daddr', networks))
}

/** Returns a rule for each way to choose one text of each part. */
function all(...parts: readonly (string | readonly string[])[]): string[] {
  return parts
    .map((part) => [part].flat())
    .reduce((rules, texts) => rules.flatMap((rule) => texts.map((text) => `${rule} ${text}`)))
}

function ipv4Only(matches: readonly string[]): string[] {
  return matches.filter((match) => match.startsWith('ip '))
}
