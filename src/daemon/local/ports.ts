/** The ports of a host. */
import { defaultPort } from '#core/admission/endpoint.ts'
import { isLabHost } from '#process/labs-folder.ts'
import type { UdpPorts } from '#syscalls/sockets/udp.ts'

interface HostPorts {
  readonly listen: readonly string[]
  readonly ports: UdpPorts
}

/** Default UDP ports of trunks. */
export const defaultPorts = { first: 4790, last: 4889 } as const
/** Default addresses on which the mesh listens. */
export const defaultListen: readonly string[] = listenAt(defaultPort)

/** Returns the addresses of a TCP port on all interfaces. */
export function listenAt(port: number): readonly string[] {
  return [`/ip4/0.0.0.0/tcp/${port}`, `/ip6/::/tcp/${port}`]
}

/** Returns the first TCP port on which a host listens; null: it listens on any free port. */
export function listenPort({ listen }: Pick<HostPorts, 'listen'>): number | null {
  const port = /\/tcp\/([1-9]\d*)/.exec(listen.join(' '))?.[1]
  return port === undefined ? null : Number(port)
}

/**
 * Returns the UDP ports of the host in a folder. A lab on loopback ports is closed to other computers. Any other host that
 * listens only there can still dial members or have a tunnel, so its trunks need all addresses.
 */
export function udpPortsOf(dir: string, { listen, ports }: HostPorts): UdpPorts {
  const ip = '127.0.0.1'
  const isClosed = listen.every((address) => address.startsWith(`/ip4/${ip}/`)) && isLabHost(dir)
  return isClosed ? { ...ports, ip } : ports
}

/** Returns the ports of a host's trunks and daemon, as nftables writes them. */
export function portRanges({ listen, ports: { first, last } }: HostPorts): string[] {
  const port = listenPort({ listen })
  const trunks = first === last ? `${first}` : `${first}-${last}`
  return port === null || (port >= first && port <= last) ? [trunks] : [trunks, `${port}`]
}
