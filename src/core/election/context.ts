/**
 * State shared by the three parts of an election (follower, candidacy, active): the peers, the active that
 * this host follows or its own active term, and the effects of the current input.
 */
import type { HostKey, Instant } from '../base/ids.ts'
import { type Header, type ElectionMessage, maxParts, maxPortsPerMessage } from './message.ts'
import { nextStamp, type Peer } from './peer.ts'
import type { Port } from './ports.ts'
import type { ActiveTerm } from './active-term.ts'
import { maxCounter } from './settings.ts'
import { compareTerms } from './term.ts'
import type { Deadline, ElectionEffect, Tag, Tags, Term } from './types.ts'

/**
 * Limits how far one message can raise the counter: more than years of regular terms, and far below
 * `maxCounter`.
 */
const maxLeap: number = 2 ** 16

/** The active whose vSwitch this host uses. */
export interface FollowedActive {
  readonly peer: HostKey
  term: Term
  tag: Tag
  readonly since: Instant
  /** Start of the current suspicion; null: the active answers. */
  suspectAt: Instant | null
  /** When this host declared the active lost. The active's tag stays in use until this host follows another active. */
  lostAt: Instant | null
  /** The active itself announced the end of its term, so no votes are needed. */
  resigned: boolean
  /** When this host probed the active because another host claims to be the active; null: no open challenge. */
  challengedAt: Instant | null
  /** When this host ended its rest; null: the active has sent a beat since. */
  wokenAt: Instant | null
}

/** A message without its header, which {@link ElectionContext.send} adds. */
export type MessageBody = ElectionMessage extends infer M
  ? M extends ElectionMessage
    ? Omit<M, keyof Header>
    : never
  : never

export class ElectionContext {
  readonly self: HostKey
  readonly tags: Tags
  readonly random: () => number
  readonly instanceId: number
  now: Instant
  /** The eligible hosts that may claim, in order (candidates.ts). */
  candidates: readonly HostKey[] = []
  readonly peers: Map<HostKey, Peer> = new Map()
  /** Highest term counter seen in any message or used by this host. */
  highestCounter = 0
  /** Invariant: never decreases. This host neither follows nor holds a lower term. */
  minTerm: Term
  activeTerm: ActiveTerm | null = null
  followed: FollowedActive | null = null
  ports: readonly Port[] = []
  portsVersion = 0
  /** As in the input `configure`. */
  mayRest = false
  lastChoices: ReadonlySet<HostKey> = new Set()
  effects: ElectionEffect<ElectionMessage>[] = []
  #eligible: readonly HostKey[] = []
  #ranks = new Map<HostKey, number>()
  #tickAt = Infinity
  #tickReason = ''
  #stamp = 0

  constructor(self: HostKey, tags: Tags, random: () => number, now: Instant) {
    this.self = self
    this.tags = tags
    this.random = random
    this.now = now
    this.instanceId = 1 + Math.floor(random() * 0xffff_fffe)
    this.minTerm = { counter: 0, host: self }
  }

  /** Term of the active whose vSwitch this host uses; its own term when it is the active. */
  get followedTerm(): Term | null {
    const { activeTerm, followed } = this
    return activeTerm?.state === 'active' ? activeTerm.term : (followed?.term ?? null)
  }

  /** Returns whether the trunk to a host serves only a shortcut, so that its changes must not wake this election. */
  isBypass(host: HostKey): boolean {
    const { followed, candidates } = this
    const hasActive = followed !== null && followed.suspectAt === null && followed.peer !== host
    return this.mayRest && hasActive && !this.isCandidate && !candidates.includes(host)
  }

  get isCandidate(): boolean {
    return this.candidates.includes(this.self)
  }

  /** The hosts that may be the vSwitch, in the order of the record. */
  get eligible(): readonly HostKey[] {
    return this.#eligible
  }

  set eligible(hosts: readonly HostKey[]) {
    this.#eligible = hosts
    this.#ranks = new Map(hosts.map((host, index) => [host, index]))
  }

  /** The longest {@link Peer.farMs} of the hosts in reach. */
  get farthestMs(): number {
    let farthest = 0
    for (const { up, farMs } of this.peers.values()) if (up) farthest = Math.max(farthest, farMs)
    return farthest
  }

  isEligible(host: HostKey): boolean {
    return this.#ranks.has(host)
  }

  /** Returns the host's position among the eligible hosts; all other hosts rank last. */
  rank(host: HostKey): number {
    return this.#ranks.get(host) ?? this.#eligible.length
  }

  /**
   * Adopts a higher counter from a message. Ignores large leaps: a faulty or malicious peer must not exhaust the
   * counters.
   */
  observeCounter(counter: number): void {
    if (counter > this.highestCounter && counter <= Math.min(maxCounter - 1, this.highestCounter + maxLeap))
      this.highestCounter = counter
  }

  raiseMinTerm(term: Term): void {
    if (compareTerms(term, this.minTerm) > 0) this.minTerm = term
  }

  /** Returns a new term of this host, higher than all terms it has seen. */
  nextTerm(): Term {
    this.highestCounter++
    return { counter: this.highestCounter, host: this.self }
  }

  send(to: HostKey, body: MessageBody): void {
    const peer = this.peers.get(to)
    if (peer === undefined || !peer.up) return
    this.#stamp = nextStamp(this.now, this.#stamp)
    const message: ElectionMessage = {
      ...body,
      instanceId: this.instanceId,
      stamp: this.#stamp,
      echo: peer.stamp,
      highestCounter: this.highestCounter,
      followedTerm: this.followedTerm
    }
    this.effects.push({ kind: 'send', to, message })
  }

  /** Counts whether a peer answers the message that this host has just sent to it. */
  expectAnswer(peer: Peer): void {
    peer.reception.expect(this.#stamp, peer.rttMs, this.now)
  }

  /** Sends a probe unless one was sent within `everyMs`; returns when the next one may be sent. */
  probe(peer: Peer, everyMs: number): number {
    if (this.now >= peer.probedAt + everyMs) {
      peer.probedAt = this.now
      this.send(peer.key, { kind: 'probe' })
    }
    return peer.probedAt + everyMs
  }

  /** Sends all local ports to a host. */
  announcePorts(to: HostKey): void {
    const parts = Math.min(maxParts, Math.max(1, Math.ceil(this.ports.length / maxPortsPerMessage)))
    for (let part = 0; part < parts; part++) {
      const ports = this.ports.slice(part * maxPortsPerMessage, (part + 1) * maxPortsPerMessage)
      this.send(to, { kind: 'ports', version: this.portsVersion, part, parts, ports })
    }
  }

  /** Requests a tick at `at`; the earliest request wins. */
  requestTick(at: number, reason: string): void {
    if (at >= this.#tickAt) return
    this.#tickAt = at
    this.#tickReason = reason
  }

  get deadline(): Deadline | null {
    return this.#tickAt === Infinity ? null : { at: this.#tickAt as Instant, reason: this.#tickReason }
  }

  clearDeadline(): void {
    this.#tickAt = Infinity
  }
}
