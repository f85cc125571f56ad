/**
 * Connections of a host's daemon: to some random members, and for each VIOLIN to the holders that
 * core/records/holders.ts selects. Lost connections are redialled indefinitely.
 */
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { holderNeighbours } from '#core/records/holders.ts'
import type { Connections, Host, World } from './contract.ts'

/** Longest random delay before a lost neighbour is redialled. */
const redialMs = 1_500
/** CPU time of a dial at each end: noise and the verification of two chains. */
const dialCpuMs = 4
/** Round trips of a dial before the first request: TCP, noise, yamux and the exchange of memberships. */
const dialRoundTrips = 4

export class VirtualConnections implements Connections {
  readonly neighbours: Set<number> = new Set()
  readonly connected: Set<number> = new Set()
  readonly #world: World
  readonly #host: Host
  readonly #dialling = new Set<number>()
  /** Holders to which each VIOLIN's records are gossiped. */
  readonly #topics = new Map<ViolinId, readonly number[]>()
  /** End of the CPU work for dials already started. */
  #cpuBusyUntil = 0

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
  }

  start(): void {
    this.connected.clear()
    this.#dialling.clear()
    this.#cpuBusyUntil = 0
  }

  topicPeers(violin: ViolinId): readonly number[] {
    return this.#topics.get(violin) ?? []
  }

  setHolders(violin: ViolinId, holders: ReadonlySet<HostId>): void {
    if (holders.size === 0) return void this.#topics.delete(violin)
    const chosen = holderNeighbours(holders, this.#host.id)
    const places = chosen.map((id) => this.#world.hostById(id)?.index).filter((index) => index !== undefined)
    this.#topics.set(violin, places)
    for (const index of places) this.neighbours.add(index)
    if (this.#host.running) this.refresh()
  }

  refresh(): void {
    if (!this.#host.running) return
    const isMember = this.#host.daemon.chain !== null
    for (const index of this.connected) {
      if (isMember && this.reaches(index)) continue
      this.connected.delete(index)
      this.#host.daemon.gossip.peerDisconnected(index)
      this.#host.entityRunner?.reconcileSoon()
    }
    if (!isMember) return
    for (const index of this.neighbours) {
      if (!this.connected.has(index) && this.#canReach(index)) this.#redial(index)
    }
  }

  reaches(index: number): boolean {
    return this.#canReach(index) && !this.#world.host(index).daemon.hasRevoked(this.#host)
  }

  /** Whether a peer is a reachable member, as far as this host knows. */
  #canReach(index: number): boolean {
    const peer = this.#world.host(index)
    const { daemon } = this.#host
    if (!peer.running || peer.daemon.chain === null || daemon.isRevoked || daemon.hasRevoked(peer))
      return false
    return this.#world.network.connects(this.#host.index, index)
  }

  /** Either end may dial; a host behind a NAT has to dial itself. */
  #redial(index: number): void {
    if (this.#dialling.has(index) || !this.#world.network.canBeDialled(index)) return
    this.#dialling.add(index)
    const { incarnation } = this.#host
    this.#world.clock.after(this.#world.random.mesh.next() * redialMs, () => {
      if (incarnation !== this.#host.incarnation) return
      this.#dialling.delete(index)
      if (!this.connected.has(index) && this.#canReach(index)) this.dial(index, () => {})
    })
  }

  dial(index: number, then: () => void): void {
    if (this.connected.has(index)) return then()
    if (!this.#canReach(index) || !this.#world.network.canBeDialled(index)) return
    const { clock, network } = this.#world
    const { incarnation } = this.#host
    this.#cpuBusyUntil = Math.max(this.#cpuBusyUntil, clock.now) + dialCpuMs
    const trips = (dialRoundTrips - 1) * network.rttMs(this.#host.index, index)
    clock.at(this.#cpuBusyUntil + trips + dialCpuMs, () => {
      if (incarnation !== this.#host.incarnation || !this.#canReach(index)) return
      const peer = this.#world.host(index)
      this.call(peer, 'dial', (reply) => {
        const there = peer.daemon.connections as VirtualConnections
        there.#connect(this.#host.index)
        reply(() => {
          this.#connect(index)
          then()
        })
      })
    })
  }

  #connect(index: number): void {
    if (this.#host.daemon.chain === null || this.connected.has(index) || !this.reaches(index)) return
    this.connected.add(index)
    this.#host.daemon.gossip.peerConnected()
    this.#host.daemon.repair.syncWith(index)
    this.#host.entityRunner?.reconcileSoon()
  }

  close(index: number): void {
    this.neighbours.delete(index)
    if (this.connected.delete(index)) this.#host.daemon.gossip.peerDisconnected(index)
  }

  call(peer: Host, what: string, serve: (reply: (run: () => void) => void) => void): void {
    const host = this.#host
    const { incarnation } = host
    const { network } = this.#world
    network.sendStream(host.index, peer.index, what, () => {
      peer.threads.daemon.run('datagram', () => {
        peer.livenessMonitor?.noteContact(host)
        const reply = (run: () => void): void =>
          network.sendStream(peer.index, host.index, 'answer', () => {
            if (incarnation !== host.incarnation) return
            host.threads.daemon.run('datagram', () => {
              host.livenessMonitor?.noteContact(peer)
              run()
            })
          })
        const { chain } = host.daemon
        const revocation = chain === null ? null : peer.daemon.set.revocationOf(chain)
        // A revoked host receives its revocation and no other answer.
        if (revocation === null) serve(reply)
        else reply(() => void host.daemon.merge(revocation.bytes))
      })
    })
  }
}
