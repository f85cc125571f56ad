/**
 * Orders the hosts that are eligible as the vSwitch of a private network, so that those which neither lend nor relay come
 * last. The order depends only on records, so all members derive the same.
 */
import { isPrivate } from '../admission/endpoint.ts'
import type { HostId } from '../base/ids.ts'
import { hasUsualCandidates } from '../layout/editable-topology.ts'
import type { HostBody } from './format/bodies.ts'
import { hasCapability } from '../spec/capabilities.ts'
import type { Spec } from '../spec/spec.ts'

type HostFacts = Pick<HostBody, 'protocols' | 'addresses'>

export interface VswitchOrder {
  readonly lan: string
  readonly hosts: readonly HostId[]
  /** Each of these leaves its role to any earlier host that is no last choice. */
  readonly lastChoices: readonly HostId[]
}

/** Returns null if the order of the record applies. */
export function vswitchOrder(
  spec: Spec,
  members: { get(host: HostId): { readonly body: HostFacts } | undefined }
): VswitchOrder | null {
  const [lan] = spec.lans
  if (spec.admit === undefined || lan === undefined || spec.access?.vswitch !== undefined) return null
  const eligible = lan.hosts.map((host) => {
    const body = members.get(host)?.body
    return {
      host,
      isLast: hasCapability(body, 'lastChoice'),
      isPublic: body?.addresses.some(isPublicAddress) === true,
      // Release 0.6.0 knows only the order of the record.
      isOlder: body !== undefined && !hasCapability(body, 'thisRelease')
    }
  })
  const lastChoices = eligible.filter(({ isLast }) => isLast).map(({ host }) => host)
  if (lastChoices.length === 0 || eligible.some(({ isOlder }) => isOlder) || !hasUsualCandidates(spec, lan))
    return null
  const lastWilling = eligible.findLastIndex(({ isLast }) => !isLast)
  const lastPublic = eligible.findLastIndex(({ isLast, isPublic }) => !isLast && isPublic)
  // Members behind NATs may reach no host but a public one, and a last choice relays nothing for them.
  const places = eligible.map(({ host, isLast, isPublic }, index) => ({
    host,
    place: isLast ? Math.max(index, (isPublic ? lastPublic : lastWilling) + 0.5) : index
  }))
  const hosts = places.toSorted((a, b) => a.place - b.place).map(({ host }) => host)
  return { lan: lan.name, hosts, lastChoices }
}

/** A global IPv6 address does not count, because home routers block connections to it. */
function isPublicAddress(multiaddr: string): boolean {
  return !multiaddr.startsWith('/ip6/') && !isPrivate(multiaddr)
}
