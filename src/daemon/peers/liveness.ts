/**
 * Runs the failure detector: passes events of the mesh to it, sends and publishes its messages, and maintains
 * connections to the watched hosts and to some distant hosts in the ring. These connections keep a mesh of any size
 * connected.
 */
import { errorData } from '#core/base/errors.ts'
import type { HostId, Instant, PublicKey, Signer } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { type LivenessEffect, type PeerState, Liveness } from '#core/liveness/liveness.ts'
import { type MessageBatch, decodeBatch, encodeBatch, maxMessageBytes } from '#core/liveness/message.ts'
import { Ring } from '#core/liveness/ring.ts'
import { quietKeepaliveMs, tickMs } from '#core/liveness/settings.ts'
import { AuthorRateLimit } from '#core/records/budget.ts'
import type { SignedRecord } from '#core/records/record.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh, Verdict } from '#mesh/contract.ts'
import { isQuiet, QuietRounds } from '#core/records/quiet.ts'
import { isPrivate } from '#core/admission/endpoint.ts'
import { isRevoking } from '#core/records/revocation/revocations.ts'
import { violinPeers } from '#core/run/reconcile.ts'
import { crypto } from '../local/crypto.ts'
import type { EventLog } from '../events/event-log.ts'
import { meshTopic } from '../records/record-gossip.ts'
import type { Records } from '../records/records.ts'

/** Interval for dialling missing connections. */
const dialEveryMs = 3_000
/**
 * Interval for dialling a random dead host. This never stops, so that the halves of a partitioned mesh find each other
 * again.
 */
const dialDeadEveryMs = 15_000
const quietDialDeadEveryMs = 15 * 60_000
const requestTimeoutMs = 5_000
/** Maximum messages in one request. */
const maxMessagesPerRequest = 16
/** Number of neighbours that a starting host asks for the hosts that are known to be dead. */
const maxNeighboursAsked = 2
/** Number of hosts that are asked to confirm a death, and the time for their answers. */
const maxWitnesses = 3
const witnessTimeoutMs = 1_000

interface Options {
  readonly self: HostId
  readonly signer: Signer
  readonly records: Records
  readonly mesh: Mesh
  readonly eventLog: EventLog
  readonly nameOf: (host: HostId) => string
  /** Connects to a host; rejects if that fails. */
  readonly connect: (host: HostId) => Promise<void>
  /** Dials the addresses of a host in the background, without relays. */
  readonly dialDirectly: (host: HostId) => void
  readonly log: Log
}

export class LivenessMonitor {
  readonly #options: Options
  readonly #ring: Ring
  readonly #liveness: Liveness
  readonly #budget = new AuthorRateLimit()
  readonly #timers: readonly NodeJS.Timeout[]
  readonly #unsubscribe: () => void
  readonly #deadRounds = new QuietRounds(quietDialDeadEveryMs)
  readonly #listeners = new Set<() => void>()
  #neighboursAsked = 0

