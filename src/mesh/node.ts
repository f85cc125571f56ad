/**
 * Configures the libp2p node: TCP, noise, yamux; identify and ping for all peers; gossip and DHT for members.
 */
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { type Ping, ping } from '@libp2p/ping'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { asError, ViolinError } from '#core/base/errors.ts'
import { tcpTransport } from './connections/tcp-dial.ts'
import {
  identifyMs,
  maxConnections,
  maxInboundPending,
  maxInboundPerSecond,
  maxMuxedStreams,
  maxStreamWindowBytes,
  muxerPingMs,
  pingStreamMs
} from './bounds.ts'
import { ownAddresses, parseAddress, withPeer } from './addresses.ts'
import { BoundedDatastore } from './limits/datastore.ts'
import { gossipService } from './gossip.ts'
import { localIps } from './interfaces.ts'
import { hostIdOfPeer, privateKeyOfSeed } from './peer.ts'
import { silentLogger } from './silent-logger.ts'
import { writeWhole } from './connections/whole-writes.ts'
import { withoutLateFrames } from './streams/late-frames.ts'
import { withRoundRobin } from './streams/round-robin.ts'
import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import type {
  Connection,
  MultiaddrConnection,
  PeerStore,
  StreamMuxerFactory,
  Upgrader
} from '@libp2p/interface'
import type { TransportManager } from '@libp2p/interface-internal'
import type { KadDHT } from '@libp2p/kad-dht'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Libp2p } from 'libp2p'
import type { MeshOptions } from './contract.ts'
import type { Dht } from './dht.ts'
import type { MembersOnly } from './membership/members-only.ts'
import type { LastReceived } from './connections/last-received.ts'
import type { PrivateNetwork } from './connections/network-key.ts'
import type { Traffic } from './traffic.ts'

/** Access to the transports below the address manager and the dial queue of libp2p. */
export interface Transports {
  /** Returns the addresses on which the node listens, one for each address of an interface. */
  listening(): Multiaddr[]
  open(address: Multiaddr, signal: AbortSignal): Promise<Connection>
}

export interface Services extends Record<string, unknown> {
  readonly gossip: GossipSub
  readonly dht: KadDHT
  readonly ping: Ping
  /** Turns streams to a relay into connections. */
  readonly upgrader: Upgrader
  readonly transports: Transports
}

/**
 * Returns the prefix of protocol names. It contains 64 bits of the mesh id to distinguish meshes. The prefix does not
 * control access; the membership exchange does.
 */
export function protocolPrefix(meshId: string): string {
  return `/violin/${meshId.slice(0, 16)}`
}

/** Creates the node; it listens after {@link startNode}. */
export async function createNode(
  options: MeshOptions,
  membersOnly: MembersOnly,
  dht: Dht,
  lastReceived: LastReceived,
  privateNetwork: PrivateNetwork,
  traffic: Traffic
): Promise<Libp2p<Services>> {
  const prefix = protocolPrefix(options.meshId)
  const node: Libp2p<Services> = await createLibp2p<Services>({
    start: false,
    ...(process.env['DEBUG'] === undefined ? { logger: silentLogger } : {}),
    privateKey: privateKeyOfSeed(options.hostSeed),
    nodeInfo: { name: 'violin', version: '1', userAgent: 'violin/1' },
    addresses: {
      listen: [...options.listen],
      // libp2p withholds a public listen address until AutoNAT confirms it. The first member has no peer to ask.
      announceFilter: () => {
        const own = ownAddresses(options, node.services.transports.listening().map(String), localIps())
        return withPeer(hostIdOfPeer(node.peerId), own).map(parseAddress)
      }
    },
    datastore: new BoundedDatastore(),
    // By default, libp2p forgets the addresses of a connected peer after an hour, and the peer after six. It then does
    // not notify gossip and the DHT when the peer disconnects. The size of the datastore limits the peers instead.
    peerStore: { maxAddressAge: Infinity, maxPeerAge: Infinity },
    metrics: () => traffic.component(),
    transports: [tcpTransport(options)],
    connectionProtector: privateNetwork.protector,
    connectionEncrypters: [noise()],
    streamMuxers: [createMuxer],
    connectionGater: {
      // Private addresses, and several hosts on one machine, are allowed.
      denyDialMultiaddr: () => false,
      denyInboundUpgradedConnection: (_peer, transport) => adoptTransport(options, lastReceived, transport),
      denyOutboundUpgradedConnection: (_peer, transport) => adoptTransport(options, lastReceived, transport)
    },
    // Disabled, because ping-monitor.ts pings connections instead: more often, and only those of members.
    connectionMonitor: { enabled: false },
    connectionManager: {
      maxConnections: maxConnections,
      inboundConnectionThreshold: maxInboundPerSecond,
      maxIncomingPendingConnections: maxInboundPending
    },
    services: {
      identify: identify({ timeout: identifyMs }),
      ping: ping({ maxInboundStreams: 8, maxOutboundStreams: 8, timeout: pingStreamMs }),
      gossip: gossipService(membersOnly),
      dht: dht.service(dhtProtocol(prefix), membersOnly),
      upgrader: ({ upgrader }: { upgrader: Upgrader }) => upgrader,
      transports: transportsOf
    }
  })
  skipRequestProtocols(node.peerStore, prefix)
  return node
}

