/**
 * Liveness detection on a virtual host: the production state machine over the virtual network, driven as the
 * daemon drives it. All hosts share one member list.
 */
import type { HostId, Instant } from '#core/base/ids.ts'
import { type LivenessEffect, Liveness } from '#core/liveness/liveness.ts'
import type { MessageBatch } from '#core/liveness/message.ts'
import { keepaliveMs, tickMs } from '#core/liveness/settings.ts'
import { isQuiet } from '#core/records/quiet.ts'
import { VirtualKeepalive } from './keepalive.ts'
import { ReceivedSigns } from './received-signs.ts'
import type { Host, LivenessMonitor, World } from './contract.ts'
import { virtualCrypto } from './keys.ts'
import type { PathId } from './network.ts'

/** As in the daemon. */
const dialDeadEveryMs = 15_000
const evidenceRequests = 2
/** Gossipsub mesh links chosen by this host; peers add their own. */
const chosenGossipPeers = 4
/** Bytes of a ping with its answer and framing. */
const signBytes = 200
/**
 * Timers run before queued sockets are read: a tick later than this runs the state machine before reading.
 */
const lateTickMs = 50

/** A watched host, which receives this host's signs of life. */
interface SignTarget {
  readonly index: number
  readonly path: PathId
  /** The peer's last known receiver, and this host's row in it. */
  receiver: number
  row: number
}

