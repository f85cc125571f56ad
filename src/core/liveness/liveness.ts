/**
 * Failure detector: decides which hosts are alive, based on SWIM and memberlist's Lifeguard. Any byte from a host is a
 * sign of life. A watcher that loses contact sends an accusation to the other watchers and the accused. The accusation
 * is published to the whole mesh once several watchers agree, or when nobody refuted it in time. A refutation or direct
 * contact ends the suspicion; otherwise the host is declared dead.
 *
 * Invariant: the cost of a tick depends on the watched and suspected hosts, not on the number of members.
 */
import {
  type Crypto,
  type HostId,
  type Instant,
  type PublicKey,
  type Signer,
  unreachable
} from '../base/ids.ts'
import { ContactMonitor, type Contacts } from './contact-monitor.ts'
import { Suspicion } from './suspicion.ts'
import {
  type Refutation,
  type Accusation,
  type MessageBatch,
  maxNonce,
  openMessage,
  signRefutation,
  signAccusation
} from './message.ts'
import type { Ring } from './ring.ts'
import {
  accusersPerSide,
  distantConnections,
  requiredAccusers,
  minStallMs,
  recentlyDeadMs,
  maxEvidence,
  maxIncarnation,
  maxForwarded,
  forwardedMemoryMs,
  tickMs,
  watchersPerSide
} from './settings.ts'

export type PeerState = 'alive' | 'suspect' | 'dead'

export type LivenessEffect =
  /** Send a batch to the listed hosts that are connected. */
  | { readonly kind: 'send'; readonly to: readonly HostId[]; readonly batch: MessageBatch }
  /** Publish to the whole mesh. */
  | { readonly kind: 'publish'; readonly bytes: Uint8Array }
  | { readonly kind: 'state'; readonly host: HostId; readonly state: PeerState; readonly reason: string }
  /** Keep connections to these hosts and send them a sign of life every {@link keepaliveMs}. */
  | { readonly kind: 'watch'; readonly hosts: readonly HostId[] }
  | { readonly kind: 'isolated'; readonly isolated: boolean }

/** Result of processing a message. */
export interface Received {
  /** Verdict for gossipsub. It does not apply to messages sent to this host directly. */
  readonly verdict: 'accept' | 'ignore' | 'reject'
  /** Signer of the message; null: invalid signature. */
  readonly author: HostId | null
  readonly effects: readonly LivenessEffect[]
}

/** How a message arrived: published to the whole mesh, or sent to this host directly. */
export type MessageSource = { readonly from: HostId; readonly published: boolean }

export interface LivenessOptions extends Contacts {
  readonly self: HostId
  readonly root: PublicKey
  readonly signer: Signer
  readonly crypto: Crypto
  /** All members that have not left. After changing it the caller calls {@link Liveness.membersChanged}. */
  readonly ring: Ring
  readonly now: Instant
}

/** Result of most ticks; shared to avoid allocations. */
const nothing: readonly LivenessEffect[] = []

export class Liveness {
  readonly #options: LivenessOptions
  readonly #contact: ContactMonitor
  readonly #suspicions = new Map<HostId, Suspicion>()
  readonly #dead = new Map<HostId, Accusation>()
  /** Hosts declared dead although they were in contact shortly before. Checked in every tick. */
  readonly #recentlyDead = new Map<HostId, Instant>()
  /** Last refutation of each host that has made one. */
  readonly #refutations = new Map<HostId, Refutation>()
  /** Those of them that only the watchers have received. */
  readonly #unpublished = new WeakSet<Refutation>()
  /** Recently forwarded accusations, to stop them from circulating. */
  readonly #forwarded = new Map<string, Instant>()
  #ownRefutation: Refutation | null = null
  #tickedAt: Instant
  /** Hosts declared dead while this host was isolated. */
  readonly #diedWhileIsolated = new Set<HostId>()
  /** Whether any host came back into contact during the isolation. If so, this host itself was partitioned. */
  #hadContactWhileIsolated = false
  #effects: LivenessEffect[] = []

  constructor(options: LivenessOptions) {
    this.#options = options
    this.#contact = new ContactMonitor(options, options.now)
    this.#tickedAt = options.now
  }

  /**
   * Whether this host lost over a third of its watched hosts at once. It is probably partitioned and must not
   * start entities of other hosts.
   */
  get isolated(): boolean {
    return this.#contact.isolated
  }

  /** Factor by which this daemon slows down while it is short of processor time; 1: it is healthy. */
  get slowdown(): number {
    return this.#contact.slowdown
  }

