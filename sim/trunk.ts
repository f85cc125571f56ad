/**
 * The trunk between two hosts: a session that their daemons agree on, and its datagrams on a direct path or through a
 * relay. Each end chooses its path (trunk-end.ts). Invariants ask here which paths would work.
 */
import { nearRttMs, spareTrunkMs } from '#core/election/settings.ts'
import { isEnclosed } from '#frame/paths/path-candidate.ts'
import type { Host, Trunk, World } from './contract.ts'
import { wireBytes } from './meter.ts'
import { Datagram } from './network.ts'
import { type Address, sourceThrough, TrunkEnd, type Wire } from './trunk-end.ts'

/** A worker stalled for longer leaves probes unanswered. */
const maxUnansweredMs = 400
/** Mean time to agree a session, and retry interval. */
const sessionMs = 120
const sessionRetryMs = 1_000

/** The ends whose keys a session uses. */
type Session = readonly [TrunkEnd, TrunkEnd]

/** A sealed datagram on one hop. */
class Hop extends Datagram {
  readonly #sender: TrunkEnd
  readonly #arrive: () => void

  /** `sender` is the end of the trunk between the two hosts of this hop. */
  constructor(sender: TrunkEnd, arrive: () => void) {
    super(sender.host.index, sender.peer.index)
    this.#sender = sender
    this.#arrive = arrive
  }

  deliver(): void {
    this.#sender.peer.threads.worker.run('datagram', this.#arrive)
  }

  refuse(): void {
    const { host, peer, isDirect } = this.#sender
    if (isDirect) host.threads.worker.run('error', () => host.slice.peerRefused(peer))
  }
}

export class VirtualTrunk implements Trunk, Wire {
  readonly hosts: readonly [Host, Host]
  /** Null: the host has had no session since its start. */
  readonly #ends: [TrunkEnd | null, TrunkEnd | null] = [null, null]
  #session: Session | null = null
  #isAgreeing = false
  /** When a vLAN last began or ceased to need the trunk, or a shortcut or a relay used it. */
  #usedAt = -Infinity
  #shortcutAt = -Infinity
  #hasEndTimer = false
  /** Messages sent by one end at the same instant share a datagram. */
  readonly #datagrams = [0, 1].map(() => ({ sentAt: -1, arrivesAt: 0 }))
  readonly #world: World

  constructor(world: World, a: Host, b: Host) {
    this.#world = world
    this.hosts = [a, b]
  }

  other(host: Host): Host {
    return host === this.hosts[0] ? this.hosts[1] : this.hosts[0]
  }

  isUp(host: Host): boolean {
    return this.#endOf(host)?.isUp === true
  }

  isAnswering(host: Host): boolean {
    return this.#endOf(host)?.isAnswering === true
  }

  check(host: Host, silenceMs: number): void {
    this.#endOf(host)?.check(silenceMs)
  }

  roundTripMs(host: Host): number | null {
    return this.#endOf(host)?.paths.current?.rttMs ?? null
  }

  isDirect(host: Host): boolean {
    return this.#endOf(host)?.isDirect === true
  }

