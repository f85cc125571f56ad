/**
 * The trunk between two hosts: a session agreed by daemons and main threads, and a path that is up while both
 * ends answer directly or through a relay. The times are those of the slice's worker
 * (slice/forwarder/paths/underlay-paths.ts).
 */
import type { Host } from './host.ts'
import { Datagram } from './network.ts'
import type { World } from './world.ts'

/** Time without a path before a trunk goes down, and interval of the search for a new one. */
const pathLostMs = 1_300
const pathLostJitterMs = 400
const pathSearchMs = 500
/** A worker stalled for longer leaves probes unanswered. */
const maxUnansweredMs = 400
/** Mean time to agree a session, and retry interval. */
const sessionMs = 120
const sessionRetryMs = 1_000

type Side = 0 | 1
/** Incarnations of both ends whose keys the session uses. */
type SessionKeys = readonly [number, number]

/** A sealed datagram on its last hop to the other end. */
class SealedDatagram extends Datagram {
  readonly #trunk: Trunk
  readonly #side: Side
  readonly #sessionKeys: SessionKeys
  readonly #arrive: () => void

  /** `from` is the sender on this hop: the end that sealed the datagram, or a relay. */
  constructor(trunk: Trunk, side: Side, from: number, keys: SessionKeys, arrive: () => void) {
    super(from, trunk.ends[side === 0 ? 1 : 0].index)
    this.#trunk = trunk
    this.#side = side
    this.#sessionKeys = keys
    this.#arrive = arrive
  }

