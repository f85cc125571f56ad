/** The IPv6 addresses of a private network. Pure. */
import { formatIpv6 } from '../ip/ipv6.ts'
import type { HostId } from '../base/ids.ts'
import type { Spec } from '../spec/spec.ts'
import { assignAddresses, isIpv6, namesOf } from '../layout/addresses.ts'
import { isAttached, topologyOf } from '../layout/doors.ts'

/** Returns the first /64 of the unique local prefix with this random number of 40 bits (RFC 4193). */
export function uniqueLocalPrefix(globalId: number): string {
  return `${formatIpv6(((0xfdn << 40n) | BigInt.asUintN(40, BigInt(globalId))) << 80n)}/64`
}

/** Returns a private network with an IPv6 address for each member and device; the same object if it has IPv6. */
export function withIpv6(spec: Spec, prefix: string): Spec {
  const [lan, ...otherLans] = spec.lans
  if (lan === undefined || lan.ipv6 !== undefined) return spec
  const onLan = spec.entities.map((entity) => ({
    ...topologyOf(entity, spec.lans),
    nics: entity.nics.flatMap(({ name, lan: other }) => (other === lan.name ? [{ name, lan: other }] : []))
  }))
  const lans = [{ name: lan.name, ipv6: prefix, vswitch: [] }]
  const added = assignAddresses({ name: spec.name, lans, entities: onLan }, null)
  const entities = spec.entities.map((entity) => ({
    ...entity,
    nics: entity.nics.map((nic) => ({
      ...nic,
      ips: [...nic.ips, ...(added.get(`${entity.name}:${nic.name}`) ?? [])]
    }))
  }))
  return { ...spec, lans: [{ ...lan, ipv6: prefix }, ...otherLans], entities }
}

/** Returns the names and addresses of a VIOLIN, without those that do not answer: programs would try IPv6 first. */
export function reachableNames(
  spec: Spec,
  hasIpv6Off: (host: HostId) => boolean
): ReturnType<typeof namesOf> {
  const off = new Set(
    spec.entities.flatMap((entity) =>
      isAttached(entity) && entity.hosts.some(hasIpv6Off) ? entity.name : []
    )
  )
  return namesOf(spec).filter(({ name, ip }) => !(isIpv6(ip) && off.has(name)))
}
