/** Declares what other firewalls must let pass for this host as a member of private networks. */
import { networkInterfaces } from 'node:os'
import type { HostId } from '#core/base/ids.ts'
import { isContainerBridge } from '#core/doors/containers.ts'
import { exitPassages, namePassage, routePassages } from '#core/doors/firewalls/network-passages.ts'
import type { Passage } from '#core/doors/firewalls/passages.ts'
import { formatIpv4, parseIpv4 } from '#core/ip/ipv4.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { probeAddressOf } from '#core/networks/exits.ts'
import { memberDnsPort } from './name-service.ts'
import type { DoorPassage } from '../doors/firewalls/firewall-check.ts'
import type { ExitNetwork, ExitUpkeep } from './exit-upkeep.ts'
import type { JoinedNetworks } from './joined-networks.ts'
import type { NetworkMemberships } from './network-memberships.ts'

interface Parts {
  readonly self: HostId
  readonly memberships: NetworkMemberships
  readonly joined: Pick<JoinedNetworks, 'forwardSideOf'>
  readonly exits: Pick<ExitUpkeep, 'network' | 'isExit'>
}

/** Returns the passages of the name servers, routes and exits that are open. */
export function memberPassages({ self, memberships, joined, exits }: Parts): DoorPassage[] {
  return memberships.all().flatMap(([violin]) => {
    const network = exits.network(violin)
    const subnet = network?.subnets.find((one) => !isIpv6(one))
    if (network === null || typeof network.attachment === 'string' || subnet === undefined) return []
    const {
      name,
      attachment: { device, address }
    } = network
    const side = joined.forwardSideOf(device)
    return [
      namePassage(`DNS queries from ${name}`, { device, network: subnet }, address, memberDnsPort),
      ...containerPassages(),
      ...(side === undefined ? [] : routePassages(name, subnet, side)),
      ...(exits.isExit(violin) ? passagesAsExit(network, self) : [])
    ].map((passage) => ({ ...passage, violin }))
  })
}

export function passagesAsExit({ id, name, attachment, subnets }: ExitNetwork, self: HostId): Passage[] {
  const network = subnets.find((one) => !isIpv6(one))
  if (typeof attachment === 'string' || network === undefined) return []
  return exitPassages(
    name,
    { device: attachment.device, network, ipv6: subnets.find(isIpv6) },
    probeAddressOf(id, self)
  )
}

/** Node lists only the bridges that have a running container. */
function containerPassages(): Passage[] {
  return Object.entries(networkInterfaces()).flatMap(([device, addresses = []]) => {
    const own = addresses.find(({ family }) => family === 'IPv4')
    if (!isContainerBridge(device) || own?.cidr == null) return []
    const base = ((parseIpv4(own.address) ?? 0) & (parseIpv4(own.netmask) ?? 0)) >>> 0
    const network = own.cidr.replace(own.address, formatIpv4(base))
    return namePassage(
      `DNS queries from containers on ${device}`,
      { device, network },
      own.address,
      memberDnsPort
    )
  })
}