  constructor(options: Options) {
    const { self, signer, records, mesh } = options
    const root: PublicKey = records.set.root
    this.#options = options
    this.#ring = new Ring(root, crypto)
    this.#ring.add(self)
    this.#liveness = new Liveness({
      self,
      root,
      signer,
      crypto,
      ring: this.#ring,
      lastContactAt: (host) => mesh.lastReceivedAt(host) as Instant | null,
      isQuiet: (host) => records.isQuiet && isQuiet(records.view, host),
      isAcknowledged: (host) => mesh.isAcknowledged(host),
      now: now()
    })
    mesh.slowDown(() => this.#liveness.slowdown)
    mesh.pingRarely({
      isRare: (host) => this.#liveness.isExcused(host, now()),
      watchedMs: quietKeepaliveMs,
      needed: () => new Set([...this.#liveness.ringPeers, ...violinPeers(records.view, self)])
    })
    mesh.serve(
      'liveness',
      { maxRequestBytes: maxMessagesPerRequest * (maxMessageBytes + 3) + 16 },
      (body, from) => Promise.resolve(this.#serve(body, from))
    )
    mesh.on(({ kind, peer }) => {
      if (kind === 'member-connected') this.#connected(peer)
      else this.#liveness.doubt(peer, now())
    })
    this.#unsubscribe = records.onChange((changed) => this.#membersChanged(changed))
    records.onLivenessMessage((bytes, from) => this.#receivePublished(bytes, from))
    this.#updateAllMembers()
    this.#timers = [
      setInterval(() => this.#apply(this.#liveness.tick(now())), tickMs),
      setInterval(() => this.#dialMissing(), dialEveryMs),
      setInterval(() => this.#dialDeadHost(), dialDeadEveryMs)
    ]
  }

  /** Whether this host is probably partitioned. It then must not take over entities of other hosts. */
  get isolated(): boolean {
    return this.#liveness.isolated
  }

  get slowdown(): number {
    return this.#liveness.slowdown
  }

  stateOf(host: HostId): PeerState {
    return this.#liveness.stateOf(host)
  }

  /** Calls a listener whenever the state of a host changes. Returns a function that removes it. */
  onStateChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Returns whether this quiet host waits for a dead one to come back by itself. A search through relays
   * would cost more traffic than all else. Its own addresses are still dialled.
   */
  isAwaited(host: HostId): boolean {
    const { records, mesh } = this.#options
    return records.isQuiet && this.#liveness.isDead(host) && !this.isolated && mesh.members().length > 0
  }

  /** Returns for how long this host has had no contact with another host; null: the two are in contact. */
  lostForMs(host: HostId): number | null {
    return this.#liveness.lostForMs(host, now())
  }

  /** Returns whether the other hosts that answer all consider a host dead. Quiet hosts also begin to check that host. */
  async isDeathConfirmed(host: HostId): Promise<boolean> {
    this.#liveness.doubt(host, now())
    const others = this.#options.mesh
      .members()
      .filter((peer) => peer !== host && this.stateOf(peer) === 'alive')
    const lists = await Promise.all(
      others.slice(0, maxWitnesses).map((peer) => this.#deathsAt(peer, witnessTimeoutMs))
    )
    const answers = lists.filter((list) => list !== null)
    return answers.length > 0 && answers.every((list) => this.#liveness.listsDeath(list, host))
  }

  close(): void {
    this.#unsubscribe()
    for (const timer of this.#timers) clearInterval(timer)
  }

  #membersChanged(changed: readonly SignedRecord[]): void {
    // A revocation may remove many members, and free slots for others.
    if (changed.some(isRevoking)) return this.#updateAllMembers()
    const hosts = changed.filter((record) => record.kind === 'host').map(({ body }) => body.host)
    const changedHosts = hosts.filter((host) => this.#updateRing(host))
    if (changedHosts.length > 0) this.#apply(this.#liveness.membersChanged(now()))
  }

  #updateAllMembers(): void {
    const { members } = this.#options.records.view
    for (const host of new Set([...members.keys(), ...this.#ring.hosts()])) this.#updateRing(host)
    this.#apply(this.#liveness.membersChanged(now()))
  }

  /** Adds a member to the ring or removes a former one; returns whether the ring changed. */
  #updateRing(host: HostId): boolean {
    const member = this.#options.records.view.members.get(host)
    const isMember = host === this.#options.self || (member !== undefined && !member.body.left)
    return isMember ? this.#ring.add(host) : this.#ring.delete(host)
  }

  #connected(peer: HostId): void {
    this.#apply(this.#liveness.connected(peer, now()))
    if (this.#neighboursAsked < maxNeighboursAsked) void this.#requestDeaths(peer)
  }

  async #requestDeaths(peer: HostId): Promise<void> {
    this.#neighboursAsked++
    const deaths = await this.#deathsAt(peer, requestTimeoutMs)
    if (deaths === null) this.#neighboursAsked--
    else this.#apply(this.#liveness.importEvidence(deaths, now()), { silently: true })
  }

  /** Returns the evidence of the deaths that a peer knows; null: it does not answer. */
  async #deathsAt(peer: HostId, timeoutMs: number): Promise<readonly Uint8Array[] | null> {
    const answer = await this.#send(peer, { published: false, messages: [] }, timeoutMs)
    return answer === null ? null : (decodeBatch(answer)?.messages ?? null)
  }

  #serve(body: Uint8Array, from: HostId): Uint8Array {
    const batch = decodeBatch(body)
    for (const bytes of batch?.messages ?? []) {
      const { effects } = this.#liveness.receive(bytes, { from, published: batch?.published === true }, now())
      this.#apply(effects)
    }
    const isRequest = batch?.messages.length === 0
    return encodeBatch(isRequest ? this.#liveness.deathEvidence() : { published: false, messages: [] })
  }

  #receivePublished(bytes: Uint8Array, from: HostId): Verdict {
    const { verdict, author, effects } = this.#liveness.receive(bytes, { from, published: true }, now())
    this.#apply(effects)
    const member = author === null ? undefined : this.#options.records.view.members.get(author)
    if (verdict !== 'accept' || member === undefined) return verdict
    // Liveness messages share the rate limit of records: this host does not relay messages of a member that floods the
    // mesh.
    return this.#budget.take(member.record.chain, performance.now()) ? 'accept' : 'ignore'
  }

  #apply(
    effects: readonly LivenessEffect[],
    { silently }: { readonly silently: boolean } = { silently: false }
  ): void {
    const { mesh, log } = this.#options
    for (const effect of effects) {
      switch (effect.kind) {
        case 'send':
          for (const host of effect.to) if (mesh.isMember(host)) void this.#send(host, effect.batch)
          break
        case 'publish':
          mesh
            .publish(meshTopic, effect.bytes)
            .catch((error: unknown) =>
              log.debug('liveness message not published', { reason: errorData(error).message })
            )
          break
        case 'watch':
          mesh.pingFrequently(effect.hosts)
          this.#dialMissing()
          break
        case 'state':
          if (!silently) this.#logState(effect)
          for (const listener of this.#listeners) listener()
          break
        case 'isolated':
          this.#logIsolation(effect.isolated)
      }
    }
  }

  async #send(host: HostId, batch: MessageBatch, timeoutMs = requestTimeoutMs): Promise<Uint8Array | null> {
    const { mesh, log } = this.#options
    const signal = answerTimeout(timeoutMs)
    return mesh.request(host, 'liveness', encodeBatch(batch), signal).catch((error: unknown) => {
      log.debug('liveness message not delivered', { host, reason: errorData(error).message })
      return null
    })
  }

  #logState({ host, state, reason }: Extract<LivenessEffect, { kind: 'state' }>): void {
    const { self, records, eventLog, nameOf } = this.#options
    const name = nameOf(host)
    const affected = [...records.view.violins.values()]
      .filter(({ spec, holders }) => spec !== null && holders.has(self) && holders.has(host))
      .map(({ id }) => id)
    if (state === 'suspect') eventLog.add('host-suspect', null, `${name} may be down: ${reason}`)
    else if (state === 'dead') eventLog.add('host-lost', null, `${name} is down: ${reason}`, affected)
    else eventLog.add('host-back', null, `${name} is up: ${reason}`, affected)
  }

  #logIsolation(isolated: boolean): void {
    const text = isolated
      ? 'lost contact with over a third of its peers; assuming this host is partitioned'
      : 'back in contact with its peers'
    this.#options.eventLog.add(isolated ? 'isolated' : 'rejoined', null, text)
  }

  #dialMissing(): void {
    const { mesh } = this.#options
    for (const host of new Set(this.#liveness.ringPeers)) {
      if (!mesh.isMember(host) && this.stateOf(host) !== 'dead') this.#connect(host)
    }
  }

  #dialDeadHost(): void {
    const { dead } = this.#liveness
    const host = dead[Math.floor(Math.random() * dead.length)]
    if (host === undefined) return
    if (this.#deadRounds.take(this.isAwaited(host), now())) return this.#connect(host)
    // If this host is behind a NAT, only a public member can connect it to the others again.
    const { records, dialDirectly } = this.#options
    const addressesOf = (one: HostId): readonly string[] =>
      records.view.members.get(one)?.body.addresses ?? []
    const open = dead.filter((one) => !addressesOf(one).every(isPrivate))
    dialDirectly(open[Math.floor(Math.random() * open.length)] ?? host)
  }

  #connect(host: HostId): void {
    const { connect, log } = this.#options
    connect(host).catch((error: unknown) =>
      log.debug('host not reached', { host, reason: errorData(error).message })
    )
  }
}

function now(): Instant {
  return performance.now() as Instant
}
