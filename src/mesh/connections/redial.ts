/**
 * Dials peers automatically. At the start it dials known peers, then the unconnected ones in turn, one every 15 s, until
 * there are enough connections. Without any connection it dials all of them in each round, with back-off. It redials a
 * lost peer repeatedly for two minutes. Peers discovered by mDNS are dialled one at a time.
 */
import { performance } from 'node:perf_hooks'
import { asError, ViolinError } from '#core/base/errors.ts'
import { answerTimeout } from '../limits/answer-timeout.ts'
import {
  refusedRedialMs,
  fastRedialTimeoutMs,
  firstRoundDelayMs,
  maxDialsWhileAlone,
  maxInitialDials,
  maxDiscovered,
  maxFastRedials,
  redialTimeoutMs
} from '../bounds.ts'
import { withPeer } from '../addresses.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Bounds } from '../bounds.ts'
import type { MeshOptions } from '../contract.ts'

interface KnownPeer {
  readonly id: HostId
  readonly addresses: readonly string[]
}

export interface RedialOptions {
  readonly knownPeers: () => readonly KnownPeer[]
  /** Returns the number of connected members. */
  readonly connections: () => number
  /** Returns whether a peer is connected already. */
  readonly connected: (peer: HostId) => boolean
  /** Returns whether a peer is connected only through a relay. */
  readonly relayed: (peer: HostId) => boolean
  /** Returns libp2p's known addresses of a peer that was connected. */
  readonly addressesOf: (peer: HostId) => Promise<readonly string[]>
  readonly dial: (addresses: readonly string[], signal: AbortSignal) => Promise<unknown>
  /** Dials a peer directly or through a relay. */
  readonly connect: (peer: HostId, addresses: readonly string[], signal: AbortSignal) => Promise<unknown>
  /** Returns the factor for delays and time-outs. */
  readonly slowdown: () => number
  readonly log: MeshOptions['log']
  readonly bounds: Bounds
}

/** A peer that lost its last connection. */
interface LostPeer extends KnownPeer {
  delayMs: number
  /** In ms of the monotonic clock. */
  readonly giveUpAt: number
  timer: NodeJS.Timeout
}

export class Redial {
  readonly #options: RedialOptions
  /** Aborted when this host stops dialling or closes. */
  readonly #signal: AbortSignal
  #timer: NodeJS.Timeout | undefined
  readonly #discovered = new Map<HostId, KnownPeer>()
  readonly #lost = new Map<HostId, LostPeer>()
  /** Time at which each peer refused this host or was refused. The oldest entries are dropped. */
  readonly #refusedAt = new Map<HostId, number>()
  /** Peers that rounds have dialled, the most recent last. Without turns, chance would delay some peers for minutes. */
  #hadTurn: readonly HostId[] = []
  readonly #underWay = new Set<HostId>()
  readonly #stopped = new AbortController()
  #isDialling = false

  constructor(options: RedialOptions, closing: AbortSignal) {
    this.#options = options
    this.#signal = AbortSignal.any([closing, this.#stopped.signal])
    this.#scheduleRound(firstRoundDelayMs)
    void this.#dialInitially()
  }