  get watched(): readonly HostId[] {
    return this.#contact.hosts
  }

  get dead(): readonly HostId[] {
    return [...this.#dead.keys()]
  }

  /** Returns whether this host considers a host dead. */
  isDead(host: HostId): boolean {
    return this.#dead.size > 0 && this.#dead.has(host)
  }

  /**
   * Returns the state of a host. A watched host without any contact yet is suspect; unwatched hosts are alive
   * until accused.
   */
  stateOf(host: HostId): PeerState {
    if (this.isDead(host)) return 'dead'
    const neverContacted = this.#contact.isWatched(host) && this.#options.lastContactAt(host) === null
    return neverContacted || this.#suspicions.has(host) ? 'suspect' : 'alive'
  }

  /**
   * Returns how long this host itself has had no contact with a host; null: it has contact. Reports of other hosts do
   * not count. The time before this host's start, last isolation or last stall does not count either.
   */
  lostForMs(host: HostId, now: Instant): number | null {
    return this.#contact.lostForMs(host, now)
  }

  /** The hosts to which this host keeps connections, so that a mesh of any size stays connected. */
  get ringPeers(): readonly HostId[] {
    const { self, ring } = this.#options
    return [...this.watched, ...ring.distantPeers(self, distantConnections)]
  }

  /** Returns whether a sign of life every {@link quietKeepaliveMs} is enough from a host. */
  isExcused(host: HostId, now: Instant): boolean {
    return this.#contact.isExcused(host, now) && !this.#suspicions.has(host) && !this.isDead(host)
  }

  /** Records a sign of trouble with a host, such as the end of its last connection. */
  doubt(host: HostId, now: Instant): void {
    if (this.#contact.isWatched(host)) this.#contact.alert(now)
  }

  /** Updates the watched hosts after members joined or left. */
  membersChanged(now: Instant): readonly LivenessEffect[] {
    const { ring } = this.#options
    for (const hostMap of [this.#suspicions, this.#dead, this.#refutations, this.#recentlyDead]) {
      for (const host of hostMap.keys()) if (!ring.has(host)) hostMap.delete(host)
    }
    this.#updateWatched(now)
    return this.#flush()
  }

  /** Watches the nearest hosts on the ring that are not dead. */
  #updateWatched(now: Instant): void {
    const { self, ring } = this.#options
    const nearest = ring.nearest(self, watchersPerSide, this.#isDead)
    if (!this.#contact.watch(nearest, now)) return
    this.#effects.push({ kind: 'watch', hosts: nearest })
    for (const [host, suspicion] of this.#suspicions) {
      if (suspicion.isPublished || this.#contact.isWatched(host)) continue
      this.#suspicions.delete(host)
      this.#emitState(host, 'alive', 'other hosts watch it now')
    }
  }

  /** Runs all checks; the caller invokes it every {@link tickMs}. */
  tick(now: Instant): readonly LivenessEffect[] {
    const elapsedMs = now - this.#tickedAt
    this.#tickedAt = now
    const stalled = elapsedMs - tickMs > minStallMs
    this.#contact.compensateStall(elapsedMs - tickMs, now)
    if (stalled) for (const suspicion of this.#suspicions.values()) suspicion.pause(elapsedMs - tickMs)
    if (this.#suspicions.size + this.#recentlyDead.size > 0) {
      for (const host of [...this.#suspicions.keys(), ...this.#recentlyDead.keys()]) this.#recheck(host, now)
    }
    this.#contact.excuseQuietHosts(now)
    // After a stall of this host, the data that arrived since the last tick is still unread.
    const readUntil = (stalled ? now - elapsedMs : now) as Instant
    const nothingSilent = this.#checkIsolation(readUntil)
    if (!nothingSilent && !this.#contact.suppressesAccusations) {
      for (const host of this.#contact.hosts)
        if (!this.#hasAccused(host) && this.#contact.isSilent(host, readUntil)) this.#accuse(host, now)
    }
    for (const [host, suspicion] of this.#suspicions) {
      if (this.#contact.suppressesAccusations && suspicion.ownEvidence !== null && suspicion.accusers === 1)
        suspicion.pause(elapsedMs)
      else this.#evaluate(host, suspicion, (stalled ? now - tickMs : now) as Instant)
    }
    return this.#flush()
  }

  /** Records a new authenticated connection. */
  connected(host: HostId, now: Instant): readonly LivenessEffect[] {
    this.#recordContact(host, now)
    return this.#flush()
  }

  /** Processes a message that another host sent or published. */
  receive(bytes: Uint8Array, source: MessageSource, now: Instant): Received {
    const { root, crypto } = this.#options
    const message = openMessage(bytes, root, crypto)
    if (message === null) return { verdict: 'reject', author: null, effects: [] }
    const author = message.kind === 'refutation' ? message.host : message.accuser
    const isNews =
      message.kind === 'refutation'
        ? this.#receiveRefutation(message, source, now)
        : message.kind === 'accusation'
          ? this.#receiveAccusation(message, source, now)
          : unreachable(message)
    return { verdict: isNews ? 'accept' : 'ignore', author, effects: this.#flush() }
  }

  /** Returns the accusations that prove the known deaths, for a host that starts. */
  deathEvidence(): MessageBatch {
    const messages = [...this.#dead.values()].slice(0, maxEvidence).map(({ bytes }) => bytes)
    return { published: true, messages }
  }

  /**
   * After the start, adopts the deaths that a neighbour reports, for hosts of which this host knows nothing. Wrong
   * entries are corrected later: dead hosts are dialled from time to time.
   */
  importEvidence(messages: readonly Uint8Array[], now: Instant): readonly LivenessEffect[] {
    const { root, crypto } = this.#options
    for (const bytes of messages) {
      const message = openMessage(bytes, root, crypto)
      if (message?.kind !== 'accusation' || !this.#options.ring.has(message.accused)) continue
      const { accused, refutation } = message
      const isKnown =
        this.#suspicions.has(accused) || this.#dead.has(accused) || this.#refutations.has(accused)
      if (isKnown || accused === this.#options.self || this.#options.lastContactAt(accused) !== null) continue
      if (refutation !== null) this.#refutations.set(accused, refutation)
      this.#declareDead(accused, message, 'reported by a neighbour', now)
    }
    return this.#flush()
  }

  /** Returns whether the {@link deathEvidence} of another host lists a host. */
  listsDeath(messages: readonly Uint8Array[], host: HostId): boolean {
    const { root, crypto } = this.#options
    return messages.some((bytes) => {
      const message = openMessage(bytes, root, crypto)
      return message?.kind === 'accusation' && message.accused === host
    })
  }

  readonly #isDead = (host: HostId): boolean => this.#dead.has(host)

  #flush(): readonly LivenessEffect[] {
    if (this.#effects.length === 0) return nothing
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  #silenceMs(host: HostId, now: Instant): number {
    return now - (this.#options.lastContactAt(host) ?? -Infinity)
  }

  /** Returns whether this host's own accusation against a host is pending. */
  #hasAccused(host: HostId): boolean {
    return (this.#suspicions.get(host)?.ownEvidence ?? null) !== null
  }

  /** Checks whether a suspected or dead host has been in contact since. */
  #recheck(host: HostId, now: Instant): void {
    const since = this.#suspicions.get(host)?.beganAt ?? this.#recentlyDead.get(host)
    if (since === undefined) return
    const contactAt = this.#options.lastContactAt(host)
    if (contactAt !== null && contactAt > since) this.#recordContact(host, now)
    else if (now - since > recentlyDeadMs) this.#recentlyDead.delete(host)
  }

  #recordContact(host: HostId, now: Instant): void {
    this.#hadContactWhileIsolated ||= this.isolated
    this.#contact.unmute(host)
    const suspicion = this.#suspicions.get(host)
    const evidence = this.#dead.get(host) ?? suspicion?.ownEvidence ?? suspicion?.evidence
    if (evidence === undefined) return
    // The host does not know about the accusation yet. Its refutation must reach every host that received the
    // accusation.
    const published = this.#dead.has(host) || suspicion?.isPublished === true
    this.#effects.push({ kind: 'send', to: [host], batch: { published, messages: [evidence.bytes] } })
    this.#declareAlive(host, 'contact restored', now)
  }

  /** Checks whether the isolation of this host began or ended. Returns true if no watched host is silent. */
  #checkIsolation(now: Instant): boolean {
    const wasIsolated = this.isolated
    const nothingSilent = this.#contact.checkIsolation(now)
    if (wasIsolated && !this.isolated) this.#leaveIsolation(now)
    if (wasIsolated !== this.isolated) this.#effects.push({ kind: 'isolated', isolated: this.isolated })
    return nothingSilent
  }

  /**
   * Ends the isolation. Hosts declared dead meanwhile, and not in contact yet, are alive until accused again.
   */
  #leaveIsolation(now: Instant): void {
    const uncertain = this.#hadContactWhileIsolated ? this.#diedWhileIsolated : []
    for (const host of uncertain)
      if (this.#dead.has(host)) this.#declareAlive(host, 'this host was partitioned', now)
    this.#diedWhileIsolated.clear()
    this.#hadContactWhileIsolated = false
  }

  #accuse(host: HostId, now: Instant): void {
    const { signer, root } = this.#options
    const refutation = this.#refutations.get(host) ?? null
    const ownEvidence = signAccusation(signer, host, refutation, Math.floor(now) % maxNonce, root)
    const existing = this.#suspicions.get(host)
    const suspicion = existing ?? new Suspicion(ownEvidence, now)
    suspicion.ownEvidence = ownEvidence
    suspicion.confirm(this.#options.self)
    this.#suspicions.set(host, suspicion)
    this.#send([host, ...this.#watchersOf(host)], ownEvidence.bytes, false)
    if (existing === undefined) this.#emitState(host, 'suspect', 'no data received')
    this.#evaluate(host, suspicion, now)
  }

  /** Processes an accusation; returns whether it was new. */
  #receiveAccusation(accusation: Accusation, source: MessageSource, now: Instant): boolean {
    const { accused, refutation } = accusation
    if (accused === this.#options.self) return this.#refute(accusation, source)
    if (!this.#isValidAccuser(accusation)) return false
    if (this.#contact.isWatched(accused)) this.#contact.alert(now)
    if (refutation !== null) this.#receiveRefutation(refutation, source, now)
    if (this.#dead.has(accused) || (!source.published && this.#isDuplicate(accusation, now))) return false
    const latestRefutation = this.#refutations.get(accused)
    if ((refutation?.incarnation ?? 0) < (latestRefutation?.incarnation ?? 0)) {
      // The accuser missed a refutation.
      if (!source.published && latestRefutation !== undefined)
        this.#send([source.from], latestRefutation.bytes, false)
      return false
    }
    const suspicion = this.#suspicions.get(accused)
    if (suspicion === undefined && this.#contact.hasContact(accused, now)) {
      // This host has contact: it forwards the accusation, so that the accused can refute it.
      if (this.#contact.isWatched(accused)) this.#send([accused], accusation.bytes, source.published)
      if (!source.published) this.#forward(accused, accusation.bytes, [source.from, accusation.accuser])
      return true
    }
    // This host would never receive the refutation, because that is sent only to watchers of the accused.
    if (suspicion === undefined && !source.published && !this.#contact.isWatched(accused)) return false
    if (suspicion !== undefined && !suspicion.confirm(accusation.accuser)) return false
    const current = suspicion ?? new Suspicion(accusation, now)
    current.isPublished ||= source.published
    this.#suspicions.set(accused, current)
    if (suspicion === undefined) this.#emitState(accused, 'suspect', 'its watchers lost contact')
    if (!source.published) this.#forward(accused, accusation.bytes, [source.from, accusation.accuser])
    this.#evaluate(accused, current, now)
    return true
  }

  /**
   * Returns whether an accusation was seen before: the same accusation arrives from several hosts, and late from a
   * stalled host.
   */
  #isDuplicate({ accuser, accused, nonce }: Accusation, now: Instant): boolean {
    const id = `${accuser} ${accused} ${nonce}`
    for (const [old, at] of this.#forwarded) {
      if (now - at < forwardedMemoryMs && this.#forwarded.size < maxForwarded) break
      this.#forwarded.delete(old)
    }
    if (this.#forwarded.has(id)) return true
    this.#forwarded.set(id, now)
    return false
  }

  /** Refutes an accusation against this host, with an incarnation above all earlier ones. */
  #refute(accusation: Accusation, source: MessageSource): boolean {
    const { self, signer, root } = this.#options
    // An accuser that this host considers dead may be alive again.
    if (!this.#isValidAccuser(accusation) && !this.#isValidAccuser(accusation, () => false)) return false
    const accusedIncarnation = accusation.refutation?.incarnation ?? 0
    if (this.#ownRefutation !== null && this.#ownRefutation.incarnation > accusedIncarnation) {
      if (source.published) this.#effects.push({ kind: 'publish', bytes: this.#ownRefutation.bytes })
      else this.#send([source.from], this.#ownRefutation.bytes, false)
      return false
    }
    if (accusedIncarnation === maxIncarnation) return false
    this.#ownRefutation = signRefutation(signer, accusedIncarnation + 1, root)
    this.#send(
      [...new Set([source.from, ...this.#watchersOf(self)])],
      this.#ownRefutation.bytes,
      source.published
    )
    if (source.published) this.#effects.push({ kind: 'publish', bytes: this.#ownRefutation.bytes })
    return true
  }

  #receiveRefutation(refutation: Refutation, source: MessageSource, now: Instant): boolean {
    const { host, incarnation } = refutation
    if (host === this.#options.self || !this.#options.ring.has(host)) return false
    const known = this.#refutations.get(host)
    // After a stall a host refutes to its watchers first, and to the mesh only then. The watchers must relay that, too.
    const isNowPublished =
      source.published && incarnation === known?.incarnation && this.#unpublished.delete(known)
    if (incarnation > (known?.incarnation ?? 0)) {
      this.#refutations.set(host, refutation)
      if (!source.published) this.#unpublished.add(refutation)
      if (this.#hasAccused(host)) this.#contact.mute(host, now)
      this.#declareAlive(host, 'it refuted the suspicion', now)
    } else if (!isNowPublished) return false
    if (!source.published) this.#forward(host, refutation.bytes, [source.from])
    // The host may have no gossip peers yet that relay its message, and may disappear again soon.
    else if (source.from === host) this.#effects.push({ kind: 'publish', bytes: refutation.bytes })
    return true
  }

  /** Accepts only accusers that may watch the accused. */
  #isValidAccuser({ accuser, accused }: Accusation, isExcluded = this.#isDead): boolean {
    const { ring, self } = this.#options
    if (accuser === self || accuser === accused || !ring.has(accused)) return false
    return ring.nearest(accused, accusersPerSide, isExcluded).includes(accuser)
  }

  #watchersOf(host: HostId): readonly HostId[] {
    return this.#options.ring.nearest(host, watchersPerSide, this.#isDead)
  }

  /**
   * Publishes the accusation once enough watchers agree, and declares the host dead when the time to refute
   * is over.
   */
  #evaluate(host: HostId, suspicion: Suspicion, now: Instant): void {
    const neededAccusers = Math.max(1, Math.min(requiredAccusers, this.#watchersOf(host).length))
    const hasExpired = suspicion.hasExpired(now, neededAccusers, this.slowdown)
    if (
      suspicion.ownEvidence !== null &&
      !suspicion.hasPublished &&
      (suspicion.isPublished || suspicion.accusers >= neededAccusers || hasExpired)
    ) {
      suspicion.isPublished = true
      suspicion.hasPublished = true
      this.#effects.push({ kind: 'publish', bytes: suspicion.ownEvidence.bytes })
    }
    if (hasExpired)
      this.#declareDead(
        host,
        suspicion.ownEvidence ?? suspicion.evidence,
        `${suspicion.accusers} of its watchers lost contact`,
        now
      )
  }

  #declareDead(host: HostId, evidence: Accusation, reason: string, now: Instant): void {
    this.#suspicions.delete(host)
    this.#dead.set(host, evidence)
    if (this.isolated) this.#diedWhileIsolated.add(host)
    if (this.#silenceMs(host, now) < recentlyDeadMs) this.#recentlyDead.set(host, now)
    this.#emitState(host, 'dead', reason)
    this.#updateWatched(now)
  }

  #declareAlive(host: HostId, reason: string, now: Instant): void {
    const wasDead = this.#dead.delete(host)
    const wasSuspect = this.#suspicions.delete(host)
    this.#recentlyDead.delete(host)
    if (wasDead || wasSuspect) this.#emitState(host, 'alive', reason)
    if (wasDead) this.#updateWatched(now)
  }

  #emitState(host: HostId, state: PeerState, reason: string): void {
    this.#effects.push({ kind: 'state', host, state, reason })
  }

  /** Forwards a new message to the other watchers, because its author may be unable to reach them. */
  #forward(subject: HostId, bytes: Uint8Array, exclude: readonly HostId[]): void {
    if (!this.#contact.isWatched(subject)) return
    this.#send(
      [subject, ...this.#watchersOf(subject)].filter((host) => !exclude.includes(host)),
      bytes,
      false
    )
  }

  #send(to: readonly HostId[], bytes: Uint8Array, published: boolean): void {
    const others = to.filter((host) => host !== this.#options.self)
    if (others.length > 0)
      this.#effects.push({ kind: 'send', to: others, batch: { published, messages: [bytes] } })
  }
}
