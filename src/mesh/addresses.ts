/** Parses the multiaddrs of peers and selects those that other machines can dial. */
import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { maxOwnAddresses } from './bounds.ts'
import type { MeshOptions } from './contract.ts'

/** Parses a multiaddr. Throws ViolinError `usage`. */
export function parseAddress(address: string): Multiaddr {
  try {
    return multiaddr(address)
  } catch (error: unknown) {
    throw new ViolinError(
      'usage',
      `${JSON.stringify(address.slice(0, 200))} is not a multiaddr`,
      'write it as /ip4/192.0.2.1/tcp/4780',
      {
        cause: error
      }
    )
  }
}

/** Adds the expected peer id, so that no other peer at the address is accepted. */
export function withPeer(id: HostId, addresses: readonly string[]): readonly string[] {
  return addresses.map((address) => (address.includes('/p2p/') ? address : `${address}/p2p/${id}`))
}

/** Returns an address without the peer id at its end. */
export function withoutPeer(address: Multiaddr | string): string {
  return address.toString().replace(/\/p2p\/[^/]+$/, '')
}

/** Returns the peer id at the end of an address; null: it has none. */
export function peerOfAddress(address: string): string | null {
  return /\/p2p\/([^/]+)$/.exec(address)?.[1] ?? null
}

/**
 * Returns the addresses at which other hosts can dial this host: first the announced and forwarded ones, then those
 * on which it listens, in the order of `ips`. The order matters, because an invite has room for only a few.
 */
export function ownAddresses(
  { listen, announce = [], forwarded }: Pick<MeshOptions, 'listen' | 'announce' | 'forwarded'>,
  listening: readonly string[],
  ips: readonly string[]
): string[] {
  const ipOf = (address: string): string | undefined => address.split('/')[2]
  const byIp = Map.groupBy(listening, ipOf)
  // An address that the operator named counts even if no interface lists it, as for most of 127.0.0.0/8.
  const local = [...ips, ...listen.map(ipOf)].flatMap((ip) => byIp.get(ip) ?? [])
  const dialable = dialableAddresses([...announce, ...(forwarded?.() ?? []), ...local])
  return [...new Set([...announce, ...dialable])].slice(0, maxOwnAddresses)
}

/** Returns whether a multiaddr is a loopback address. */
export function isLoopback(address: string): boolean {
  return /^\/(ip4\/127\.|ip6\/::1\/)/.test(address)
}

/**
 * Returns the addresses that other machines can dial. If there are only loopback addresses it returns these,
 * because several hosts may run on one machine.
 */
export function dialableAddresses(addresses: readonly string[]): readonly string[] {
  const others = addresses.filter((address) => !isLoopback(address))
  return others.length > 0 ? others : addresses
}
