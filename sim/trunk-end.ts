/** One host's end of a trunk. The production code probes its paths, and chooses one of them. */
import { probeBytes } from '#frame/trunk/control.ts'
import { isAnswering, isIndirect, relayIp } from '#frame/paths/path-candidate.ts'
import { keepAliveMs, restingKeepAliveMs, UnderlayPaths } from '#frame/paths/underlay-paths.ts'
import type { Host, World } from './contract.ts'

/** Where a datagram goes or comes from: the peer's only address, or `relayIp` with the index of a relay as the port. */
export interface Address {
  readonly ip: number | string
  readonly port: number
}

const directAddress: Address = { ip: 1, port: 1 }

/** What an end needs of its trunk. */
export interface Wire {
  /** Sends a sealed datagram. `arrive` runs at the other end, with the address from which it came. */
  transmit(from: TrunkEnd, to: Address, what: string, arrive: (at: TrunkEnd, source: Address) => void): void
  /** Whether probes cannot change the path of this end until the next change of reachability. */
  isSettled(end: TrunkEnd): boolean
}

export function sourceThrough(relay: Host | null): Address {
  return relay === null ? directAddress : { ip: relayIp, port: relay.index }
}

/** An end lasts as long as the host's slice. */
export class TrunkEnd {
  readonly host: Host
  readonly peer: Host
  readonly paths: UnderlayPaths
  /** Time since which the end has a path; Infinity: it has none. */
  upSince: number = Infinity
  isAnswering = false
  #isOverdue = false
  readonly #world: World
  readonly #wire: Wire
  readonly #incarnation: number
  /** Time of the timer that counts; Infinity: none is set. */
  #timerAt = Infinity
  #probes = 0

  constructor(world: World, wire: Wire, host: Host, peer: Host) {
    this.#world = world
    this.#wire = wire
    this.host = host
    this.peer = peer
    this.#incarnation = host.incarnation
    this.paths = new UnderlayPaths(
      () => world.random.trunks.next(),
      () => {
        const nonce = new Uint8Array(probeBytes)
        new DataView(nonce.buffer).setUint32(0, this.#probes++)
        return nonce
      },
      (after) => {
        const direct = world.trunksOf(host).filter((trunk) => trunk.isDirect(host))
        const relays = direct.map((trunk) => trunk.other(host).index).toSorted((a, b) => a - b)
        return relays.find((index) => index > after) ?? relays[0] ?? null
      }
    )
  }

  get isAlive(): boolean {
    return this.host.running && this.host.incarnation === this.#incarnation
  }

  get isUp(): boolean {
    return this.upSince !== Infinity && this.isAlive
  }

  get isDirect(): boolean {
    return this.isUp && this.paths.current !== null && !isIndirect(this.paths.current)
  }

  /** Begins a new session, as `Trunks.addSession` does. */
  addSession(): void {
    const { host, peer } = this
    for (const trunk of this.#world.trunksOf(host))
      if (trunk.other(host) !== peer && trunk.isUp(host)) this.offerRelay(trunk.other(host))
    this.paths.setAnnounced([directAddress], host.slice.now)
    if (this.isUp) host.slice.trunkChanged(peer, true, true)
    this.#schedule()
  }

  restChanged(): void {
    const isResting = this.host.slice.trunkRest.isResting(this.peer.key)
    if (isResting === this.paths.isResting) return
    this.paths.setResting(isResting, this.host.slice.now)
    this.#schedule()
  }

  offerRelay(relay: Host): void {
    this.paths.addRelay(relay.index, this.host.slice.now)
  }

  close(): void {
    this.paths.current = null
    this.#report()
  }

  noteSource({ ip, port }: Address, isData: boolean): void {
    const { current } = this.paths
    const isKnown = current?.ip === ip && current.port === port && !isIndirect(current)
    if (isData || !isKnown) this.paths.noteSource(ip, port, this.host.slice.now, isData)
    if (!isKnown) this.#schedule()
  }

  check(silenceMs: number): void {
    if (this.paths.check(silenceMs, this.host.slice.now)) this.#schedule()
  }

  /** Probes again after a pause. The probes that were left out would have had any phase. */
  wake(): void {
    if (this.#timerAt !== Infinity || this.#wire.isSettled(this)) return
    const isLate = this.isUp && this.paths.deadlineMs < this.host.slice.now
    const intervalMs = this.paths.isResting ? restingKeepAliveMs : keepAliveMs
    if (isLate) this.#setTimer(this.#world.clock.now + this.#world.random.trunks.next() * intervalMs)
    else this.#schedule()
  }

  #schedule(): void {
    const at = Math.max(this.#world.clock.now, this.paths.deadlineMs - this.host.slice.clockMs)
    if (at < this.#timerAt && this.isAlive && !this.#wire.isSettled(this)) this.#setTimer(at)
  }

  #setTimer(at: number): void {
    this.#timerAt = at
    // The production loop reads all input before it looks at its deadlines.
    this.#world.clock.at(at + 1e-6, () => {
      if (this.#timerAt === at && this.isAlive) this.host.threads.worker.run('port', () => this.#tick())
    })
  }

  #tick(): void {
    this.#timerAt = Infinity
    if (this.#wire.isSettled(this)) return
    this.paths.sendProbes(this.host.slice.now, (candidate, nonce) =>
      this.#wire.transmit(this, candidate, 'probe', (other, source) => {
        other.paths.notePeerProbe(source.ip, source.port, other.host.slice.now)
        this.#wire.transmit(other, source, 'answer', () => this.#handleAnswer(nonce))
      })
    )
    this.#report()
    this.#schedule()
  }

  #handleAnswer(nonce: Uint8Array): void {
    if (!this.isAlive || !this.paths.handleAnswer(nonce, this.host.slice.now)) return
    this.#report()
    this.#schedule()
  }

  #report(): void {
    const { host, peer } = this
    const up = this.paths.current !== null
    const { isAnswering: wasAnswering } = this
    const wasOverdue = this.#isOverdue
    this.isAnswering = isAnswering(this.paths.current)
    this.#isOverdue = this.paths.isCheckOverdue
    if (up === this.isUp) {
      if (this.isAnswering === wasAnswering && this.#isOverdue === wasOverdue) return
      for (const lan of host.slice.lans.values()) lan.answersChanged(peer, this.#isOverdue)
      return
    }
    this.upSince = up ? this.#world.clock.now : Infinity
    for (const trunk of up ? this.#world.trunksOf(host) : [])
      if (trunk.other(host) !== peer) trunk.offerRelay(host, peer)
    // A relay needs both ends of this trunk. The peer's daemon retries its missing sessions, which may now have one.
    for (const trunk of up && this.#world.network.hasBrokenPaths ? this.#world.trunksOf(peer) : [])
      if (!trunk.isUp(peer)) trunk.refresh()
    host.slice.trunkChanged(peer, up, up)
  }
}
