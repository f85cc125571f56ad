/**
 * Limits and time-outs of the mesh, with their trade-offs.
 */
import { enoughConnections, quietKeepaliveTimes } from '#core/liveness/keepalive.ts'

/** Limits that depend on the surrounding network; {@link MeshOptions.bounds} can override each. */
export interface Bounds {
  /**
   * Maximum connections without a verified membership; above this number the oldest idle one is closed. Each
   * connection may use some 100 kB.
   */
  readonly maxStrangers: number
  /**
   * Idle time-out of a connection that is neither verified nor joining. A manual join begins within a second.
   */
  readonly strangerIdleMs: number
  /** Maximum lifetime of such a connection, even with requests in progress. */
  readonly strangerLifetimeMs: number
  /** Time-out of one membership exchange: three trips and two verifications take a second on a bad path. */
  readonly membershipExchangeMs: number
  /**
   * Interval of pings to each member. Hosts that this host watches get twice as many pings. A ping takes some 60 bytes
   * in each direction.
   */
  readonly pingIntervalMs: number
  /** Silence after which a connection to a quiet host is pinged, unless it is watched. */
  readonly rarePingIntervalMs: number
  /** See core/liveness/keepalive.ts. */
  readonly enoughConnections: number
  /**
   * If no byte arrives within this time after a ping, the connection is closed. Together with the ping interval, this
   * is 3.5 s after the last byte. TCP retransmits a lost packet four times in this time. So with 5 % packet loss, a
   * connection is closed by mistake less than once a day.
   */
  readonly pingTimeoutMs: number
  /** Interval at which a host with few connections dials one more peer, and a host with none dials all. This never stops. */
  readonly redialIntervalMs: number
  /** Delay before a lost peer is dialled again; doubles each time. */
  readonly minRedialDelayMs: number
  /** Upper limit of that delay: a restarted daemon is connected again within seconds. */
  readonly maxRedialDelayMs: number
  /**
   * Time for which a lost peer is redialled with these delays. After that, it is dialled like any other unconnected
   * peer.
   */
  readonly fastRedialForMs: number
}

export const defaultBounds: Bounds = {
  maxStrangers: 64,
  strangerIdleMs: 15_000,
  strangerLifetimeMs: 60_000,
  membershipExchangeMs: 5_000,
  pingIntervalMs: 1_000,
  rarePingIntervalMs: quietKeepaliveTimes.keptMs,
  enoughConnections,
  pingTimeoutMs: 2_500,
  redialIntervalMs: 15_000,
  minRedialDelayMs: 250,
  maxRedialDelayMs: 3_000,
  fastRedialForMs: 120_000
}

/**
 * Time after which libp2p closes a ping stream. Its state stays in memory until then. It is long, because a member may
 * send all its pings on one stream.
 */
export const pingStreamMs = 600_000
/** Silence after which libp2p closes a TCP connection. Its default of 2 min is too short for quiet hosts. */
export const socketSilenceMs: number = 1.5 * quietKeepaliveTimes.keptMs
/** Interval of yamux's own pings. They only measure the round trip by which its windows grow. */
export const muxerPingMs: number = 3600 * 1000
/**
 * Interval of kad-dht's own look-ups, which fill its routing table with some 500 kB of traffic. New connections fill it,
 * too.
 */
export const dhtRefreshMs: number = 6 * 3600 * 1000

/** Maximum membership exchanges on one connection: enough for the first, one after joining, and some failed ones. */
export const maxMembershipExchanges = 16
/** Maximum size of a presentation: a chain of up to eight links of some 250 bytes. */
export const maxPresentationBytes: number = 16 * 1024

/** Maximum size of an answer. Larger data is requested in pieces, or sent on a stream. */
export const maxAnswerBytes: number = 4 * 1024 * 1024
/** Maximum length of a length prefix, in bytes. With 6 bytes it can encode up to 2⁴², which covers every limit here. */
export const maxLengthBytes = 6
/** Time-out for receiving a whole request. */
export const readRequestMs = 10_000
/** Maximum requests of one member in progress. */
export const maxIncomingRequests = 32
/** Maximum requests of one stranger in progress. */
export const maxStrangerRequests = 4
/**
 * Rate limit for requests of all strangers together. A class of 40 hosts can join at once. A flood of joins takes at
 * most 2 % of a processor, because each join needs some ten verifications of 0.1 ms.
 */
export const strangerRequestBurst = 40
export const strangerRequestsPerSecond = 20
/** Maximum requests to one peer and protocol that are in progress, and that wait in the queue. */
export const maxOutgoingRequests = 16
export const maxQueuedRequests = 256
/** Maximum byte streams of one protocol on a connection, in each direction. */
export const maxStreams = 128

/**
 * Maximum connections. A member watches eight hosts and talks to a few dozen, but the only public member of a mesh has a
 * connection to every other one, and so has a vSwitch of a private network to its 2,000 members.
 */
export const maxConnections = 4_096
/**
 * Time-out of libp2p's identify, which runs once on a connection. If it fails, gossip and the DHT never use the peer. So
 * it is far above the time that a busy host needs; the pings detect a dead one.
 */
export const identifyMs = 120_000
/**
 * Maximum new inbound connections per second from one address. Many hosts behind one NAT, or in one lab, may connect
 * at the same time.
 */
