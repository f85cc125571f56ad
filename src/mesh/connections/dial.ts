/**
 * Opens direct connections. It replaces the dial queue of libp2p, which tries one address after the other and waits 6 s
 * at each address that drops packets.
 */
import { addressHeadStartMs, dialSpreadMs, maxDialledAddresses } from '../bounds.ts'
import { parseAddress, peerOfAddress } from '../addresses.ts'
import { firstSuccess } from './first-success.ts'
import { peerIdOf } from '../peer.ts'
import { isDirect } from './relayed-connections.ts'
import type { Connection, PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Libp2p } from 'libp2p'
import type { HostId } from '#core/base/ids.ts'
import type { Services } from '../node.ts'

/**
 * Returns an existing direct connection to the peer, or one to the first address that answers. The addresses are dialled
 * in parallel, and earlier ones get a head start. Rejects with an AggregateError. Throws ViolinError `usage` at once.
 */
export function dialInParallel(
  node: Libp2p<Services>,
  addresses: readonly string[],
  signal: AbortSignal,
  slowdown: number
): Promise<Connection> {
  const targets = [...new Set(addresses)].slice(0, maxDialledAddresses).map(parseAddress)
  const headStartMs = Math.min(addressHeadStartMs * slowdown, dialSpreadMs / targets.length)
  return firstSuccess(targets, (target, signal) => connect(node, target, signal), headStartMs, signal)
}

async function connect(node: Libp2p<Services>, target: Multiaddr, signal: AbortSignal): Promise<Connection> {
  const peer = peerOfAddress(target.toString())
  const existing = peer === null ? undefined : directConnections(node, peerIdOf(peer as HostId)).at(-1)
  if (existing !== undefined) return existing
  const connection = await open(node, target, signal)
  // The peer may have answered at another address, or to another caller, in the meantime.
  const oldest = directConnections(node, connection.remotePeer).find(
    ({ direction }) => direction === 'outbound'
  )
  if (oldest === undefined || oldest === connection) return connection
  connection.abort(new Error('the peer is connected already'))
  return oldest
}

/** Passes the abort on only during the handshake: the socket keeps its signal, and would be destroyed by a later one. */
async function open(node: Libp2p<Services>, target: Multiaddr, signal: AbortSignal): Promise<Connection> {
  const handshake = new AbortController()
  const abort = (): void => handshake.abort(signal.reason)
  signal.addEventListener('abort', abort)
  try {
    return await node.services.transports.open(target, handshake.signal)
  } finally {
    signal.removeEventListener('abort', abort)
  }
}

/** Returns the open direct connections to a peer, oldest first. */
function directConnections(node: Libp2p<Services>, peer: PeerId): Connection[] {
  return node.getConnections(peer).filter((one) => one.status === 'open' && isDirect(one))
}
