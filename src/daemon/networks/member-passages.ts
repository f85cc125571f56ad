/** Declares what other firewalls must let pass for this host as a member of a private network. */
import type { HostId } from '#core/base/ids.ts'
import { exitPassages, namePassage, routePassages } from '#core/doors/firewalls/network-passages.ts'
import type { Passage } from '#core/doors/firewalls/passages.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { probeAddressOf } from '#core/networks/exits.ts'
import { memberDnsPort } from '../dns/name-service.ts'
import type { FirewallCheck } from '../doors/firewalls/firewall-check.ts'
import type { ExitNetwork, ExitUpkeep } from './exit-upkeep.ts'
import type { NetworkMemberships } from './network-memberships.ts'

export function declarePassages(
  firewalls: FirewallCheck,
  memberships: NetworkMemberships,
  exits: ExitUpkeep,
  self: HostId
): void {
  firewalls.declare(() =>
    memberships.all().flatMap(([violin]) => {
      const network = exits.network(violin)
      if (network === null) return []
      const { member, exit } = memberPassages(network, self)
      return [...member, ...(exits.isExit(network) ? exit : [])].map((passage) => ({ ...passage, violin }))
    })
  )
}

/** Returns the passages of its name server and its routes, and those that it has as an exit. */
export function memberPassages(
  { id, name, attachment, subnets, row }: ExitNetwork,
  self: HostId
): { readonly member: Passage[]; readonly exit: Passage[] } {
  const network = subnets.find((one) => !isIpv6(one))
  if (typeof attachment === 'string' || network === undefined) return { member: [], exit: [] }
  const members = { device: attachment.device, network }
  return {
    member: [
      namePassage(`DNS queries from ${name}`, members, attachment.address, memberDnsPort),
      ...row.routes.flatMap((route) => routePassages(name, members, route))
    ],
    exit: exitPassages(name, members, probeAddressOf(id, self))
  }
}