function createMuxer(): StreamMuxerFactory {
  const createFactory = yamux({
    maxInboundStreams: maxMuxedStreams,
    maxOutboundStreams: maxMuxedStreams,
    keepAliveInterval: muxerPingMs,
    // The buffer of a paused reader must hold a whole window, or the stream is reset.
    streamOptions: {
      maxStreamWindowSize: maxStreamWindowBytes,
      maxReadBufferLength: 2 * maxStreamWindowBytes
    }
  })
  return withRoundRobin(withoutLateFrames(createFactory()))
}

/**
 * Keeps libp2p from storing the protocol of each request, for which it decodes and encodes all data of the peer. Gossip and
 * the DHT need their protocols there; nothing reads the others.
 */
function skipRequestProtocols(peerStore: PeerStore, prefix: string): void {
  const merge = peerStore.merge.bind(peerStore)
  const isRequest = (protocol: string): boolean =>
    protocol.startsWith(prefix) && protocol !== dhtProtocol(prefix)
  peerStore.merge = (peer, data, options) =>
    Object.keys(data).length === 1 && data.protocols?.every(isRequest) === true
      ? Promise.resolve({ id: peer, addresses: [], protocols: [], metadata: new Map(), tags: new Map() })
      : merge(peer, data, options)
}

function dhtProtocol(prefix: string): string {
  return `${prefix}/kad/1`
}

function transportsOf({ transportManager }: { transportManager: TransportManager }): Transports {
  return {
    listening: () => transportManager.getAddrs(),
    open: (address, signal) => transportManager.dial(address, { signal })
  }
}

/** Sets up the transport of a new connection, which libp2p exposes only in this hook. Denies nothing. */
function adoptTransport(
  options: MeshOptions,
  lastReceived: LastReceived,
  transport: MultiaddrConnection
): boolean {
  lastReceived.track(transport)
  writeWhole(transport, options.limitUnsent)
  return false
}

/**
 * Starts the node. Throws ViolinError `port-taken`, or `usage` for an address that is not of this machine.
 */
export async function startNode(node: Libp2p<Services>, listen: readonly string[]): Promise<void> {
  try {
    await node.start()
  } catch (error: unknown) {
    await node.stop()
    throw listenError(asError(error), listen)
  }
}

function listenError(error: Error, listen: readonly string[]): Error {
  const failed = /(EADDRINUSE|EADDRNOTAVAIL|EACCES)[^\n]*?(\S+:\d+)/.exec(error.message)
  const at = failed?.[2] ?? listen.join(', ')
  if (failed?.[1] === 'EADDRINUSE') {
    return new ViolinError(
      'port-taken',
      `${at} is in use by another program`,
      'stop it, or choose another port',
      {
        cause: error
      }
    )
  }
  if (failed === null && error.name !== 'UnsupportedListenAddressesError') return error
  return new ViolinError(
    'usage',
    `cannot listen on ${at}`,
    'use an address of this host that the daemon may bind',
    {
      cause: error
    }
  )
}
