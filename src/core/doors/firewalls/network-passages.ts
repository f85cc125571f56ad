/** The passages of the doors of a private network. */
import { isIpv6 } from '../../layout/addresses.ts'
import { exitResolver } from '../../networks/exits.ts'
import { exitDnsPort } from '../exit-rules.ts'
import type { ForwardSide } from '../forward-rules.ts'
import type { End, Passage } from './passages.ts'

/** Returns the passage from `from` to a name server. */
export function namePassage(what: string, from: End, address: string, port: number): Passage {
  return { hook: 'input', what, from, port, protocols: ['udp', 'tcp'], to: { address, port } }
}

/** Returns the passage from the members to the name server of an exit. */
export function exitNamePassage(name: string, members: End): Passage {
  const what = `DNS queries to this exit of ${name}`
  const to = { address: exitResolver, port: 53 }
  return { hook: 'input', what, from: members, port: exitDnsPort, protocols: ['udp', 'tcp'], to }
}

/** Returns the passages of an exit. `address`: the one with which members test it. */
export function exitPassages(name: string, members: End, address: string): Passage[] {
  return [
    { hook: 'forward', what: `traffic from ${name} to the Internet`, from: members, to: { address } },
    exitNamePassage(name, members)
  ]
}

/** Returns the passages of the routes that a member offers. `subnet`: that of the members. */
export function routePassages(
  name: string,
  subnet: string,
  { device, routes, site, accepted }: Pick<ForwardSide, 'device' | 'routes' | 'site' | 'accepted'>
): Passage[] {
  const nameOf = ({ network }: End): string | undefined => (network === subnet ? name : network)
  const between = (from: End, to: End): Passage => ({
    hook: 'forward',
    what: `traffic from ${nameOf(from)} to ${nameOf(to)}`,
    from,
    to
  })
  const remote = [subnet, ...accepted].flatMap((network) => (isIpv6(network) ? [] : { device, network }))
  return routes.flatMap(({ local: network, offered }) =>
    site.includes(network)
      ? remote.flatMap((other) => [between(other, { network, offered }), between({ network }, other)])
      : between({ device, network: subnet }, { network, offered })
  )
}

export function portalPassage(port: number): Passage {
  return {
    hook: 'input',
    what: `packets to the portal on UDP port ${port}`,
    from: {},
    port,
    protocols: ['udp']
  }
}
