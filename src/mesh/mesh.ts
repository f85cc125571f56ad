/**
 * Implements {@link Mesh} on libp2p by combining the other files of this folder.
 */
import assert from 'node:assert/strict'
import { setMaxListeners } from 'node:events'
import { asError, ViolinError } from '#core/base/errors.ts'
import { hangUpMs, maxFormerPeers, maxStreams, defaultBounds } from './bounds.ts'
import { dialableAddresses, peerOfAddress, withoutPeer, withPeer } from './addresses.ts'
import { Dht } from './dht.ts'
import { dialInParallel } from './connections/dial.ts'
import { streamDuplex } from './streams/duplex.ts'
import { MembersOnly } from './membership/members-only.ts'
import { Gossip } from './gossip.ts'
import { discoverOnLan } from './connections/lan-discovery.ts'
import { LastReceived } from './connections/last-received.ts'
import { Membership } from './membership/membership.ts'
import { createNode, protocolPrefix, startNode } from './node.ts'
import { hostIdOfPeer, nameOfPeer, peerIdOf } from './peer.ts'
import { mismatchError, PrivateNetwork } from './connections/network-key.ts'
import { PlainSockets } from './connections/plain-sockets.ts'
import { PingMonitor } from './connections/ping-monitor.ts'
import { Redial } from './connections/redial.ts'
import { Relay } from './connections/relay.ts'
import { isDirect, newestConnection, RelayedConnections, relayOf } from './connections/relayed-connections.ts'
import { Requests, requestError } from './streams/requests.ts'
import { Traffic } from './traffic.ts'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Connection, Stream } from '@libp2p/interface'
import type { Libp2p } from 'libp2p'
import type { HostId } from '#core/base/ids.ts'
import type { Bounds } from './bounds.ts'
import type { Mesh, MeshEvent, MeshOptions, RarePings, ServeOptions } from './contract.ts'
import type { Protocol } from './protocols.ts'
import type { Services } from './node.ts'

type Answer = Parameters<Mesh['serve']>[2]
type Accept = Parameters<Mesh['serveStream']>[1]

/** Starts a node of the mesh. Throws ViolinError `port-taken`, `usage`. */
export async function createMesh(options: MeshOptions): Promise<Mesh> {
  const dht = new Dht()
  // The services are created before `mesh`, but they use its membership only later.
  const membersOnly = new MembersOnly(
    () => mesh.membership,
    (peer, signal) => mesh.connectionFor(peer, signal)
  )
  const lastReceived = new LastReceived(options.isAcknowledged)
  const plainSockets = new PlainSockets(options.networkKey != null, options)
  const privateNetwork = new PrivateNetwork(options.networkKey ?? null, plainSockets, (mismatch) =>
    options.onNetworkMismatch?.(mismatch)
  )
  const traffic = new Traffic(protocolPrefix(options.meshId))
  const node = await createNode(options, membersOnly, dht, lastReceived, privateNetwork, traffic)
  const mesh = new Libp2pMesh(options, node, {
    membersOnly,
    dht,
    lastReceived,
    privateNetwork,
    plainSockets,
    traffic
  })
  await mesh.start()
  return mesh
}

/** The parts with which the libp2p node was created. */
interface Parts {
  readonly membersOnly: MembersOnly
  readonly dht: Dht
  readonly lastReceived: LastReceived
  readonly privateNetwork: PrivateNetwork
  readonly plainSockets: PlainSockets
  readonly traffic: Traffic
}

class Libp2pMesh implements Mesh {
  readonly self: HostId
  readonly membership: Membership
  readonly #options: MeshOptions
  readonly #bounds: Bounds
  readonly #node: Libp2p<Services>
  readonly #membersOnly: MembersOnly
  readonly #dht: Dht
  readonly #gossip: Gossip
  readonly #requests: Requests
  readonly #pingMonitor: PingMonitor
  readonly #lastReceived: LastReceived
  readonly #relayed: RelayedConnections
  readonly #privateNetwork: PrivateNetwork
  readonly #plainSockets: PlainSockets
  readonly #traffic: Traffic
  /** Last contact with disconnected peers; the oldest are dropped. */
  readonly #formerReceivedAt = new Map<HostId, number>()
  readonly #listeners: ((event: MeshEvent) => void)[] = []
  readonly #closing = new AbortController()
  #redial: Redial | null = null
  #slowdown = (): number => 1

