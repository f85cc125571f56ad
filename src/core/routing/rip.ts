/**
 * RIP version 2 (RFC 2453) for IPv4 and RIPng (RFC 2080) for IPv6. FRR 8.4 has no BFD for these protocols, so routers
 * detect failures only after seconds.
 */
import { isIpv6 } from '../layout/addresses.ts'
import type { SpecEntity } from '../spec/spec.ts'
import { isDefaultGateway, type RoutedNic } from './routed-nics.ts'
import { block, ownPrefixList, ownPrefixLines, type Section } from './section.ts'

/** Update interval, route time-out and garbage collection, in seconds. */
const timers = '5 15 10'

export function rip(self: SpecEntity, links: readonly RoutedNic[]): Section {
  const blocks = [false, true].flatMap((ipv6) => {
    const usedLinks = links.filter((link) => (ipv6 ? link.ipv6 : link.ipv4) !== undefined)
    const isAnycast = self.anycast?.some((address) => isIpv6(address) === ipv6) === true
    // RIPng ignores loopback interfaces. It announces all other connected networks anyway.
    const loopback = isAnycast ? [ipv6 ? 'redistribute connected' : 'network lo'] : []
    if (usedLinks.length + loopback.length === 0) return []
    const passive = usedLinks.filter(
      ({ neighbours, mayHaveUnknownRouters: hasUnknownRouters }) =>
        neighbours.length === 0 && !hasUnknownRouters
    )
    const filter = `${ipv6 ? 'ipv6 ' : ''}distribute-list prefix ${ownPrefixList} out`
    return [
      ...ownPrefixLines(self, ipv6),
      block(ipv6 ? 'router ripng' : 'router rip', [
        ...(ipv6 ? [] : ['version 2']),
        `timers basic ${timers}`,
        ...(isDefaultGateway(self) && !ipv6 ? ['default-information originate'] : []),
        ...usedLinks.map(({ name }) => `network ${name}`),
        ...loopback,
        ...(self.kind === 'host' ? [filter] : []),
        ...passive.map(({ name }) => `passive-interface ${name}`)
      ])
    ]
  })
  return { interfaces: new Map(), blocks }
}
