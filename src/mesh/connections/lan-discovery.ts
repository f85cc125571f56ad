/**
 * Finds members on the LAN by mDNS. Every member there answers each query, and all receive the answers. So one query
 * serves all hosts (RFC 6762, 7.3), and a quiet host rarely sends one.
 */
import { type PeerDiscovery, peerDiscoverySymbol } from '@libp2p/interface'
import { mdns } from '@libp2p/mdns'

const queryEveryMs = 10_000
/** Each host shortens that interval by a random part of this, so that one of them is first. */
const queryJitterMs = 3_000
const quietQueryEveryMs = 3600_000

interface Query {
  readonly questions: readonly { readonly name: string; readonly type: 'PTR' }[]
}

/** The socket of the running service, which the exported type lacks. */
export interface WithSocket {
  readonly mdns?: {
    query(query: Query): void
    on(event: 'query', listener: (query: Query) => void): void
  }
}

function serviceTag(meshId: string): string {
  return `_violin-${meshId.slice(0, 16)}._udp.local`
}

/** Returns the libp2p service, which sends a query at its start and then only as often as a quiet host does. */
export function lanDiscovery(
  meshId: string
): (components: Parameters<ReturnType<typeof mdns>>[0]) => PeerDiscovery {
  const create = mdns({ serviceTag: serviceTag(meshId), interval: quietQueryEveryMs })
  // With this symbol, libp2p would decode and store the data of a peer again for each of its answers.
  return (components) => Object.assign(create(components), { [peerDiscoverySymbol]: undefined })
}

/** Sends the further queries of a host that is not quiet, until `closing` aborts. */
export function queryOften(
  { mdns: socket }: WithSocket,
  meshId: string,
  isQuiet: () => boolean,
  closing: AbortSignal
): void {
  const name = serviceTag(meshId)
  let timer: NodeJS.Timeout | undefined
  const postpone = (): void => {
    clearTimeout(timer)
    if (!closing.aborted) timer = setTimeout(query, queryEveryMs - Math.random() * queryJitterMs)
  }
  const query = (): void => {
    postpone()
    if (!isQuiet()) socket?.query({ questions: [{ name, type: 'PTR' }] })
  }
  socket?.on('query', ({ questions }) => {
    if (questions[0]?.name === name) postpone()
  })
  closing.addEventListener('abort', postpone)
  postpone()
}