  constructor(options: MeshOptions, node: Libp2p<Services>, parts: Parts) {
    const { membersOnly, dht, lastReceived, privateNetwork, plainSockets, traffic } = parts
    const bounds = { ...defaultBounds, ...options.bounds }
    this.#options = options
    this.#bounds = bounds
    this.#node = node
    this.#membersOnly = membersOnly
    this.#dht = dht
    this.#lastReceived = lastReceived
    this.#privateNetwork = privateNetwork
    this.#plainSockets = plainSockets
    this.#traffic = traffic
    this.self = hostIdOfPeer(node.peerId)
    setMaxListeners(0, this.#closing.signal)
    this.membership = new Membership(this.#protocol('member'), options, bounds, {
      memberChanged: (peer, isMember, connection) => this.#memberChanged(peer, isMember, connection),
      verified: (connection) => this.#connectionVerified(connection),
      switchedConnection: (connection) => this.#announceMember(connection)
    })
    this.#gossip = new Gossip(node.services.gossip, options.log)
    this.#requests = new Requests(this.membership, options, this.#closing.signal)
    this.#pingMonitor = new PingMonitor(
      {
        membership: this.membership,
        lastReceived,
        bounds,
        log: options.log,
        slowdown: () => this.#slowdown()
      },
      this.#closing.signal
    )
    this.#relayed = new RelayedConnections({
      self: this.self,
      upgrader: node.services.upgrader,
      membership: this.membership,
      protocols: { relay: this.#protocol('relay'), relayed: this.#protocol('relayed') },
      log: options.log,
      logger: node.logger.forComponent('violin:trunk')
    })
  }

  async start(): Promise<void> {
    const node = this.#node
    node.addEventListener('connection:open', ({ detail }) => this.membership.opened(detail))
    node.addEventListener('connection:close', ({ detail }) => this.membership.closed(detail))
    await node.handle(
      this.membership.protocol,
      (stream, connection) => this.membership.serve(stream, connection),
      { maxInboundStreams: 2, runOnLimitedConnection: true }
    )
    try {
      await startNode(node, this.#options.listen)
    } catch (error: unknown) {
      this.#stopParts()
      throw error
    }
    this.#handleRelaying()
    this.startDialling()
    if (this.#options.mdns) this.#discoverOnLan()
  }

  #discoverOnLan(): void {
    const { meshId, log } = this.#options
    const isQuiet = (): boolean => this.#pingMonitor.isQuiet
    const onPeer = (id: HostId, addresses: readonly string[]): void => {
      // A quiet host would close such a connection again, and dial it at the next announcement.
      const hasEnough = this.members().length >= this.#bounds.enoughConnections
      if (hasEnough && !this.isMember(id) && isQuiet()) return
      this.#redial?.discovered({ id, addresses })
    }
    discoverOnLan(
      { meshId, log, self: this.self, addresses: () => this.addresses(), isQuiet, onPeer },
      this.#closing.signal
    )
  }

  nameOf(peer: HostId): string {
    return nameOfPeer(this.#options, peer)
  }

  addresses(): readonly string[] {
    return this.#node.getMultiaddrs().map(String)
  }

  members(): readonly HostId[] {
    return this.membership.members()
  }

  traffic(): ReturnType<Mesh['traffic']> {
    const connections = this.#node.getConnections()
    const inbound = connections.filter(({ direction }) => direction === 'inbound').length
    const protocols = this.#traffic.read(connections)
    return { inbound, outbound: connections.length - inbound, protocols }
  }

  isMember(peer: HostId): boolean {
    return this.membership.isMember(peer)
  }

  lastReceivedAt(peer: HostId): number | null {
    const connections = this.membership.connectionsOf(peer)
    if (connections.length === 0) return this.#formerReceivedAt.get(peer) ?? null
    return Math.max(...connections.map((connection) => this.#lastReceived.at(connection)))
  }

  isAcknowledged(peer: HostId): boolean {
    return this.membership.connectionsOf(peer).some((one) => this.#lastReceived.isAcknowledged(one))
  }

  slowDown(slowdown: () => number): void {
    this.#slowdown = slowdown
  }

  pingFrequently(peers: readonly HostId[]): void {
    this.#pingMonitor.pingFrequently(peers)
  }

  pingRarely(rare: RarePings): void {
    this.#pingMonitor.pingRarely(rare)
  }

  async dial(addresses: readonly string[], signal: AbortSignal): Promise<HostId> {
    const connection = await this.#open(addresses, signal).catch((error: unknown) => {
      signal.throwIfAborted()
      for (const address of addresses) {
        const mismatch = this.#privateNetwork.takeMismatch(address)
        if (mismatch !== null) throw mismatchError(address, mismatch)
      }
      const message = `no answer at ${[...new Set(addresses.map(withoutPeer))].join(', ') || 'no address'}`
      throw new ViolinError(
        'nobody-reachable',
        message,
        'check that the daemon runs there and that no firewall blocks the port',
        {
          cause: error
        }
      )
    })
    await this.membership.verify(connection)
    return hostIdOfPeer(connection.remotePeer)
  }

  async connect(peer: HostId, addresses: readonly string[], signal: AbortSignal): Promise<void> {
    const noAddressError = new ViolinError(
      'nobody-reachable',
      `no address of ${this.nameOf(peer)} is known`,
      'check that its daemon runs'
    )
    const direct =
      addresses.length === 0 ? Promise.reject(noAddressError) : this.dial(withPeer(peer, addresses), signal)
    await this.#relayed.connect(
      peer,
      direct,
      AbortSignal.any([signal, this.#closing.signal]),
      this.#slowdown()
    )
  }

  /** Returns a connection for a service of libp2p, and dials the peer's known addresses if there is none. */
  async connectionFor(peer: HostId, signal: AbortSignal): Promise<Connection> {
    const existing = newestConnection(this.#node.getConnections(peerIdOf(peer)))
    if (existing !== undefined) return existing
    return this.#open(await this.addressesOf(peer), signal)
  }

  /** Opens a direct connection. Skips hosts that have left, whose addresses may belong to strangers by now. */
  #open(addresses: readonly string[], signal: AbortSignal): Promise<Connection> {
    const wanted = addresses.filter((address) => {
      const peer = peerOfAddress(address) as HostId | null
      return peer === null || this.#options.hasLeft?.(peer) !== true
    })
    return dialInParallel(
      this.#node,
      wanted,
      AbortSignal.any([signal, this.#closing.signal]),
      this.#slowdown()
    )
  }

  relayOf(peer: HostId): HostId | null {
    const connection = newestConnection(this.membership.connectionsOf(peer))
    return connection === undefined ? null : relayOf(connection)
  }

  isInTrunk(peer: HostId): boolean {
    const connection = newestConnection(this.membership.connectionsOf(peer))
    return connection !== undefined && !isDirect(connection) && relayOf(connection) === null
  }

  useTrunks(open: (peer: HostId) => Duplex | null): void {
    this.#relayed.openInTrunk = open
  }

  acceptInTrunk(stream: Duplex, from: HostId): void {
    this.#relayed.acceptInTrunk(stream, from).catch((error: unknown) => {
      this.#options.log('connection in a trunk failed', { peer: from, reason: asError(error).message })
    })
  }

  directAddressOf(peer: HostId): string | null {
    return this.#relayed.directConnection(peer)?.remoteAddr.toString() ?? null
  }

  async hangUp(peer: HostId): Promise<void> {
    await this.#node.hangUp(peerIdOf(peer), { signal: AbortSignal.timeout(hangUpMs) })
    this.#redial?.forget(peer)
  }

  startDialling(): void {
    this.stopDialling()
    this.#redial = new Redial(
      {
        connections: () => this.membership.members().length,
        knownPeers: this.#options.knownPeers,
        connected: (peer) => peer === this.self || this.membership.isMember(peer),
        relayed: (peer) => this.isMember(peer) && this.directAddressOf(peer) === null,
        addressesOf: (peer) => this.addressesOf(peer),
        dial: (addresses, signal) => this.dial(addresses, signal),
        connect: (peer, addresses, signal) => this.connect(peer, addresses, signal),
        slowdown: () => this.#slowdown(),
        log: this.#options.log,
        bounds: this.#bounds
      },
      this.#closing.signal
    )
  }

  stopDialling(): void {
    this.#redial?.stop()
  }

  presentMembership(): Promise<void> {
    return this.membership.presentToAll()
  }

  async addressesOf(peer: HostId): Promise<readonly string[]> {
    const id = peerIdOf(peer)
    const dialled = this.#node
      .getConnections(id)
      .filter((connection) => connection.direction === 'outbound' && isDirect(connection))
    const storedAddresses = (await this.#node.peerStore.has(id))
      ? (await this.#node.peerStore.get(id)).addresses
      : []
    const all = [
      ...dialled.map(({ remoteAddr }) => remoteAddr),
      ...storedAddresses.map(({ multiaddr }) => multiaddr)
    ]
    const distinct = [...new Set(all.map((address) => withoutPeer(address)))]
    // Skip the loopback addresses that peers report: at these, this host would reach itself.
    return dialableAddresses(distinct).map((address) => `${address}/p2p/${peer}`)
  }

  ping(peer: HostId, signal: AbortSignal): Promise<number> {
    return this.#node.services.ping.ping(peerIdOf(peer), { signal })
  }

  rttMs(peer: HostId): number | null {
    return this.membership.isMember(peer) ? this.#pingMonitor.rttMs(peer) : null
  }

  async request(
    peer: HostId,
    protocol: Protocol,
    body: Uint8Array,
    signal: AbortSignal
  ): Promise<Uint8Array> {
    return this.#requests.send(this.#connectionTo(peer), this.#protocol(protocol), body, signal)
  }

  requestEach(
    peer: HostId,
    protocol: Protocol,
    body: Uint8Array,
    signal: AbortSignal
  ): Promise<Uint8Array>[] {
    const name = this.#protocol(protocol)
    return this.membership.connectionsOf(peer).map((one) => this.#requests.send(one, name, body, signal))
  }

  serve(protocol: Protocol, options: ServeOptions, answer: Answer): void {
    this.#handle(protocol, (stream, connection) => this.#requests.serve(stream, connection, options, answer))
  }

  async openStream(peer: HostId, protocol: Protocol, signal: AbortSignal): Promise<Duplex> {
    const name = this.#protocol(protocol)
    try {
      const stream = await this.#connectionTo(peer).newStream(name, {
        signal,
        maxOutboundStreams: maxStreams,
        runOnLimitedConnection: true
      })
      return this.#duplex(stream, peer, protocol)
    } catch (error: unknown) {
      throw requestError(error, this.nameOf(peer), name, signal)
    }
  }

  serveStream(protocol: Protocol, accept: Accept): void {
    this.#handle(
      protocol,
      this.#membersOnly.streamHandler((stream, connection) => {
        const from = hostIdOfPeer(connection.remotePeer)
        accept(this.#duplex(stream, from, protocol), from)
      })
    )
  }

  async openPlainSocket(peer: HostId, signal: AbortSignal): Promise<Socket | null> {
    const connection = this.#relayed.directConnection(peer)
    if (connection?.direction !== 'outbound') return null
    const ticket = await this.request(peer, this.#plainSockets.protocol, new Uint8Array(), signal)
    return this.#plainSockets.open(connection.remoteAddr, ticket, signal)
  }

  servePlainSockets(accept: (socket: Socket, from: HostId) => void): void {
    const { protocol } = this.#plainSockets
    this.#plainSockets.serve(accept)
    this.serve(protocol, { maxRequestBytes: 16 }, async (_body, from) => this.#plainSockets.issue(from))
  }

  subscribe(topic: string, validate: Parameters<Mesh['subscribe']>[1]): void {
    this.#gossip.subscribe(topic, validate)
  }

  unsubscribe(topic: string): void {
    this.#gossip.unsubscribe(topic)
  }

  publish(topic: string, bytes: Uint8Array): Promise<void> {
    return this.#gossip.publish(topic, bytes)
  }

  topicPeers(topic: string): readonly HostId[] {
    return this.#gossip.subscribers(topic)
  }

  putDhtValue(key: string, value: Uint8Array, signal: AbortSignal): Promise<void> {
    return this.#dht.put(this.#node.services.dht, key, value, signal)
  }

  getDhtValue(key: string, signal: AbortSignal): Promise<Uint8Array | null> {
    return this.#dht.get(this.#node.services.dht, key, signal)
  }

  setDhtValidator(...callbacks: Parameters<Mesh['setDhtValidator']>): void {
    this.#dht.setValidator(...callbacks)
  }

  on(listener: (event: MeshEvent) => void): void {
    this.#listeners.push(listener)
  }

  async close(): Promise<void> {
    this.#stopParts()
    await this.#node.stop()
  }

  #stopParts(): void {
    this.#closing.abort(new Error('the mesh is closing'))
    this.#redial?.stop()
    this.#pingMonitor.stop()
    this.#relayed.stop()
    this.membership.close()
  }

  #memberChanged(peer: HostId, isMember: boolean, connection: Connection): void {
    const isDialled = connection.direction === 'outbound' && isDirect(connection)
    const addresses = isDialled ? [connection.remoteAddr.toString()] : []
    if (!isMember) {
      this.#recordLastReceived(peer, this.#lastReceived.at(connection))
      this.#pingMonitor.forget(peer)
      if (!this.#pingMonitor.isAbandoned(connection)) this.#redial?.disconnected({ id: peer, addresses })
    }
    const event: MeshEvent = isMember
      ? { kind: 'member-connected', peer, addresses }
      : { kind: 'member-disconnected', peer }
    for (const listener of this.#listeners) listener(event)
  }

  #recordLastReceived(peer: HostId, at: number): void {
    this.#formerReceivedAt.delete(peer)
    if (this.#formerReceivedAt.size >= maxFormerPeers)
      this.#formerReceivedAt.delete([...this.#formerReceivedAt.keys()][0] as HostId)
    this.#formerReceivedAt.set(peer, at)
  }

  #connectionVerified(connection: Connection): void {
    // A peer that dials again may have lost its former connections.
    for (const one of new Set([
      connection,
      ...this.membership.connectionsOf(hostIdOfPeer(connection.remotePeer))
    ]))
      this.#pingMonitor.ping(one)
    this.#announceMember(connection)
    // If there are too many connections, strangers are disconnected first.
    this.#node.peerStore
      .merge(connection.remotePeer, { tags: { member: { value: 50 } } })
      .catch((error: unknown) => this.#options.log('member not tagged', { reason: asError(error).message }))
  }

  #announceMember(connection: Connection): void {
    this.#membersOnly.announceMember(connection).catch((error: unknown) => {
      this.#options.log('service refused a member', { reason: asError(error).message })
    })
  }

  /**
   * Returns the newest connection to a peer, a verified one if possible. An unverified one serves protocols that are
   * open to strangers.
   */
  #connectionTo(peer: HostId): Connection {
    const connection =
      newestConnection(this.membership.connectionsOf(peer)) ??
      newestConnection(this.#node.getConnections(peerIdOf(peer)))
    if (connection === undefined)
      throw new ViolinError(
        'nobody-reachable',
        `${this.nameOf(peer)} is not connected`,
        'check that its daemon runs'
      )
    this.#pingMonitor.expectAnswer(connection)
    return connection
  }

  #handleRelaying(): void {
    const relay = new Relay(
      {
        directConnection: (peer) => this.#relayed.directConnection(peer),
        relayedProtocol: this.#protocol('relayed'),
        isPermitted: this.#options.relays ?? (() => true)
      },
      this.#closing.signal
    )
    const serve = (
      name: Protocol,
      handler: (stream: Stream, connection: Connection) => Promise<void>
    ): void =>
      this.#handle(
        name,
        this.#membersOnly.streamHandler((stream, connection) => {
          handler(stream, connection).catch((error: unknown) => {
            this.#options.log(`${name} failed`, { reason: asError(error).message })
            stream.abort(asError(error))
          })
        })
      )
    serve('relay', (stream, connection) => relay.serve(stream, connection))
    serve('relayed', (stream, connection) => this.#relayed.accept(stream, connection))
  }

  #handle(
    protocol: Protocol,
    handler: (stream: Stream, connection: Connection) => void | Promise<void>
  ): void {
    const limits = {
      maxInboundStreams: maxStreams,
      maxOutboundStreams: maxStreams,
      runOnLimitedConnection: true
    }
    this.#node.handle(this.#protocol(protocol), handler, limits).catch((error: unknown) => {
      // Registering a protocol twice is a programming error: crash.
      queueMicrotask(() => assert.fail(asError(error)))
    })
  }

  #duplex(stream: Stream, peer: HostId, protocol: Protocol): Duplex {
    const duplex = streamDuplex(stream)
    // Without a listener, a reset by the peer would crash the process.
    duplex.on('error', (error) =>
      this.#options.log('stream broke', { peer, protocol, reason: error.message })
    )
    return duplex
  }

  #protocol(name: Protocol): string {
    return `${protocolPrefix(this.#options.meshId)}/${name}/1`
  }
}
