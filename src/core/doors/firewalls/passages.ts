/**
 * Describes the traffic that a door needs. A packet passes only if every chain of a hook accepts it, so VIOLIN's own
 * rules cannot let it through another firewall of the host.
 */
import { formatIpv4, parseIpv4, parseSubnet } from '../../ip/ipv4.ts'
import { isWithin } from '../../networks/joined-subnets.ts'

/** Stands for a host of the Internet (RFC 5737). */
export const outsideAddress = '203.0.113.253'

export interface End {
  /** Default: the interface of the route to the address. */
  readonly device?: string
  /** The IPv4 addresses that a firewall must permit; absent: all. */
  readonly network?: string
  /** The prefix to which others send in place of `network`. */
  readonly offered?: string
  /** An IPv6 network that a firewall must permit, too. No probe tests it. */
  readonly ipv6?: string | undefined
  /** The address in the probe. Default: one of the network, or else of the Internet. */
  readonly address?: string
}

interface Traffic {
  /** Completes "ufw on this host drops …". */
  readonly what: string
  readonly from: End
}

/** Connections that the host routes, and their answers. */
interface ForwardPassage extends Traffic {
  readonly hook: 'forward'
  readonly to: End
}

/** Packets to a port of the host. */
export interface InputPassage extends Traffic {
  readonly hook: 'input'
  readonly port: number
  readonly protocols: readonly ('udp' | 'tcp')[]
  /** The destination of the probe, before any translation. Default: the port at the host's address towards the sender. */
  readonly to?: { readonly address: string; readonly port: number }
}

/** Frames between the ports of a bridge. */
interface BridgePassage extends Traffic {
  readonly hook: 'bridge'
  readonly bridge: string
}

export type Passage = ForwardPassage | InputPassage | BridgePassage

/** Returns the destination under which others reach an address of an end. */
export function offeredAddress({ offered = '' }: End, address: string): string {
  const subnet = parseSubnet(offered)
  return subnet === null ? address : formatIpv4(subnet.base + ((parseIpv4(address) ?? 0) % subnet.size))
}

/**
 * Returns the addresses that a probe can have at an end. There are several, because one may be the host's own. `lans`: the
 * host's routes. The rest of a wider network leads to the uplink.
 */
export function candidatesAt({ address, network: whole }: End, lans: readonly string[] = []): string[] {
  const network = whole && (lans.find(isWithin([whole])) ?? whole)
  if (address !== undefined || network === undefined) return [address ?? outsideAddress]
  const subnet = parseSubnet(network)
  if (subnet === null || subnet.size < 4) return [network.replace(/\/\d+$/, '')]
  return [2, 3].map((fromEnd) => formatIpv4(subnet.base + subnet.size - fromEnd))
}
