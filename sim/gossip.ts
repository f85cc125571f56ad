/**
 * Gossip of new records: mesh records along gossipsub's mesh, a VIOLIN's records among its connected holders.
 * Each relay limits each author by a budget.
 */
import { type GossipMessage, gossipMessageOf, recordInGossip } from '#core/records/delta.ts'
import { announcedPeers, announcementRounds, AuthorRateLimit } from '#core/records/budget.ts'
import { isInvalidRecord, type Scope, scopeOf } from '#core/records/record.ts'
import { GossipMesh } from './gossip-mesh.ts'
import { type Meter, wireBytes } from './meter.ts'
import type { Gossip, Host, World } from './contract.ts'

export class VirtualGossip implements Gossip {
  readonly #world: World
  readonly #host: Host
  #budget: AuthorRateLimit | null = null
  readonly #mesh: GossipMesh

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
    this.#mesh = new GossipMesh(
      {
        connected: () => host.daemon.connections.connected,
        after: (ms, run) => this.#after(ms, run),
        graft: (peer, refused) => this.#graft(peer, refused)
      },
      world.random.mesh
    )
  }

  start(): void {
    this.#budget = null
    this.#mesh.clear()
  }

  peerConnected(): void {
    this.#mesh.peerConnected()
  }

  peerDisconnected(peer: number): void {
    this.#mesh.peerDisconnected(peer)
  }

  publish(bytes: Uint8Array, from: number | null): void {
    if (!this.#world.gossipEnabled) return
    const record = this.#world.recordCache.open(bytes)
    const message = isInvalidRecord(record)
      ? { bytes, isDelta: false }
      : gossipMessageOf(this.#host.daemon.set, record)
    if (message === null) return
    const { meter, scenario } = this.#world
    // All hosts subscribe to the topic of a private network of all hosts.
    const scope = isInvalidRecord(record) || scenario.quiet === true ? 'mesh' : scopeOf(record)
    if (meter !== null) this.#countAnnouncements(meter)
    for (const index of this.#targets(scope, from === null)) {
      if (index === from) continue
      meter?.add('gossip', this.#host.index, index, wireBytes.gossip + message.bytes.length)
      this.#host.sent.gossipBytes += message.bytes.length
      const peer = this.#world.host(index)
      this.#world.network.sendStream(this.#host.index, index, 'gossip', () => {
        peer.threads.daemon.run('datagram', () => gossipOf(peer).#receive(message, this.#host.index))
      })
    }
  }

  /** Gossipsub announces the id of a message to peers outside its mesh (IHAVE). They have the message by then. */
  #countAnnouncements(meter: Meter): void {
    const others = [...this.#host.daemon.connections.connected].filter((peer) => !this.#mesh.peers.has(peer))
    for (let round = 0; round < announcementRounds; round++)
      for (const peer of this.#world.random.mesh.sample(others, announcedPeers))
        meter.add('gossip', this.#host.index, peer, wireBytes.announcement)
  }

  /** Own records go to all connected subscribers (flood publishing), forwarded ones along the mesh. */
  #targets(scope: Scope, own: boolean): Iterable<number> {
    const { connections } = this.#host.daemon
    if (scope === 'mesh') return own ? connections.connected : this.#mesh.peers
    return connections.topicPeers(scope).filter((index) => connections.connected.has(index))
  }

  #graft(index: number, refused: () => void): void {
    const peer = this.#world.host(index)
    this.#host.daemon.connections.call(peer, 'graft', (reply) => {
      if (!gossipOf(peer).#mesh.acceptGraft(this.#host.index)) reply(refused)
    })
  }

  #after(ms: number, run: () => void): void {
    const { incarnation } = this.#host
    this.#world.clock.after(ms, () => {
      if (incarnation === this.#host.incarnation && this.#host.running)
        this.#host.threads.daemon.run('command', run)
    })
  }

  #receive(message: GossipMessage, from: number): void {
    const { daemon } = this.#host
    if (daemon.chain === null) return
    const bytes = recordInGossip(daemon.set, message)
    const record = typeof bytes === 'string' ? null : daemon.merge(bytes)
    if (record === null) return
    this.#budget ??= new AuthorRateLimit()
    if (this.#budget.take(record.chain, this.#world.clock.now)) this.publish(record.bytes, from)
  }
}

function gossipOf(host: Host): VirtualGossip {
  return host.daemon.gossip as VirtualGossip
}
