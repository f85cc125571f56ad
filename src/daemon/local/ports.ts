/** The ports of a host. */
import { defaultPort } from '#core/admission/endpoint.ts'

interface HostPorts {
  readonly listen: readonly string[]
  readonly ports: { readonly first: number; readonly last: number }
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

/** Returns the ports of a host's trunks and daemon, as nftables writes them. */
export function portRanges({ listen, ports: { first, last } }: HostPorts): string[] {
  const port = listenPort({ listen })
  const trunks = first === last ? `${first}` : `${first}-${last}`
  return port === null || (port >= first && port <= last) ? [trunks] : [trunks, `${port}`]
}
