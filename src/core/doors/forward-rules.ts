/**
 * Generates the packet filter for the containers and the site of a member, as commands for nft(8). As that of an exit, its
 * table only marks the packets that may pass, and the table of the door drops all others (jetway-rules.ts).
 */
import { overlapsText } from '../ip/networks.ts'
import type { RoutePair } from '../networks/mapped-routes.ts'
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
  /** The bridges of its containers. */
  readonly bridges: readonly string[]
  readonly routes: readonly RoutePair[]
  /** The local subnets of those routes whose hosts may open connections. */
  readonly site: readonly string[]
}

const pass = `meta mark set ${carriedMark} accept`

export function forwardTableOf(device: string): string {
  return `violin_${device}_fwd`
}

/** Returns rules that replace the table of a member; none: it needs no table. */
export function forwardRules(side: ForwardSide): string[] {
  const { device, bridges, routes, accepted, addresses } = side
  if (bridges.length + routes.length === 0) return []
  const table = `inet ${forwardTableOf(device)}`
  const [from, to] = [`iifname "${device}"`, `oifname "${device}"`]
  const mapped = routes.filter(
    ({ local, offered }) => local !== offered && !side.subnets.some((own) => overlapsText(own, offered))
  )
  const containers = bridges.length === 0 ? [] : [`{ ${bridges.map((name) => `"${name}"`).join(', ')} }`]
  const [fromContainers, toContainers] = [all('iifname', containers), all('oifname', containers)]
  const toNetwork = matching('daddr', [...side.subnets, ...accepted])
  const isPublished = all('ct status dnat ct original', matching('daddr', addresses))
  // A router's own address on its LAN is part of the route.
  const isReached = [
    ...isPublished,
    ...all(
      'ct status dnat ct original',
      matching(
        'daddr',
        routes.map(({ local }) => local)
      )
    )
  ]
  const fromSite = all(matching('saddr', side.site), ipv4Only(toNetwork))
  return [
    `add table ${table}`,
    `delete table ${table}`,
    `add table ${table}`,
    ...chain(table, 'sources', 'filter hook prerouting priority -150', [
      // The uplink or a container must not pose as a host of the site.
      ...all('iifname != "lo"', fromSite, 'fib saddr . iif oif missing drop'),
      ...all(isPublished, 'accept'),
      ...all('ct original', matching('daddr', side.site), 'accept'),
      // A container answers where the request arrived.
      ...all(
        fromContainers,
        'ct status dnat ct direction reply',
        matching('daddr', accepted),
        `meta mark set ${bypassMark}`
      )
    ]),
    ...chain(
      table,
      'prerouting',
      'nat hook prerouting priority -110',
      mapped.map(
        ({ local, offered }) =>
          `${from} ip daddr ${offered} dnat ip prefix to ip daddr map { ${offered} : ${local} }`
      )
    ),
    ...chain(table, 'forward', 'filter hook forward priority -30', [
      // Other firewalls may accept members and sites by their addresses alone.
      ...all(
        `iifname != "${device}"`,
        [
          ...matching('saddr', side.subnets),
          ...all(matching('saddr', accepted), matching('daddr', side.site))
        ],
        'drop'
      ),
      // The mark would open the other door, too. An invalid packet would leave without its translation.
      ...all([`${from} oifname`, `${to} iifname`], [`"${attachedPrefix}*"`, `"${jetwayPrefix}*"`], 'accept'),
      'ct state invalid accept',
      ...all(to, fromSite, pass),
      ...all(from, matching('saddr', accepted), matching('daddr', side.site), pass),
      ...all(from, toContainers, [...isReached, 'ct direction reply'], pass),
      ...all(to, fromContainers, [...isReached, ...all('ct direction original', toNetwork)], pass),
      // The door passes established connections, also those of a site that has lost its permission.
      `${to} ct direction original drop`
    ]),
    ...chain(table, 'postrouting', 'nat hook postrouting priority 90', [
      ...mapped.map(
        ({ local, offered }) =>
          `${to} ip saddr ${local} snat ip prefix to ip saddr map { ${local} : ${offered} }`
      ),
      // The first translation counts. This one changes nothing, and so keeps a router from masquerading its LAN here.
      ...all(to, fromSite, 'snat ip to ip saddr'),
      ...all(to, fromContainers, 'masquerade')
    ])
  ]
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
