/** Finds members on the LAN by mDNS. Every member there answers each query, so a quiet host rarely sends one. */
import type { PeerDiscovery } from '@libp2p/interface'
import { mdns } from '@libp2p/mdns'

const queryEveryMs = 10_000
const quietQueryEveryMs = 3600_000

/** The socket of the running service, which the exported type lacks. */
interface WithSocket {
  readonly mdns?: { query(query: { questions: { name: string; type: 'PTR' }[] }): void }
}

function serviceTag(meshId: string): string {
  return `_violin-${meshId.slice(0, 16)}._udp.local`
}

/** Returns the libp2p service, which sends a query at its start and then only as often as a quiet host does. */
export function lanDiscovery(meshId: string): ReturnType<typeof mdns> {
  return mdns({ serviceTag: serviceTag(meshId), interval: quietQueryEveryMs })
}

/** Sends the further queries of a host that is not quiet, until `closing` aborts. */
export function queryOften(
  service: PeerDiscovery,
  meshId: string,
  isQuiet: () => boolean,
  closing: AbortSignal
): void {
  const timer = setInterval(() => {
    if (!isQuiet())
      (service as WithSocket).mdns?.query({ questions: [{ name: serviceTag(meshId), type: 'PTR' }] })
  }, queryEveryMs)
  closing.addEventListener('abort', () => clearInterval(timer))
}
