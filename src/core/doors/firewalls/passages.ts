/**
 * Describes the traffic that a door needs. A packet passes only if every chain of a hook accepts it, so VIOLIN's own
 * rules cannot let it through another firewall of the host.
 */
import { formatIpv4, parseSubnet } from '../../ip/ipv4.ts'

/** Stands for a host of the Internet (RFC 5737). */
export const outsideAddress = '203.0.113.253'

export interface End {
  /** Default: the interface of the route to the address. */
  readonly device?: string
  /** The IPv4 addresses that a firewall must permit; absent: all. */
  readonly network?: string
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

/** Returns the addresses that a probe can have at an end. There are several, because one may be the host's own. */
export function candidatesAt({ address, network }: End): string[] {
  if (address !== undefined || network === undefined) return [address ?? outsideAddress]
  const subnet = parseSubnet(network)
  if (subnet === null || subnet.size < 4) return [network.replace(/\/\d+$/, '')]
  return [2, 3].map((fromEnd) => formatIpv4(subnet.base + subnet.size - fromEnd))
}
