/** Converts the networks of a Compose project to vLANs. */
import { fnv1a } from '#core/base/derive.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import type { FileLan } from '#topology/schema.ts'
import { Derived, type Draft, type Parts, withoutUnset } from './draft.ts'
import type { Names } from './names.ts'
import type { Network, Project } from './project.ts'

/** Returns a vLAN for each network that a service uses, or that has keywords of a topology. */
export function lansOf({ services, networks }: Project, names: Names): Record<string, Draft<FileLan>> {
  const used = new Set(services.flatMap(({ attachments }) => attachments.map(({ network }) => network)))
  const wanted = networks.filter(({ name, extension }) => used.has(name) || Object.keys(extension).length > 0)
  const taken = wanted.flatMap(({ subnet, extension }) => subnet ?? extension.subnet?.text ?? [])
  const entries = wanted.map((network) => {
    const { name, hasIpv6, extension } = network
    const path = ['networks', name]
    const subnet = network.subnet ?? freeSubnet(network, taken)
    taken.push(subnet)
    const ipv6 = network.ipv6 ?? (hasIpv6 ? `fd00:${(fnv1a(name) % 65_536).toString(16)}::/64` : undefined)
    const lan = withoutUnset<Parts<FileLan>>({
      subnet: new Derived([...path, 'ipam'], subnet),
      ipv6,
      ...extension
    })
    return [names.lans.get(name) as string, new Derived(path, lan)] as const
  })
  return Object.fromEntries(entries)
}

/** The subnet follows from the network's name, so a new network changes no other. It is in Docker's own range if that has room. */
function freeSubnet({ name }: Network, taken: readonly string[]): string {
  const networks = taken.flatMap((text) => parseNetwork(text) ?? [])
  const inDockersRange = 14 * 256
  for (let step = 0; ; step++) {
    const number = (fnv1a(name) + step) % inDockersRange
    const prefix = step < inDockersRange ? `172.${18 + (number >> 8)}` : `10.${200 + (number >> 8)}`
    const subnet = `${prefix}.${number % 256}.0/24`
    const isFree = !networks.some((other) => overlaps(other, parseNetwork(subnet) ?? other))
    if (isFree || step === 2 * inDockersRange) return subnet
  }
}