export const maxInboundPerSecond = 50
/** Maximum inbound connections during the handshake. */
export const maxInboundPending = 64
/** Maximum remembered addresses of other networks, until the caller of `dial` has been notified. */
export const maxMismatches = 64
/** Maximum streams on one connection, in each direction. */
export const maxMuxedStreams = 256
/**
 * Flow-control window of a stream. It allows 160 Mb/s at a round trip of 100 ms. A peer can make this host buffer the
 * same number of bytes.
 */
export const maxStreamWindowBytes: number = 2 * 1024 * 1024
/** Time for which one stream sends on a full connection while others wait. Shorter turns need more frames. */
export const turnMs = 20
/** Minimum size of such a turn: 33 ms at 2 Mb/s. */
export const minTurnBytes: number = 8 * 1024

/**
 * Maximum connections that this host relays at once: for one requesting member, and in total. A member needs some 16
 * for liveness. The pings on all relayed connections together take up to a third of a processor.
 */
export const maxRelayedPerMember = 64
export const maxRelayed = 512
/** Rate limit for the relayed bytes of one member: 32 Mb/s, which take 6 % of a processor. */
export const relayBytesPerSecond: number = 4 * 1024 * 1024
export const relayBurstBytes: number = 4 * 1024 * 1024
/** Maximum lifetime of a relayed connection; the members replace it after half of that. */
export const relayLifetimeMs: number = 24 * 3600 * 1000
/**
 * Interval at which relayed connections are checked: old ones are renewed, and those replaced by a direct connection
 * are closed.
 */
export const relayedCheckMs = 5_000
/** Time-out for setting up a relayed connection: two round trips to the relay and three to the other member. */
export const relaySetupMs = 5_000
/** Relays that are tried for one connection. */
export const maxRelaysTried = 8
/** Time to wait for a direct connection before relays are tried too. */
export const directHeadStartMs = 300

/**
 * Maximum addresses that a host publishes. A host record has room for 16, and libp2p drops an identify message above
 * 8 KiB, after which gossip ignores the peer.
 */
export const maxOwnAddresses = 16
/** Maximum addresses in one dial: those of a record, and former ones. */
export const maxDialledAddresses = 32
/** Time for which an address is dialled before the next one is added. */
export const addressHeadStartMs = 250
/** Time within which all addresses of a peer are dialled; with many addresses the head start is shorter. */
export const dialSpreadMs = 2_000

/** Time-out for closing a connection regularly. */
export const hangUpMs = 1_000
/** Time-out for dialling a missing peer. */
export const redialTimeoutMs = 10_000
/** Time-out for dialling a lost peer: short, so that it is dialled again soon after its host is back. */
export const fastRedialTimeoutMs = 5_000
/**
 * Maximum lost peers that are redialled in quick succession; a member watches eight hosts and talks to a few
 * dozen.
 */
export const maxFastRedials = 64
/** Maximum disconnected peers whose last contact is remembered. */
export const maxFormerPeers: number = 16 * 1024
/** Delay from the start to the first round of dials; doubles up to `redialIntervalMs`. */
export const firstRoundDelayMs = 2_000
/** Maximum peers that a host without a connection dials in one round. Each address costs a socket. */
export const maxDialsWhileAlone = 64
/** Known peers that are dialled in parallel at the start. */
export const maxInitialDials = 8
/** Maximum peers discovered by mDNS that wait to be dialled; any machine on the LAN can announce itself. */
export const maxDiscovered = 32
/** Minimum time before a discovered peer is dialled again after either side refused the other's membership. */
export const refusedRedialMs = 60_000

/** Maximum size of a gossip message; a record or delta in it has at most 64 KiB. */
export const maxGossipBytes: number = 72 * 1024
/** Maximum size of a gossip packet with several messages. */
export const maxGossipPacketBytes: number = 4 * 1024 * 1024
/** Memory for the topics of one peer, at 1 KiB plus the name each: some 250 VIOLINs with two each. */
export const maxTopicBytesPerPeer: number = 512 * 1024

/**
 * Rate limit for messages from one neighbour: when a rack fails, thousands arrive at once. Each costs some
 * 100 µs.
 */
export const gossipBurst = 8_000
export const gossipPerSecond = 2_000
/** Rate limit for all gossip bytes from one neighbour: the messages above at 1 KiB each. */
export const gossipBurstBytes: number = 8 * 1024 * 1024
export const gossipBytesPerSecond: number = 2 * 1024 * 1024
/**
 * Limit for invalid or excess messages from a neighbour; above it, the neighbour's gossip is ignored. Some nine
 * messages at once exceed the limit, or one per second for a long time. Penalties halve in seven seconds, so that a
 * bug in one version does not exclude a host forever.
 */
export const freePenalties = 6
export const penaltyDecay = 0.9
/** Maximum length of a remembered message id: SHA-256. */
export const messageIdBytes = 32

/** Maximum size of a DHT value. */
export const maxDhtValueBytes: number = 4 * 1024
export const maxDhtKeyBytes = 512
/**
 * Maximum entries of an in-memory datastore; the oldest are evicted. 8 Ki values of 4 KiB take at most 32 MB.
 */
export const maxDatastoreEntries: number = 8 * 1024