  get upSince(): number {
    return Math.max(...this.#ends.map((end) => (end?.isUp === true ? end.upSince : Infinity)))
  }

  stableFor(ms: number): boolean {
    return this.upSince + ms <= this.#world.clock.now && this.#directWorks()
  }

  get isLinked(): boolean {
    if (this.#directWorks()) return true
    return (
      this.#hasSession() && this.#bothAccept() && this.#bothResponsive() && this.#findRelay() !== undefined
    )
  }

  get isNeeded(): boolean {
    const needs = (host: Host): boolean =>
      host.running &&
      [...host.slice.lans.values()].some(({ trunkPeers }) => trunkPeers.has(this.other(host).key))
    return this.#world.clock.now < this.#shortcutAt + spareTrunkMs || this.hosts.some(needs)
  }

  needChanged(): void {
    this.#usedAt = this.#world.clock.now
    this.#endWhenSpare()
    if (!this.#hasSession()) this.refresh()
  }

  noteUse(): void {
    this.#shortcutAt = this.#world.clock.now
    this.needChanged()
  }

  #endWhenSpare(): void {
    const { clock } = this.#world
    if (this.#hasEndTimer) return
    this.#hasEndTimer = true
    clock.at(this.#usedAt + spareTrunkMs, () => {
      this.#hasEndTimer = false
      if (clock.now < this.#usedAt + spareTrunkMs) return this.#endWhenSpare()
      if (this.isNeeded) return
      this.#session = null
      for (const host of this.hosts) host.threads.worker.run('command', () => this.#endOf(host)?.close())
    })
  }

  refresh(): void {
    const { clock, random } = this.#world
    if (!this.#hasSession() && !this.#isAgreeing && this.isNeeded && this.#canAgreeSession()) {
      this.#isAgreeing = true
      clock.after(sessionMs * random.trunks.between(0.5, 1.5), () => this.#agreeSession())
    }
    for (const end of this.#ends) if (end?.isAlive === true) end.wake()
  }

  restChanged(host: Host): void {
    this.#endOf(host)?.restChanged()
  }

  offerRelay(host: Host, relay: Host): void {
    this.#endOf(host)?.offerRelay(relay)
    if (this.#world.network.hasBrokenPaths) this.refresh()
  }

  send(from: Host, what: string, arrive: () => void): void {
    const end = this.#endOf(from)
    if (end?.isUp === true && end.paths.current !== null) this.transmit(end, end.paths.current, what, arrive)
  }

  close(host: Host): void {
    this.#session = null
    this.#world.topologyChangedAt = this.#world.clock.now
    host.threads.worker.run('command', () => this.#endOf(host)?.close())
    this.refresh()
  }

  transmit(from: TrunkEnd, to: Address, what: string, arrive: (at: TrunkEnd, source: Address) => void): void {
    const world = this.#world
    const session = this.#session
    const receiver = session?.[session[0] === from ? 1 : 0]
    if (receiver === undefined || session?.includes(from) !== true) return
    const bytes = what === 'probe' || what === 'answer' ? wireBytes[what] : wireBytes.control
    world.meter?.add('trunks', from.host.index, from.peer.index, bytes)
    const relay = isEnclosed(to) ? world.host(to.port) : null
    const open = (): void => {
      if (this.#session !== session || !receiver.isAlive) return
      const source = sourceThrough(relay)
      receiver.noteSource(source, what.endsWith('frame'))
      arrive(receiver, source)
    }
    if (relay === null) return this.#sendDirectly(from, what, open)
    world.trunk(from.host, relay)?.enclose(from.host, what, () => {
      if (!world.hasBug('nothing-passed-on')) world.trunk(relay, from.peer)?.enclose(relay, what, open)
    })
  }

  enclose(from: Host, what: string, arrive: () => void): void {
    const end = this.#endOf(from)
    if (end?.isDirect !== true) return
    this.#usedAt = this.#world.clock.now
    this.transmit(end, sourceThrough(null), what, arrive)
  }

  /** Without loss, the probes of a working direct path change nothing. Leaving them out keeps large worlds fast. */
  isSettled(end: TrunkEnd): boolean {
    if (!end.isUp) return !this.#hasSession()
    if (this.#world.meter !== null || end.paths.isChecking) return false
    // Late answers after a stall make a host seem far, until further probes correct its round trip.
    if ((end.paths.current?.rttMs ?? 0) > nearRttMs) return false
    const isCalm = end.isDirect && end.paths.current?.missed === 0 && Number.isNaN(end.paths.current.sentMs)
    return isCalm && this.#world.scenario.network.loss === 0 && this.#directWorks()
  }

  #sendDirectly(from: TrunkEnd, what: string, arrive: () => void): void {
    const { network, clock } = this.#world
    const datagram = this.#datagrams[from.host === this.hosts[0] ? 0 : 1] as {
      sentAt: number
      arrivesAt: number
    }
    if (datagram.sentAt !== clock.now) {
      datagram.sentAt = clock.now
      datagram.arrivesAt = network.drawArrival(from.host.index, from.peer.index)
    }
    if (datagram.arrivesAt === Infinity && network.onSend === null) return
    network.sendDatagram(datagram.arrivesAt, what, new Hop(from, arrive))
  }

  #endOf(host: Host): TrunkEnd | null {
    const end = this.#ends[host === this.hosts[0] ? 0 : 1]
    return end?.isAlive === true ? end : null
  }

  /** Returns a host with working direct trunks to both ends. */
  #findRelay(): Host | undefined {
    const [a, b] = this.hosts
    const works = (leg: Trunk | undefined): boolean =>
      leg !== undefined &&
      leg !== this &&
      leg.hosts.every((host) => leg.isDirect(host)) &&
      (leg as VirtualTrunk).#directWorks()
    for (const relay of this.#world.peersOf(a))
      if (works(this.#world.trunk(a, relay)) && works(this.#world.trunk(relay, b))) return relay
    return undefined
  }

  #hasSession(): boolean {
    return this.#session !== null && this.#session[0].isAlive && this.#session[1].isAlive
  }

  /** Whether both hosts run and neither has revoked the other. */
  #bothAccept(): boolean {
    const [a, b] = this.hosts
    return a.running && b.running && !a.daemon.hasRevoked(b) && !b.daemon.hasRevoked(a)
  }

  #bothReachable(): boolean {
    const [a, b] = this.hosts
    return this.#bothAccept() && this.#world.network.connects(a.index, b.index)
  }

  #bothResponsive(): boolean {
    const { network } = this.#world
    return this.hosts.every(
      ({ index, threads }) =>
        threads.worker.stalledMs <= maxUnansweredMs && network.impairmentOf(index) === undefined
    )
  }

  #directWorks(): boolean {
    return this.#hasSession() && this.#bothReachable() && this.#bothResponsive()
  }

  /** The daemons connect to each other, or another daemon relays both key shares. */
  #canAgreeSession(): boolean {
    return this.#bothReachable() || (this.#bothAccept() && this.#findRelay() !== undefined)
  }

  /** Daemons exchange and vouch for keys and main threads install them, so none of them may be stalled. */
  #agreeSession(): void {
    const [a, b] = this.hosts
    this.#isAgreeing = false
    if (!this.#canAgreeSession() || this.#hasSession()) return
    const relay = this.#bothReachable() ? undefined : this.#findRelay()
    const threads = [
      a.threads.main,
      a.threads.daemon,
      b.threads.main,
      b.threads.daemon,
      relay?.threads.daemon
    ]
    if (threads.some((thread) => thread?.stalled === true)) {
      this.#isAgreeing = true
      return this.#world.clock.after(sessionRetryMs, () => this.#agreeSession())
    }
    // The two hosts count as linked only from now on.
    if (relay !== undefined) this.#world.topologyChangedAt = this.#world.clock.now
    const endOf = (host: Host): TrunkEnd =>
      this.#endOf(host) ?? new TrunkEnd(this.#world, this, host, this.other(host))
    const session = [endOf(a), endOf(b)] as const
    ;[this.#ends[0], this.#ends[1]] = this.#session = session
    for (const end of session) end.host.threads.worker.run('command', () => end.addSession())
  }
}
