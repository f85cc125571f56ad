/**
 * Finds the host of a wire's other end. A wire is a vLAN with two ends, which needs no vSwitch (wired-lans.ts). Pure.
 *
 * Each host that may run an end announces its open ports to all others, and repeats that until they acknowledge it. After
 * that, a wire sends no message. The highest claim owns an end, as in an election.
 *
 * Invariant: a host exchanges frames only with the owner of the end that it does not have itself. It remembers the claims
 * of a lost host, so that a replaced machine stays fenced.
 */
import type { HostKey, Instant, Mac } from '../base/ids.ts'
import { type MacOwners, type Port, PortTable, type SupersededPort } from '../election/ports.ts'
import type { Tag, Tags } from '../election/types.ts'
import { isDeepEqual } from '../spec/equality.ts'
import { maxCableEnds } from '../spec/spec.ts'
import type { WireMessage, WireState } from './message.ts'

/** Pause before an announcement is repeated. It doubles, because the peer may not have the wire yet. */
const firstRetryMs = 200
const maxRetryMs = 5_000
/** Time for which a new wire waits for silent hosts before it counts as ready: their trunks need time to come up. */
export const listenMs = 3_000
/** A version that is at most this much older belongs to a late datagram. Any other one comes from a restarted peer. */
const reorderedVersions = 1_024

/** The host of the other end, and the tag that frames to it carry. */
export interface FarEnd {
  readonly host: HostKey
  readonly tag: Tag
}

export interface WireEnvironment {
  readonly self: HostKey
  readonly tags: Tags
  readonly random: () => number
  readonly send: (to: HostKey, message: WireMessage) => void
  /** Closes a local port, because another host runs its machine under a higher claim. */
  readonly closePort: (port: SupersededPort) => void
}

interface Peer {
  /** The state that this host announces to the peer. */
  state: WireState
  version: number
  isAcknowledged: boolean
  received: WireMessage | null
  hasTrunk: boolean
  retryMs: number
  /** Infinity: nothing is to be repeated. */
  retryAt: number
}

export class Wire {
  /** Null: both ends are on this host, none is, or the other one has no open port. */
  farEnd: FarEnd | null = null
  /** Whether frames can pass, or no answer is to be expected. It never becomes false again. */
  isReady = false
  readonly #environment: WireEnvironment
  readonly #table: PortTable
  readonly #peers = new Map<HostKey, Peer>()
  #ports: readonly Port[] = []
  readonly #listenUntil: number

  constructor(environment: WireEnvironment, now: Instant) {
    this.#environment = environment
    this.#table = new PortTable(environment.self)
    this.#listenUntil = now + listenMs
  }

  /** Time of the next {@link tick}. */
  get deadline(): number {
    const retries = Array.from(this.#peers.values(), ({ retryAt }) => retryAt)
    return Math.min(this.isReady ? Infinity : this.#listenUntil, ...retries)
  }

  configure(members: readonly HostKey[], owners: MacOwners, now: Instant): void {
    const { self, tags, random } = this.#environment
    for (const host of this.#peers.keys()) if (!members.includes(host)) this.#removePeer(host)
    for (const host of members) {
      if (host === self || this.#peers.has(host)) continue
      this.#peers.set(host, {
        state: { tag: tags.allocate(host), ports: [], superseded: [] },
        version: Math.floor(random() * 2 ** 32),
        isAcknowledged: false,
        received: null,
        hasTrunk: false,
        retryMs: firstRetryMs,
        retryAt: Infinity
      })
    }
    this.#table.setOwners(owners)
    this.#update(now)
  }

  /** Sets the open ports of this host. */
  setPorts(ports: readonly Port[], now: Instant): void {
    // A vNIC that the record has removed can outlive the start of its successor. The newest ports come last.
    this.#ports = ports.slice(-maxCableEnds)
    this.#table.set(this.#environment.self, this.#ports)
    this.#update(now)
  }

  trunkChanged(host: HostKey, isUp: boolean, now: Instant): void {
    const peer = this.#peers.get(host)
    if (peer === undefined) return
    peer.hasTrunk = isUp
    this.#announce(host, peer, now)
  }

  receive(from: HostKey, message: WireMessage, now: Instant): void {
    const peer = this.#peers.get(from)
    if (peer === undefined || isLate(message, peer.received)) return
    peer.received = message
    peer.isAcknowledged = message.acknowledged === peer.version
    this.#table.set(from, message.ports)
    if (message.wantsAnswer || !peer.isAcknowledged) this.#send(from, peer, now)
    else peer.retryAt = Infinity
    this.#update(now)
    // Only the host of the other end may close a port. It could drop the port's frames anyway.
    if (this.farEnd?.host !== from) return
    for (const port of message.superseded)
      if (this.#table.isHigherClaim(port)) this.#environment.closePort(port)
  }

  tick(now: Instant): void {
    if (now >= this.#listenUntil) this.isReady = true
    for (const [host, peer] of this.#peers) {
      if (now < peer.retryAt) continue
      peer.retryMs = Math.min(2 * peer.retryMs, maxRetryMs)
      this.#send(host, peer, now)
    }
  }

  /** Withdraws the ports of this host with one message to each peer, and releases its tags. */
  leave(now: Instant): void {
    this.setPorts([], now)
    for (const host of this.#peers.keys()) this.#removePeer(host)
  }

  #removePeer(host: HostKey): void {
    this.#environment.tags.release(host, (this.#peers.get(host) as Peer).state.tag)
    this.#peers.delete(host)
    this.#table.set(host, [])
  }

  /** Draws the conclusions from the table of ports, and announces those that have changed. */
  #update(now: Instant): void {
    const { self, closePort } = this.#environment
    this.farEnd = this.#findFarEnd()
    const hasAllAnswers = [...this.#peers.values()].every(({ received }) => received !== null)
    this.isReady ||= hasAllAnswers || this.farEnd !== null || this.#ports.length === maxCableEnds
    for (const [host, peer] of this.#peers) {
      const state = { tag: peer.state.tag, ports: this.#ports, superseded: this.#table.supersededOf(host) }
      if (isDeepEqual(state, peer.state)) continue
      peer.state = state
      peer.version = (peer.version + 1) >>> 0
      this.#announce(host, peer, now)
    }
    for (const port of this.#table.supersededOf(self)) closePort(port)
  }

  #findFarEnd(): FarEnd | null {
    if (this.#ports.length !== 1) return null
    const isOtherEnd = (mac: Mac): boolean => mac !== this.#ports[0]?.mac
    for (const [host, { received }] of this.#peers)
      if (received !== null && this.#table.macsOf(host).some(isOtherEnd)) return { host, tag: received.tag }
    return null
  }

  #announce(host: HostKey, peer: Peer, now: Instant): void {
    peer.isAcknowledged = false
    peer.retryMs = firstRetryMs
    this.#send(host, peer, now)
  }

  #send(host: HostKey, peer: Peer, now: Instant): void {
    const { state, version, received, hasTrunk } = peer
    const wantsAnswer = !peer.isAcknowledged
    peer.retryAt = hasTrunk && wantsAnswer ? now + peer.retryMs : Infinity
    if (hasTrunk)
      this.#environment.send(host, {
        ...state,
        version,
        acknowledged: received?.version ?? null,
        wantsAnswer
      })
  }
}

function isLate(message: WireMessage, latest: WireMessage | null): boolean {
  const age = latest === null ? 0 : (latest.version - message.version) >>> 0
  return age > 0 && age <= reorderedVersions
}
