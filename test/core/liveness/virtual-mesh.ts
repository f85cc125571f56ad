/**
 * Connects failure detectors in a virtual mesh. Messages arrive at once, or not at all.
 */
import { hex } from '#core/base/derive.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { HostId, Instant } from '#core/base/ids.ts'
import { type LivenessEffect, Liveness, type PeerState, type MessageSource } from '#core/liveness/liveness.ts'
import { decodeBatch, encodeBatch } from '#core/liveness/message.ts'
import { Ring } from '#core/liveness/ring.ts'
import { keepaliveMs, quietKeepaliveMs, tickMs } from '#core/liveness/settings.ts'
import { crypto, root, signerFor, type TestSigner } from '../admission/keys.ts'

export interface VirtualHost {
  readonly id: HostId
  readonly signer: TestSigner
  readonly lastContact: Map<HostId, Instant>
  readonly states: { readonly host: HostId; readonly state: PeerState; readonly at: number }[]
  liveness: Liveness
  running: boolean
  /** Messages that arrived while the host was stalled; null: it runs. */
  waiting: (() => void)[] | null
  published: number
  batchesSent: number
}

export class VirtualMesh {
  now = 0
  readonly hosts: VirtualHost[]
  readonly ring: Ring = new Ring(root.publicKey, crypto)
  readonly #publishedMessages = new Set<string>()
  /** Whether data from `from` arrives at `to`. */
  reaches: (from: HostId, to: HostId) => boolean = () => true
  /** Whether other hosts relay what a host publishes. */
  relaysFrom: (from: HostId) => boolean = () => true

  isQuiet: (host: HostId) => boolean = () => false
  signsOfLife = 0

  constructor(count: number) {
    const signers = Array.from({ length: count }, (_, index) => signerFor(`life ${index}`))
    for (const { publicKey } of signers) this.ring.add(hostIdOf(publicKey))
    this.hosts = signers.map((signer) => {
      const lastContact = new Map<HostId, Instant>()
      const id = hostIdOf(signer.publicKey)
      return {
        id,
        signer,
        lastContact,
        states: [],
        liveness: this.#createLiveness(id, signer, lastContact),
        running: true,
        waiting: null,
        published: 0,
        batchesSent: 0
      }
    })
    for (const host of this.hosts) this.apply(host, host.liveness.membersChanged(this.instant))
  }

  get instant(): Instant {
    return this.now as Instant
  }

  at(index: number): VirtualHost {
    return this.hosts[index] as VirtualHost
  }

  byId(id: HostId): VirtualHost {
    return this.hosts.find((host) => host.id === id) as VirtualHost
  }

  /** Restarts a host without its state. `silently`: it connects, but dies before it can send anything. */
  restart(host: VirtualHost, { silently } = { silently: false }): void {
    host.running = !silently
    host.lastContact.clear()
    host.liveness = this.#createLiveness(host.id, host.signer, host.lastContact)
    this.apply(host, host.liveness.membersChanged(this.instant))
    for (const other of this.hosts) {
      if (!other.running || other === host || !this.#areConnected(host, other)) continue
      other.lastContact.set(host.id, this.instant)
      this.apply(other, other.liveness.connected(host.id, this.instant))
    }
  }

  /** Advances the time. Hosts for which `stalled` returns true do nothing meanwhile. */
  run(ms: number, stalled: (host: VirtualHost) => boolean = () => false): void {
    for (const until = this.now + ms; this.now < until;) {
      this.now += tickMs
      const awake = this.hosts.filter((host) => host.running && !stalled(host))
      for (const host of this.hosts) {
        const queued = host.waiting ?? []
        host.waiting = awake.includes(host) ? null : queued
        if (host.waiting === null) for (const read of queued) read()
      }
      if (this.now % keepaliveMs === 0) for (const host of awake) this.#sendKeepalives(host)
      for (const host of awake) this.apply(host, host.liveness.tick(this.instant))
    }
  }

  apply(host: VirtualHost, effects: readonly LivenessEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === 'state') host.states.push({ host: effect.host, state: effect.state, at: this.now })
      else if (effect.kind === 'send')
        for (const to of effect.to) this.#send(host, this.byId(to), effect.batch)
      else if (effect.kind === 'publish') this.publish(host, effect.bytes)
    }
  }

  publish(from: VirtualHost, bytes: Uint8Array): void {
    from.published++
    if (!this.relaysFrom(from.id)) return
    // As in gossipsub, equal bytes are one message, and each host relays it once.
    const id = hex(bytes)
    if (this.#publishedMessages.has(id)) return
    this.#publishedMessages.add(id)
    const received = new Set([from])
    for (const by of received) {
      for (const to of this.hosts) {
        if (received.has(to) || !to.running || !this.reaches(by.id, to.id)) continue
        received.add(to)
        this.#receive(to, bytes, { from: by.id, published: true })
      }
    }
  }

  #receive(to: VirtualHost, bytes: Uint8Array, source: MessageSource): void {
    const read = (): void => this.apply(to, to.liveness.receive(bytes, source, this.instant).effects)
    if (to.waiting === null) read()
    else to.waiting.push(read)
  }

  #send(from: VirtualHost, to: VirtualHost, sent: Parameters<typeof encodeBatch>[0]): void {
    from.batchesSent++
    const batch = decodeBatch(encodeBatch(sent))
    if (batch === null) throw new Error('a batch does not decode')
    if (!to.running || !this.#areConnected(from, to)) return
    to.lastContact.set(from.id, this.instant)
    for (const bytes of batch.messages)
      this.#receive(to, bytes, { from: from.id, published: batch.published })
  }

  #areConnected(a: VirtualHost, b: VirtualHost): boolean {
    return this.reaches(a.id, b.id) && this.reaches(b.id, a.id)
  }

  #sendKeepalives(host: VirtualHost): void {
    for (const id of host.liveness.watched) {
      const other = this.byId(id)
      const silenceMs = this.now - (host.lastContact.get(id) ?? -Infinity)
      const isExcused = host.liveness.isExcused(id, this.instant)
      if (isExcused && silenceMs < quietKeepaliveMs) continue
      this.signsOfLife++
      if (other.running && this.reaches(host.id, id)) other.lastContact.set(host.id, this.instant)
      // A quiet host sends little by itself, but answers each ping.
      if (this.isQuiet(id) && other.running && this.#areConnected(host, other))
        host.lastContact.set(id, this.instant)
    }
  }

  #createLiveness(self: HostId, signer: TestSigner, lastContact: ReadonlyMap<HostId, Instant>): Liveness {
    return new Liveness({
      self,
      root: root.publicKey,
      signer,
      crypto,
      ring: this.ring,
      lastContactAt: (host) => lastContact.get(host) ?? null,
      isQuiet: (host) => this.isQuiet(self) && this.isQuiet(host),
      now: this.instant
    })
  }
}
