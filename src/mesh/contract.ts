/**
 * The overlay network of libp2p nodes as the daemon sees it: finds members, verifies their membership, and
 * exchanges requests, streams and gossip with them. It does not interpret the bytes; {@link
 * MeshOptions.admit} decides who is a member.
 */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { HostId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import type { Bounds } from './bounds.ts'
import type { Protocol } from './protocols.ts'

export type Verdict = 'accept' | 'ignore' | 'reject'

/**
 * Type of a dialled peer's network if it differs from this host's: `open` (this one is closed), `closed` (this one is
 * open), or `other-key` (both are closed).
 */
export type NetworkMismatch = 'open' | 'closed' | 'other-key'

/** Opens a connection, which the signal closes. */
export type OpenSocket = (signal: AbortSignal) => Promise<Socket>

export interface MeshOptions {
  /** Seed of the host's Ed25519 private key, 32 bytes. */
  readonly hostSeed: Uint8Array
  /** Pre-shared key of a closed network, 32 bytes; null: the network is open. */
  readonly networkKey?: Uint8Array | null
  /**
   * Called at most once: if a dialled peer is in another network before any peer of this host's network was reached.
   */
  readonly onNetworkMismatch?: (mismatch: NetworkMismatch) => void
  /** Multiaddrs to listen on. */
  readonly listen: readonly string[]
  /** Multiaddrs at which other hosts reach this host through a NAT. {@link Mesh.addresses} lists them first. */
  readonly announce?: readonly string[]
  /** Returns multiaddrs that a router currently forwards to this host. Default: none. */
  readonly forwarded?: () => readonly string[]
  /**
   * Opaque id of the mesh (hex of its root key); part of the names of its protocols, DHT and mDNS service.
   */
  readonly meshId: string
  /** Returns this host's membership, presented on every connection; null before joining. */
  readonly presentation: () => Uint8Array | null
  /**
   * Returns whether a presentation makes the peer a member. Called once per connection, before any other
   * protocol.
   */
  readonly admit: (peer: HostId, presented: Uint8Array) => boolean
  /** Returns the reason sent to a peer whose membership is refused, ≤ 16 KiB; null: none. Default: none. */
  readonly refusalReason?: (peer: HostId, presented: Uint8Array) => Uint8Array | null
  /** Called with the reason when a peer refuses this host's membership. */
  readonly onRefused?: (reason: Uint8Array, peer: HostId) => void
  /** Returns the name of a peer for errors. Default: its id. */
  readonly nameOf?: (peer: HostId) => string
  /** Returns whether a peer has left the mesh. Its addresses are not dialled. */
  readonly hasLeft?: (peer: HostId) => boolean
  /** Returns known peers. All are dialled at the start and without a connection, and one at a time with too few. */
  readonly knownPeers: () => readonly { readonly id: HostId; readonly addresses: readonly string[] }[]
  readonly mdns: boolean
  /** Returns how to reach an address through a proxy; null: it has none. Default: none has. */
  readonly proxyTo?: ((host: string, port: number) => OpenSocket | null) | undefined
  /** Returns how to reach an address without a proxy; null, the default: as any other program does. */
  readonly directTo?: MeshOptions['proxyTo']
  /** Returns whether the peer's kernel acknowledges the data of a socket. Default: unknown, which counts as no. */
  readonly isAcknowledged?: (socket: Socket) => boolean
  /** Limits the unsent bytes of a socket in the kernel. Default: its whole send buffer can fill. */
  readonly limitUnsent?: (socket: Socket, bytes: number) => void
  /** Returns whether this host relays connections between other members. Default: always. */
  readonly relays?: () => boolean
  /** Overrides of the default limits, for networks that are slower or faster than most. */
  readonly bounds?: Partial<Bounds>
  readonly log: Log['debug']
}

export interface ServeOptions {
  /** Also serves peers without a membership (only for the join protocol). Default: false. */
  readonly allowStrangers?: boolean
  readonly maxRequestBytes: number
}

/** Traffic of the connections between daemons, for one protocol. */
export interface ProtocolTraffic {
  readonly protocol: string
  /** Streams that are open now. */
  readonly streams: number
  /** Totals since the start. */
  readonly receivedBytes: number
  readonly sentBytes: number
}

export interface RarePings {
  readonly isRare: (peer: HostId) => boolean
  /** Silence after which a peer of {@link Mesh.pingFrequently} is pinged. */
  readonly watchedMs: number
  /** Returns the peers whose connections stay open, however many there are. */
  readonly needed: () => ReadonlySet<HostId>
}

export interface Mesh {
  readonly self: HostId
  /** Returns the name of a peer for errors; its id if no name is known. */
  nameOf(peer: HostId): string
  /** Returns the addresses at which other hosts can dial this host, with `/p2p/ID`. */
  addresses(): readonly string[]
  /** Returns the members with an open, verified connection. */
  members(): readonly HostId[]
  /** Returns the number of open connections by direction, members or not, and the traffic by protocol. */
  traffic(): {
    readonly inbound: number
    readonly outbound: number
    readonly protocols: readonly ProtocolTraffic[]
  }
  isMember(peer: HostId): boolean
  /**
   * Returns when the last byte from a member arrived, in ms of the monotonic clock; null: none since this
   * process started.
   */
  lastReceivedAt(peer: HostId): number | null
  /** Returns whether a member's kernel acknowledges the data of a direct connection. */
  isAcknowledged(peer: HostId): boolean
  /** Multiplies the intervals, time-outs and head starts of pings and dials by a factor of at least 1. */
  slowDown(slowdown: () => number): void
  /** Pings these peers twice a second; all others get one ping a second. */
  pingFrequently(peers: readonly HostId[]): void
  /** Pings some peers only after a silence (core/liveness/keepalive.ts), or when a request gets no answer. */
  pingRarely(rare: RarePings): void
  /**
   * Connects to a peer at the first address that answers. The addresses are dialled in parallel, and earlier ones get a
   * head start. Resolves once connected (and verified, if both are members).
   */
  dial(addresses: readonly string[], signal: AbortSignal): Promise<HostId>
  /**
   * Connects to a member directly. While none of its addresses answers, a member that is connected to both relays
   * the connection, or else a trunk carries it. Throws as {@link dial} does.
   */
  connect(peer: HostId, addresses: readonly string[], signal: AbortSignal): Promise<void>
  /** Returns the member that relays the connection to a peer; null: no member does, or there is none. */
  relayOf(peer: HostId): HostId | null
  /** Returns whether a trunk carries the connection to a peer. */
  isInTrunk(peer: HostId): boolean
  /** Sets the function that opens a byte stream inside a trunk to a member. It returns null without such a trunk. */
  useTrunks(open: (peer: HostId) => Duplex | null): void
  /** Takes over a byte stream that a member has opened inside a trunk. */
  acceptInTrunk(stream: Duplex, from: HostId): void
  /** Returns the multiaddr of a member at the other end of a direct connection; null: there is none. */
  directAddressOf(peer: HostId): string | null
  /** Closes all connections to a peer and does not redial it. */
  hangUp(peer: HostId): Promise<void>
  /** Stops dialling peers automatically. */
  stopDialling(): void
  /** Reverses {@link stopDialling}. */
  startDialling(): void
  /** Presents this host's membership on all connections that are not verified, after it has joined. */
  presentMembership(): Promise<void>
  /** Returns addresses at which a peer listens or was dialled; empty if unknown. */
  addressesOf(peer: HostId): Promise<readonly string[]>
  /** Pings a connected peer; returns the round trip in ms. */
  ping(peer: HostId, signal: AbortSignal): Promise<number>
  /** Returns the round trip of the last ping to a connected member in ms. */
  rttMs(peer: HostId): number | null
  /**
   * Sends a request and returns the answer. Throws ViolinError.
   */
  request(peer: HostId, protocol: Protocol, body: Uint8Array, signal: AbortSignal): Promise<Uint8Array>
  /** Sends a request on each verified connection to a member. */
  requestEach(peer: HostId, protocol: Protocol, body: Uint8Array, signal: AbortSignal): Promise<Uint8Array>[]
  serve(
    protocol: Protocol,
    options: ServeOptions,
    answer: (body: Uint8Array, from: HostId, signal: AbortSignal) => Promise<Uint8Array>
  ): void
  /** Opens a bidirectional byte stream to a member. */
  openStream(peer: HostId, protocol: Protocol, signal: AbortSignal): Promise<Duplex>
  serveStream(protocol: Protocol, accept: (stream: Duplex, from: HostId) => void): void
  /**
   * Opens a TCP connection to a member that is neither encrypted nor authenticated after its start. Null: this host has
   * not dialled the member directly. Throws if the member refuses it.
   */
  openPlainSocket(peer: HostId, signal: AbortSignal): Promise<Socket | null>
  /** Sets the function that takes over the plain connections of other members at once. */
  servePlainSockets(accept: (socket: Socket, from: HostId) => void): void
  subscribe(topic: string, validate: (bytes: Uint8Array, from: HostId) => Verdict | Promise<Verdict>): void
  unsubscribe(topic: string): void
  /** Publishes a message; needs no subscription. Equal bytes within two minutes are relayed once. */
  publish(topic: string, bytes: Uint8Array): Promise<void>
  /** Returns the connected members that receive the messages of a topic. */
  topicPeers(topic: string): readonly HostId[]
  /**
   * Stores a small value in the DHT (≤ 4 KiB). Every host that receives the value validates it, see {@link
   * setDhtValidator}. `key` has no `/violin/` prefix, here and in the validator.
   */
  putDhtValue(key: string, value: Uint8Array, signal: AbortSignal): Promise<void>
  getDhtValue(key: string, signal: AbortSignal): Promise<Uint8Array | null>
  /**
   * Sets the validator of values under `/violin/…` keys; `select` returns the index of the best of several
   * values.
   */
  setDhtValidator(
    validate: (key: string, value: Uint8Array) => boolean,
    select: (key: string, values: readonly Uint8Array[]) => number
  ): void
  on(listener: (event: MeshEvent) => void): void
  close(): Promise<void>
}

export type MeshEvent =
  /** A member's connection has been verified. */
  | { readonly kind: 'member-connected'; readonly peer: HostId; readonly addresses: readonly string[] }
  | { readonly kind: 'member-disconnected'; readonly peer: HostId }
