/** Judges the routing table that `ip route` prints. */
import { parseNetwork } from '../ip/networks.ts'
import type { HasRoute, RouteProtocol } from '../spec/check.ts'
import { excerpt } from './output.ts'
import { belongsTo, type Ports } from './places.ts'
import { fail, pass, type Verdict } from './report.ts'

/** The names and numbers of rt_protos. `ip` prints none for a route that was added by hand. */
const origins: Readonly<Record<RouteProtocol, readonly string[]>> = {
  connected: ['kernel', '2'],
  static: ['', 'boot', '3', 'static', '4', '196'],
  bgp: ['bgp', '186'],
  isis: ['isis', '187'],
  ospf: ['ospf', '188'],
  rip: ['rip', '189', 'ripng', '190']
}

/** Types of routes that forward nothing. */
const deadEnds = /^(?:blackhole|unreachable|prohibit|throw)$/

export function judgeRoute(check: HasRoute, table: string, network: Ports): Verdict {
  const { prefix, via, protocol } = check
  const wanted = parseNetwork(prefix)
  // The next hops of a multipath route are on indented lines.
  const routes = table.split(/\n(?![ \t])/).map((route) => route.trim().split(/\s+/))
  // The kernel lists the route that it uses first.
  const words = routes.find(([first = '', second = '']) => {
    const text = deadEnds.test(first) ? second : first
    const found = parseNetwork(text === 'default' ? (wanted?.isIpv6 === true ? '::/0' : '0.0.0.0/0') : text)
    return found !== null && found.first === wanted?.first && found.last === wanted.last
  })
  if (words === undefined) return fail(`no route to ${prefix}`)
  const route = excerpt(words.join(' '))
  if (deadEnds.test(words[0] ?? '') || (words.includes('linkdown') && !words.includes('nexthop')))
    return fail(`the route forwards nothing: ${route}`)
  const after = (...keys: string[]): string[] => words.filter((_, at) => keys.includes(words[at - 1] ?? ''))
  if (via !== undefined && !after('via', 'inet6').some(belongsTo(network, via)))
    return fail(`the route has another next hop: ${route}`)
  // busybox prints no protocol.
  const [origin = after('via').length === 0 && words.includes('src') ? 'kernel' : ''] = after('proto')
  if (protocol !== undefined && !origins[protocol].includes(origin))
    return fail(`the route has another origin: ${route}`)
  return pass(route)
}