  deliver(): void {
    const there = this.#side === 0 ? 1 : 0
    const to = this.#trunk.ends[there]
    if (this.#trunk.canOpen(this.#sessionKeys) && to.incarnation === this.#sessionKeys[there])
      to.threads.worker.run('datagram', this.#arrive)
  }

  refuse(): void {
    const from = this.#trunk.ends[this.#side]
    if (from.index === this.from && from.incarnation === this.#sessionKeys[this.#side])
      from.threads.worker.run('error', () => from.slice.peerRefused(this.#trunk.other(from)))
  }
}

/** A sealed datagram on its way to a relay. */
class DatagramToRelay extends Datagram {
  readonly #relay: Host
  readonly #passOn: () => void

  constructor(from: Host, relay: Host, passOn: () => void) {
    super(from.index, relay.index)
    this.#relay = relay
    this.#passOn = passOn
  }

  deliver(): void {
    this.#relay.threads.worker.run('datagram', this.#passOn)
  }

  refuse(): void {
    // The trunk to the relay detects this itself.
  }
}

export class Trunk {
  readonly ends: readonly [Host, Host]
  /** Time since which each end considers the path up; Infinity: down. */
  readonly upSince: [number, number] = [Infinity, Infinity]
  /** The current session; null: none yet. */
  #sessionKeys: SessionKeys | null = null
  #agreeingSession = false
  /** The relay in use; null: the path is direct. */
  #relay: Host | null = null
  #returningToDirect = false
  readonly #losing: [boolean, boolean] = [false, false]
  readonly #finding: [boolean, boolean] = [false, false]
  /** Messages sent by one end at the same instant share a datagram. */
  readonly #datagrams: [{ sentAt: number; arrivesAt: number }, { sentAt: number; arrivesAt: number }] = [
    { sentAt: -1, arrivesAt: 0 },
    { sentAt: -1, arrivesAt: 0 }
  ]
  readonly #world: World

  constructor(world: World, a: Host, b: Host) {
    this.#world = world
    this.ends = [a, b]
  }

  other(host: Host): Host {
    return host === this.ends[0] ? this.ends[1] : this.ends[0]
  }

  isUp(host: Host): boolean {
    return this.upSince[this.#side(host)] !== Infinity
  }

  /** Whether both ends have considered the path up for at least this long. */
  stableFor(ms: number): boolean {
    return Math.max(...this.upSince) + ms <= this.#world.clock.now && this.#directWorks()
  }

  /** Whether frames can pass, directly or through a relay. */
  get isLinked(): boolean {
    return this.#pathWorks() || this.#findPath() !== undefined
  }

  get usesRelay(): boolean {
    return this.#relay !== null
  }

  /** Whether the path is up at both ends without a relay. */
  get isDirect(): boolean {
    return this.#relay === null && Math.max(...this.upSince) !== Infinity && this.#directWorks()
  }

  /** Re-evaluates session and path after a change of reachability. */
  refresh(): void {
    const { clock, random } = this.#world
    if (!this.#hasSession() && !this.#agreeingSession && this.#canAgreeSession()) {
      this.#agreeingSession = true
      clock.after(sessionMs * random.trunks.between(0.5, 1.5), () => this.#agreeSession())
    }
    const works = this.#pathWorks()
    const hasPath = works || this.#findPath() !== undefined
    for (const side of [0, 1] as const) {
      const up = this.upSince[side] !== Infinity
      if (up && !works && !this.#losing[side]) {
        this.#losing[side] = true
        clock.after(pathLostMs + random.trunks.next() * pathLostJitterMs, () => this.#loseSide(side))
      } else if (!up && hasPath && !this.#finding[side]) {
        this.#retryPathSoon(side)
      }
    }
    if (this.#relay !== null && !this.#returningToDirect && this.#directWorks()) {
      this.#returningToDirect = true
      clock.after(random.trunks.next() * pathSearchMs, () => this.#preferDirect())
    }
  }

  /** Whether the path in use works. */
  #pathWorks(): boolean {
    if (this.#relay === null) return this.#directWorks()
    return this.#hasSession() && this.#bothAccept() && this.#canRelay(this.#relay)
  }

  /** Returns the best path available: direct (null) or through a relay; undefined: none. */
  #findPath(): Host | null | undefined {
    if (this.#directWorks()) return null
    return this.#hasSession() && this.#bothAccept() && this.#bothResponsive() ? this.#findRelay() : undefined
  }

  /** Returns a host with direct trunks to both ends. */
  #findRelay(): Host | undefined {
    for (const host of this.#world.peersOf(this.ends[0])) if (this.#canRelay(host)) return host
    return undefined
  }

  /** The daemons connect to each other, or another daemon relays both halves of the session. */
  #canAgreeSession(): boolean {
    return this.#bothReachable() || (this.#bothAccept() && this.#findRelay() !== undefined)
  }

  #canRelay(relay: Host): boolean {
    const [a, b] = this.ends
    const legs = [this.#world.trunk(a, relay), this.#world.trunk(relay, b)]
    return legs.every((leg) => leg !== undefined && leg !== this && leg.isDirect)
  }

  /** Returns from a relay to the direct path. */
  #preferDirect(): void {
    this.#returningToDirect = false
    if (this.#directWorks()) this.#relay = null
    else this.refresh()
  }

  /** Sends a sealed message to the other end, which drops messages of an earlier session. */
  send(from: Host, what: string, arrive: () => void): void {
    const side = this.#side(from)
    const to = this.other(from)
    const { network, clock } = this.#world
    const keys = this.#sessionKeys
    if (keys === null || this.upSince[side] === Infinity) return
    if (this.#relay !== null) return this.#sendByRelay(this.#relay, side, keys, what, arrive)
    const datagram = this.#datagrams[side]
    if (datagram.sentAt !== clock.now) {
      datagram.sentAt = clock.now
      datagram.arrivesAt = network.drawArrival(from.index, to.index)
    }
    if (datagram.arrivesAt === Infinity && network.onSend === null) return
    network.sendDatagram(datagram.arrivesAt, what, new SealedDatagram(this, side, from.index, keys, arrive))
  }

  /** Sends through a relay while its trunk to the receiver is up. */
  #sendByRelay(relay: Host, side: Side, keys: SessionKeys, what: string, arrive: () => void): void {
    const { network } = this.#world
    const from = this.ends[side]
    const to = this.other(from)
    const passOn = (): void => {
      if (this.#world.hasBug('nothing-passed-on')) return
      if (this.#world.trunk(relay, to)?.isUp(relay) !== true) return
      const at = network.drawArrival(relay.index, to.index)
      network.sendDatagram(at, what, new SealedDatagram(this, side, relay.index, keys, arrive))
    }
    network.sendDatagram(
      network.drawArrival(from.index, relay.index),
      what,
      new DatagramToRelay(from, relay, passOn)
    )
  }

  /** Whether the current session can open messages sealed with these keys. */
  canOpen(keys: SessionKeys): boolean {
    return this.#sessionKeys === keys
  }

  #side(host: Host): Side {
    return host === this.ends[0] ? 0 : 1
  }

  #hasSession(): boolean {
    const [a, b] = this.ends
    return (
      this.#sessionKeys !== null &&
      this.#sessionKeys[0] === a.incarnation &&
      this.#sessionKeys[1] === b.incarnation
    )
  }

  /** Closes the trunk at this end because the other host is revoked. */
  close(host: Host): void {
    const side = this.#side(host)
    this.#sessionKeys = null
    this.#relay = null
    this.#world.topologyChangedAt = this.#world.clock.now
    if (this.upSince[side] !== Infinity) {
      this.upSince[side] = Infinity
      this.#notifySlice(side, false, false)
    }
    this.refresh()
  }

  /** Whether both hosts run and neither has revoked the other. */
  #bothAccept(): boolean {
    const [a, b] = this.ends
    return a.running && b.running && !a.daemon.hasRevoked(b) && !b.daemon.hasRevoked(a)
  }

  #bothReachable(): boolean {
    const [a, b] = this.ends
    return this.#bothAccept() && this.#world.network.connects(a.index, b.index)
  }

  #bothResponsive(): boolean {
    return this.ends.every((end) => end.threads.worker.stalledMs <= maxUnansweredMs)
  }

  #directWorks(): boolean {
    return this.#hasSession() && this.#bothReachable() && this.#bothResponsive()
  }

  /**
   * Agrees a session. Daemons exchange and vouch for keys and main threads install them, so none may be
   * stalled.
   */
  #agreeSession(): void {
    const [a, b] = this.ends
    this.#agreeingSession = false
    if (!this.#canAgreeSession() || this.#hasSession()) return
    const relay = this.#bothReachable() ? null : (this.#findRelay() ?? null)
    if (
      [a.threads.main, a.threads.daemon, b.threads.main, b.threads.daemon, relay?.threads.daemon].some(
        (thread) => thread?.stalled === true
      )
    ) {
      this.#agreeingSession = true
      this.#world.clock.after(sessionRetryMs, () => this.#agreeSession())
      return
    }
    this.#sessionKeys = [a.incarnation, b.incarnation]
    this.#relay = relay
    for (const side of [0, 1] as const) this.#setUp(side, true)
  }

  #loseSide(side: Side): void {
    this.#losing[side] = false
    if (this.upSince[side] === Infinity || this.#pathWorks()) return
    const path = this.#findPath()
    this.#relay = path ?? null
    if (path !== undefined) return
    this.upSince[side] = Infinity
    this.#notifySlice(side, false, false)
  }

  #retryPath(side: Side): void {
    this.#finding[side] = false
    if (this.upSince[side] !== Infinity) return
    const { threads } = this.ends[side]
    const path = this.#pathWorks() ? this.#relay : this.#findPath()
    if (path !== undefined && !threads.worker.stalled) {
      this.#relay = path
      return this.#setUp(side, false)
    }
    // A stalled worker only delays the search.
    if (this.#hasSession() && (this.#bothReachable() || path !== undefined)) this.#retryPathSoon(side)
  }

  #retryPathSoon(side: Side): void {
    this.#finding[side] = true
    this.#world.clock.after(this.#world.random.trunks.next() * pathSearchMs, () => this.#retryPath(side))
  }

  #setUp(side: Side, fresh: boolean): void {
    this.upSince[side] = this.#world.clock.now
    this.#notifySlice(side, true, fresh)
    this.#refreshOthers()
  }

  /** Other trunks may use this one through a relay. */
  #refreshOthers(): void {
    if (!this.#world.network.hasBrokenPaths) return
    for (const end of this.ends) {
      for (const trunk of this.#world.trunksOf(end)) if (trunk !== this) trunk.refresh()
    }
  }

  #notifySlice(side: Side, up: boolean, fresh: boolean): void {
    const host = this.ends[side]
    const peer = this.ends[1 - side] as Host
    if (!host.running) return
    const { incarnation } = host
    host.threads.worker.run('datagram', () => {
      if (host.incarnation === incarnation) host.slice.trunkChanged(peer, up, fresh)
    })
  }

  /** A host stopped: its side of the path is down. */
  hostStopped(host: Host): void {
    this.upSince[this.#side(host)] = Infinity
  }
}
