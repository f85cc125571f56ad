/** OSPF version 2 (RFC 2328) for IPv4 and version 3 (RFC 5340) for IPv6, all in one area. */
import { isIpv6 } from '../layout/addresses.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { isDefaultGateway, type RoutedNic, routerId } from './routed-nics.ts'
import { bfdProfile, block, type Section } from './section.ts'
import { fastTimers, timersFor } from './timers.ts'

const helloSeconds = 1
/** Delay of the first SPF computation, initial hold time, and maximum hold time, in milliseconds. */
const spfMs = '10 50 500'
/** Interval between versions of an LSA, in milliseconds; FRR's default of 5,000 would delay the second change. */
const lsaMs = 100

export function ospf(spec: Spec, self: SpecEntity, links: readonly RoutedNic[]): Section {
  const interfaces = new Map<string, string[]>()
  const add = (name: string, lines: readonly string[]): void => {
    interfaces.set(name, [...(interfaces.get(name) ?? []), ...lines])
  }
  const hasAnycast = (ipv6: boolean): boolean =>
    self.anycast?.some((address) => isIpv6(address) === ipv6) === true
  const families = [false, true].filter(
    (ipv6) => hasAnycast(ipv6) || links.some((link) => (ipv6 ? link.ipv6 : link.ipv4) !== undefined)
  )
  for (const ipv6 of families) {
    const command = ipv6 ? 'ipv6 ospf6' : 'ip ospf'
    const area = `${command} area 0.0.0.0`
    for (const link of links) {
      if ((ipv6 ? link.ipv6 : link.ipv4) === undefined) continue
      if (link.cost !== undefined) add(link.name, [`${command} cost ${link.cost}`])
      const neighbours = link.neighbours.filter(
        (neighbour) => (ipv6 ? neighbour.ipv6 : neighbour.ipv4) !== undefined
      ).length
      if (neighbours === 0 && !link.mayHaveUnknownRouters) {
        add(link.name, [area, `${command} passive`])
        continue
      }
      // A router with its own configuration expects the same dead interval on every vLAN.
      const { deadSeconds, retransmitSeconds } = link.mayHaveUnknownRouters
        ? fastTimers
        : timersFor(spec, [self, ...link.neighbours.map(({ entity }) => entity)])
      add(link.name, [
        `${command} hello-interval ${helloSeconds}`,
        `${command} dead-interval ${deadSeconds}`,
        // Two routers need no designated router, and save the time of its election.
        ...(neighbours === 1 && !link.mayHaveUnknownRouters ? [`${command} network point-to-point`] : []),
        `${command} retransmit-interval ${retransmitSeconds}`,
        // In version 2, the profile alone does not enable BFD.
        `${command} bfd`,
        `${command} bfd profile ${bfdProfile}`,
        // Last, because this line starts the protocol, with the intervals set so far.
        area
      ])
    }
    if (hasAnycast(ipv6)) add('lo', [area])
  }
  return { interfaces, blocks: families.map((ipv6) => router(spec, self, ipv6)) }
}

function router(spec: Spec, self: SpecEntity, ipv6: boolean): string {
  const id = `${ipv6 ? 'ospf6' : 'ospf'} router-id ${routerId(spec, self)}`
  const lsa = ipv6 ? [] : [`timers throttle lsa all ${lsaMs}`]
  const timers = [`timers throttle spf ${spfMs}`, ...lsa, `timers lsa min-arrival ${lsaMs / 2}`]
  // A vHost must not forward.
  const stub =
    self.kind === 'host' ? [ipv6 ? 'stub-router administrative' : 'max-metric router-lsa administrative'] : []
  // Jetways provide IPv4 only.
  const origin = isDefaultGateway(self) && !ipv6 ? ['default-information originate'] : []
  return block(ipv6 ? 'router ospf6' : 'router ospf', [id, ...timers, ...origin, ...stub])
}