  /** Handles a peer that announced itself on the LAN. */
  discovered(peer: KnownPeer): void {
    if (this.#signal.aborted || this.#isDirect(peer.id) || this.#discovered.size >= maxDiscovered) return
    // Peers repeat their announcements.
    if (this.#hasRefused(peer.id)) return
    this.#discovered.set(peer.id, peer)
    void this.#dialDiscovered()
  }

  /**
   * Redials a peer after its last connection was lost. `addresses`: the address at which this host had dialled the
   * peer, if it had.
   */
  disconnected(peer: KnownPeer): void {
    if (this.#signal.aborted || this.#lost.size >= maxFastRedials) return
    this.forget(peer.id)
    const { minRedialDelayMs, fastRedialForMs } = this.#options.bounds
    const giveUpAt = performance.now() + fastRedialForMs
    const timer = setTimeout(() => this.#startDialLost(lost), this.#jittered(minRedialDelayMs))
    const lost: LostPeer = { ...peer, delayMs: minRedialDelayMs, giveUpAt, timer }
    this.#lost.set(peer.id, lost)
  }

  /** Stops redialling a lost peer, for example after it was disconnected on purpose. */
  forget(peer: HostId): void {
    clearTimeout(this.#lost.get(peer)?.timer)
    this.#lost.delete(peer)
  }

  /** Dials no peer any more, and aborts dials that are under way. */
  stop(): void {
    this.#stopped.abort()
    clearTimeout(this.#timer)
    for (const peer of this.#lost.keys()) this.forget(peer)
  }

  #startDialLost(lost: LostPeer): void {
    this.#dialLost(lost).catch((error: unknown) => {
      this.forget(lost.id)
      this.#options.log('stopped redialling a lost peer', { peer: lost.id, reason: asError(error).message })
    })
  }

  async #dialLost(lost: LostPeer): Promise<void> {
    const { connected, addressesOf, bounds } = this.#options
    const isWanted = (): boolean => this.#lost.get(lost.id) === lost && !connected(lost.id)
    const remembered = this.#options.knownPeers().find(({ id }) => id === lost.id)?.addresses ?? []
    const addresses = new Set([...lost.addresses, ...(await addressesOf(lost.id)), ...remembered])
    const peer = { id: lost.id, addresses: [...addresses] }
    const keepTrying =
      isWanted() &&
      addresses.size > 0 &&
      (await this.#dial(peer, fastRedialTimeoutMs, this.#options.connect)) &&
      isWanted()
    if (!keepTrying || performance.now() > lost.giveUpAt) {
      if (this.#lost.get(lost.id) === lost) this.forget(lost.id)
      return
    }
    lost.delayMs = Math.min(lost.delayMs * 2, bounds.maxRedialDelayMs)
    lost.timer = setTimeout(() => this.#startDialLost(lost), this.#jittered(lost.delayMs))
  }

  async #dialInitially(): Promise<void> {
    const missing = shuffled(this.#missing())
    const next = async (): Promise<void> => {
      for (let peer = missing.pop(); peer !== undefined; peer = missing.pop()) {
        if (this.#hasEnough()) return
        if (!this.#underWay.has(peer.id)) await this.#dial(peer)
      }
    }
    await Promise.all(Array.from({ length: maxInitialDials }, next))
  }

  /** Runs rounds at intervals that double up to the regular one. */
  #scheduleRound(wantedMs: number): void {
    const delayMs = Math.min(wantedMs, this.#options.bounds.redialIntervalMs)
    this.#timer = setTimeout(() => {
      this.#scheduleRound(2 * delayMs)
      for (const peer of this.#takeTurns()) void this.#dial(peer)
    }, delayMs)
  }

  /** Returns the peers of a round: those that have waited longest. */
  #takeTurns(): readonly KnownPeer[] {
    const missing = this.#missing()
    // Even with enough connections, keep dialling relayed peers: a direct connection is better than a relayed one.
    const candidates = this.#hasEnough() ? missing.filter(({ id }) => this.#options.relayed(id)) : missing
    const places = new Map(this.#hadTurn.map((id, place) => [id, place]))
    const queue = shuffled(candidates).toSorted((a, b) => (places.get(a.id) ?? -1) - (places.get(b.id) ?? -1))
    const due = queue
      .filter(({ id }) => !this.#underWay.has(id))
      // A host that all members refuse must not cost each of them a handshake in every round.
      .filter(({ id }, place) => place === 0 || !this.#hasRefused(id))
      .slice(0, this.#options.connections() === 0 ? maxDialsWhileAlone : 1)
    const waiting = queue.filter((peer) => places.has(peer.id) && !due.includes(peer))
    this.#hadTurn = [...waiting, ...due].map(({ id }) => id)
    return due
  }

  #hasRefused(peer: HostId): boolean {
    return performance.now() - (this.#refusedAt.get(peer) ?? -Infinity) < refusedRedialMs
  }

  async #dialDiscovered(): Promise<void> {
    if (this.#isDialling) return
    this.#isDialling = true
    for (const [id, peer] of this.#discovered) {
      if (!this.#isDirect(id)) await this.#dial(peer)
      this.#discovered.delete(id)
    }
    this.#isDialling = false
  }

  #hasEnough(): boolean {
    return this.#options.connections() >= this.#options.bounds.enoughConnections
  }

  #missing(): KnownPeer[] {
    return this.#options
      .knownPeers()
      .filter(({ id, addresses }) => addresses.length > 0 && !this.#isDirect(id))
  }

  #isDirect(peer: HostId): boolean {
    return this.#options.connected(peer) && !this.#options.relayed(peer)
  }

  /** Returns false if dialling again is pointless: one side refuses the other. */
  async #dial(
    { id, addresses }: KnownPeer,
    timeoutMs: number = redialTimeoutMs,
    dial: RedialOptions['connect'] = (_peer, ...where) => this.#options.dial(...where)
  ): Promise<boolean> {
    if (this.#signal.aborted) return false
    const signal = AbortSignal.any([this.#signal, answerTimeout(timeoutMs * this.#options.slowdown())])
    this.#underWay.add(id)
    try {
      await dial(id, withPeer(id, addresses), signal)
    } catch (error: unknown) {
      this.#options.log('peer not reached', { peer: id, reason: asError(error).message })
      if (!(error instanceof ViolinError && error.code === 'not-a-member')) return true
      this.#recordRefusal(id)
      return false
    } finally {
      this.#underWay.delete(id)
    }
    return true
  }

  #recordRefusal(id: HostId): void {
    this.#refusedAt.delete(id)
    if (this.#refusedAt.size >= maxDiscovered)
      this.#refusedAt.delete([...this.#refusedAt.keys()][0] as HostId)
    this.#refusedAt.set(id, performance.now())
  }

  /** Adds jitter: both sides of a lost connection redial, ideally at different times. */
  #jittered(delayMs: number): number {
    return delayMs * this.#options.slowdown() * (0.5 + Math.random() / 2)
  }
}

/** Returns the items in random order. */
export function shuffled<T>(items: readonly T[]): T[] {
  const keyed = items.map((item) => ({ item, order: Math.random() }))
  return keyed.toSorted((a, b) => a.order - b.order).map(({ item }) => item)
}