export class VirtualLivenessMonitor implements LivenessMonitor {
  readonly liveness: Liveness
  readonly #world: World
  readonly #host: Host
  readonly #receivedSigns: ReceivedSigns
  /** Null: the world has no quiet hosts. */
  readonly #keepalive: VirtualKeepalive | null
  /** Gossip messages already forwarded. */
  readonly #seenMessages = new Set<Uint8Array>()
  readonly #gossipPeers: Host[] = []
  readonly #incarnation: number
  #watched: readonly HostId[] = []
  #targets: readonly SignTarget[] = []
  readonly #quietHosts = new Map<HostId, boolean>()
  #quietRevision = -1
  #ticks: number
  #tickedAt: number
  #tickPending = false

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
    this.#incarnation = host.incarnation
    this.#receivedSigns = new ReceivedSigns(world.signs, host.index)
    this.#tickedAt = world.clock.now
    this.#ticks = world.random.mesh.below(1_000)
    const lastContactAt = (id: HostId): Instant | null => this.#receivedSigns.lastAt(id)
    this.liveness = new Liveness({
      self: host.id,
      root: world.root.publicKey,
      signer: host.signer,
      crypto: virtualCrypto,
      ring: world.ring,
      lastContactAt,
      ...(world.scenario.quiet === true && { isQuiet: (id: HostId) => this.#areQuiet(id) }),
      isAcknowledged: (id) => {
        const peer = world.hostById(id) as Host
        return peer.presence === 'running' && world.network.connects(host.index, peer.index)
      },
      now: world.clock.now as Instant
    })
    this.#keepalive =
      world.scenario.quiet === true ? new VirtualKeepalive(world, host, this.liveness, lastContactAt) : null
  }

  start(): void {
    const { clock, random } = this.#world
    this.#apply(this.liveness.membersChanged(this.#now))
    const links = this.liveness.ringPeers
    // All initial hosts have started by then.
    clock.after(0, () => {
      this.#keepalive?.start()
      for (const id of random.mesh.sample(links, chosenGossipPeers))
        this.#addGossipPeer(this.#world.hostById(id) as Host)
    })
    for (const id of this.liveness.watched.slice(0, this.#incarnation > 1 ? evidenceRequests : 0))
      this.#requestEvidence(id)
    const tick = (): void => this.#tick()
    const turn = (): void => {
      if (this.#incarnation !== this.#host.incarnation || !this.#host.running) return
      clock.after(tickMs, turn)
      // After a stall a missed interval timer fires once.
      if (this.#tickPending) return
      this.#tickPending = true
      this.#host.threads.daemon.run('command', tick)
    }
    clock.after(this.#world.timerPhase(this.#host.index) * tickMs, turn)
  }

  noteContact(peer: Host): void {
    if (this.#keepalive !== null) this.#recordSign(peer)
  }

  /** Returns whether this host and another one are quiet. The answers are cached until the records change. */
  #areQuiet(id: HostId): boolean {
    const { daemon } = this.#host
    if (this.#quietRevision !== daemon.revision) this.#quietHosts.clear()
    this.#quietRevision = daemon.revision
    const known = this.#quietHosts.get(id)
    if (known !== undefined) return known
    const answer = daemon.isQuiet && isQuiet(daemon.view, id)
    this.#quietHosts.set(id, answer)
    return answer
  }

  get #now(): Instant {
    return this.#world.clock.now as Instant
  }

  #tick(): void {
    this.#tickPending = false
    const late = this.#now - this.#tickedAt > tickMs + lateTickMs
    this.#tickedAt = this.#now
    if (!late) this.#pollSigns()
    this.#apply(this.liveness.tick(this.#now))
    if (late) this.#pollSigns()
    this.#ticks++
    if (this.#ticks % (keepaliveMs / tickMs) === 0) this.#sendSigns()
    if (this.#ticks % (dialDeadEveryMs / tickMs) === 0) this.#dialOneDead()
  }

  /** Signs count from the time they are read. */
  #pollSigns(): void {
    this.#receivedSigns.poll(this.#now, this.#onSign)
  }

  readonly #onSign = (id: HostId): void => {
    if (this.liveness.isDead(id)) this.#apply(this.liveness.connected(id, this.#now))
  }

  #recordSign(peer: Host): void {
    this.#receivedSigns.record(peer.id, this.#now)
    this.#onSign(peer.id)
  }

  /** Sends signs of life to the watched hosts. Receivers poll, which saves an event per sign. */
  #sendSigns(): void {
    if (this.#keepalive !== null) return this.#keepalive.round()
    if (this.#watched !== this.liveness.watched) this.#updateTargets()
    const { network, signs } = this.#world
    const { index } = this.#host
    this.#host.sent.livenessBytes += signBytes * this.#targets.length
    for (const target of this.#targets) {
      const receiver = signs.receiverOf(target.index)
      if (receiver === 0) continue
      const at = network.streamArrival(target.path, index, target.index)
      if (at === Infinity) continue
      if (target.receiver !== receiver) {
        target.receiver = receiver
        target.row = (
          monitorOf(this.#world.host(target.index)) as VirtualLivenessMonitor
        ).#receivedSigns.rowOf(this.#host.id)
      }
      signs.schedule(target.row, at)
    }
  }

  #updateTargets(): void {
    this.#watched = this.liveness.watched
    this.#targets = this.#watched.map((id) => {
      const { index } = this.#world.hostById(id) as Host
      return { index, path: this.#world.network.path(this.#host.index, index), receiver: 0, row: 0 }
    })
  }

  #dialOneDead(): void {
    const { dead } = this.liveness
    if (dead.length === 0) return
    const peer = this.#world.hostById(this.#world.random.mesh.pick(dead)) as Host
    this.#send(peer, (there) => {
      there.#recordSign(this.#host)
      there.#send(this.#host, (here) => here.#recordSign(peer))
    })
  }

  /** After a restart, asks a neighbour for evidence of dead hosts. */
  #requestEvidence(id: HostId): void {
    const peer = this.#world.hostById(id) as Host
    this.#send(peer, (there) => {
      const { messages } = there.liveness.deathEvidence()
      there.#send(this.#host, (here) => here.#apply(here.liveness.importEvidence(messages, here.#now)))
    })
  }

  #apply(effects: readonly LivenessEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'send')
        for (const id of effect.to) this.#sendMessages(this.#world.hostById(id) as Host, effect.batch)
      else if (effect.kind === 'publish') this.#forward(effect.bytes, null)
      else if (effect.kind === 'state')
        this.#world.emit({
          kind: 'liveness',
          host: this.#host.index,
          about: this.#placeOf(effect.host),
          state: effect.state
        })
    }
  }

  #placeOf(id: HostId): number {
    return (this.#world.hostById(id) as Host).index
  }

  #sendMessages(peer: Host, batch: MessageBatch): void {
    for (const { length } of batch.messages) this.#host.sent.livenessBytes += length
    this.#send(peer, (there) => {
      there.#recordSign(this.#host)
      for (const bytes of batch.messages) there.#receive(bytes, this.#host.id, batch.published)
    })
  }

  #receive(bytes: Uint8Array, from: HostId, spread: boolean): 'accept' | 'ignore' | 'reject' {
    const { verdict, effects } = this.liveness.receive(bytes, { from, published: spread }, this.#now)
    this.#apply(effects)
    return verdict
  }

  /** Forwards each message once; only accepted messages spread further. */
  #forward(bytes: Uint8Array, from: Host | null): void {
    if (!this.#world.gossipEnabled || this.#seenMessages.has(bytes)) return
    this.#seenMessages.add(bytes)
    if (from !== null && this.#receive(bytes, from.id, true) !== 'accept') return
    for (const peer of this.#gossipPeers) {
      if (peer === from) continue
      this.#host.sent.livenessBytes += bytes.length
      this.#send(peer, (there) => there.#forward(bytes, this.#host))
    }
  }

  /** Sends over a connection to the peer's daemon. */
  #send(peer: Host, arrive: (there: VirtualLivenessMonitor) => void): void {
    this.#world.network.sendStream(this.#host.index, peer.index, 'liveness', () => {
      peer.threads.daemon.run('datagram', () => {
        const there = monitorOf(peer)
        if (there !== null) arrive(there)
      })
    })
  }

  /** Gossip links are bidirectional. */
  #addGossipPeer(peer: Host): void {
    if (!this.#gossipPeers.includes(peer)) this.#gossipPeers.push(peer)
    const other = monitorOf(peer)
    if (other !== null && !other.#gossipPeers.includes(this.#host)) other.#gossipPeers.push(this.#host)
  }
}

function monitorOf(host: Host): VirtualLivenessMonitor | null {
  return host.livenessMonitor as VirtualLivenessMonitor | null
}
