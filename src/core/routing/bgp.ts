/** BGP (RFC 4271): every speaker is its own autonomous system, and peers with all speakers on its vLANs. */
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { isDefaultGateway, type RoutedNic, entityNumber, routerId } from './routed-nics.ts'
import { bfdProfile, block, ownPrefixList, ownPrefixLines, type Section } from './section.ts'

/** AS numbers for private use (RFC 6996): 1,023 with two bytes, then those with four. */
const firstAs = 64_512
const shortAsCount = 1_023
const firstLongAs = 4_200_000_000
/** Keepalive interval and hold time, in seconds; BFD detects failures sooner. */
const timers = '3 9'
/** Paths of equal length that are used together. */
const maxEqualPaths = 8

export function bgp(spec: Spec, self: SpecEntity, links: readonly RoutedNic[]): Section {
  const neighbours = links.flatMap((link) =>
    link.neighbours.flatMap(({ entity, ipv4, ipv6 }) => [
      ...(link.ipv4 === undefined || ipv4 === undefined ? [] : [{ entity, ipv6: false, address: ipv4 }]),
      ...(link.ipv6 === undefined || ipv6 === undefined ? [] : [{ entity, ipv6: true, address: ipv6 }])
    ])
  )
  const ipFamilies = [false, true].filter((ipv6) => neighbours.some((neighbour) => neighbour.ipv6 === ipv6))
  const families = ipFamilies.flatMap((ipv6) => {
    const familyNeighbours = neighbours.filter((neighbour) => neighbour.ipv6 === ipv6)
    return [
      `address-family ${ipv6 ? 'ipv6' : 'ipv4'} unicast`,
      ' redistribute connected',
      ...(isDefaultGateway(self) && !ipv6 ? [' network 0.0.0.0/0'] : []),
      ...familyNeighbours.flatMap(({ address }) => [
        ` neighbor ${address} activate`,
        ...(self.kind === 'host' ? [` neighbor ${address} prefix-list ${ownPrefixList} out`] : [])
      ]),
      ` maximum-paths ${maxEqualPaths}`,
      'exit-address-family'
    ]
  })
  const lines = [
    `bgp router-id ${routerId(spec, self)}`,
    'no bgp ebgp-requires-policy',
    'no bgp default ipv4-unicast',
    'bgp bestpath as-path multipath-relax',
    `timers bgp ${timers}`,
    ...neighbours.flatMap(({ entity, address }) => [
      `neighbor ${address} remote-as ${asNumberOf(spec, entity)}`,
      `neighbor ${address} description ${entity.name}`,
      `neighbor ${address} timers connect 1`,
      `neighbor ${address} advertisement-interval 0`,
      `neighbor ${address} bfd`,
      `neighbor ${address} bfd profile ${bfdProfile}`
    ]),
    ...families
  ]
  const lists = ipFamilies.flatMap((ipv6) => ownPrefixLines(self, ipv6))
  return { interfaces: new Map(), blocks: [...lists, block(`router bgp ${asNumberOf(spec, self)}`, lines)] }
}

function asNumberOf(spec: Spec, entity: SpecEntity): number {
  const index = entityNumber(spec, entity) - 1
  return index < shortAsCount ? firstAs + index : firstLongAs + index
}
