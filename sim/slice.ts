/** The worker of a slice: runs the vLANs of a host, allocates their tags, and exchanges frames with other hosts. */
import type { ElectionMessage } from '#core/election/message.ts'
import { TrunkRest } from '#core/election/trunk-rest.ts'
import type { ElectionInput } from '#core/election/types.ts'
import type { HostKey, Instant } from '#core/base/ids.ts'
import type { Frame } from './events.ts'
import type { Host, Lan, Slice, World } from './contract.ts'
import { type Grant, TagSpace } from './tags.ts'
import { lanPrefix } from './trace.ts'
import { VirtualLan } from './lan.ts'

/** Data from a peer counts as a sign of life at most this often (as in the slice's forwarder). */
const aliveEveryMs = 10
/** A tick later than this means that the worker was stalled (as in the slice's forwarder). */
const lateTickMs = 25

export class VirtualSlice implements Slice {
  readonly lans: Map<number, Lan> = new Map()
  readonly trunkRest: TrunkRest = new TrunkRest()
  readonly #world: World
  readonly #host: Host
  readonly #tags = new Map<number, TagSpace>()
  readonly #aliveAt = new Map<number, number>()
  readonly #lastContactAt = new Map<number, number>()
  #clockMs: number
  #isRestPending = false

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
    this.#clockMs = 1_000 + Math.floor(world.random.hosts.next() * 100_000)
  }

  start(): void {
    for (const [index, plan] of this.#world.scenario.lans.entries()) {
      if (!plan.hosts.includes(this.#host.index) && !plan.candidates.includes(this.#host.index)) continue
      const lan = new VirtualLan(this.#world, this.#host, this, index)
      this.lans.set(index, lan)
      lan.start()
    }
  }

  get clockMs(): number {
    return this.#clockMs
  }

  get now(): Instant {
    return (this.#world.clock.now + this.#clockMs) as Instant
  }

  tagsOf(peer: Host): TagSpace {
    const known = this.#tags.get(peer.index)
    if (known !== undefined) return known
    const made = new TagSpace(this.#host.key < peer.key, this.#world.random.hosts.below(32_767))
    this.#tags.set(peer.index, made)
    return made
  }

  trunkChanged(peer: Host, up: boolean, fresh: boolean): void {
    this.#world.emit({ kind: 'trunk', host: this.#host.index, peer: peer.index, up })
    this.#host.entityRunner?.trunkChanged(peer.id, up)
    for (const lan of this.lans.values()) lan.trunkChanged(peer, fresh)
    const rttMs = this.#world.network.rttMs(this.#host.index, peer.index)
    this.#notifyLans(peer, { kind: 'trunk', peer: peer.key, up, rttMs: up ? rttMs : null, fresh })
  }

  lastContactAt(peer: Host): number {
    return this.#lastContactAt.get(peer.index) ?? -Infinity
  }

  noteContact(peer: Host): void {
    this.#lastContactAt.set(peer.index, this.now)
  }

  peerRefused(peer: Host): void {
    this.#lastContactAt.delete(peer.index)
    this.#notifyLans(peer, { kind: 'refused', from: peer.key })
  }

  handoff(index: number, to: HostKey | null): void {
    this.lans.get(index)?.handle({ kind: 'handoff', to })
  }

  noteFrame(peer: Host): void {
    const trunk = this.#world.trunk(this.#host, peer)
    const silenceMs = this.trunkRest.noteFrame(peer.key, trunk?.isAnswering(this.#host) === true, this.now)
    trunk?.check(this.#host, silenceMs)
    this.updateRest()
  }

  /** The forwarder looks at the end of its turn, after all messages of a datagram. */
  updateRest(): void {
    if (this.#isRestPending || this.now < this.trunkRest.deadline) return
    this.#isRestPending = true
    this.#world.clock.after(1e-6, () => {
      this.#isRestPending = false
      if (this.#host.slice !== this) return
      this.trunkRest.update(
        Array.from(this.lans.values(), ({ election }) => election),
        this.now
      )
      for (const trunk of this.#world.trunksOf(this.#host)) trunk.restChanged(this.#host)
      const waitMs = this.trunkRest.deadline - this.now
      if (waitMs < Infinity) this.#world.clock.after(waitMs + 1, () => this.updateRest())
    })
  }

  reconfigure(): void {
    for (const lan of this.lans.values()) lan.configure()
  }

  resumed(stalledMs: number, readWaiting: () => void): void {
    let tickAt = Infinity
    for (const { election } of this.lans.values()) {
      tickAt = Math.min(tickAt, (election.deadline?.at ?? Infinity) - this.#clockMs)
    }
    const late = Math.min(stalledMs, this.#world.clock.now - tickAt)
    if (late > lateTickMs) this.#clockMs -= late
    readWaiting()
    for (const lan of this.lans.values()) lan.handle({ kind: 'tick' })
  }

  sendFrame(
    to: Host,
    tag: number,
    frame: Frame,
    path: readonly number[],
    neighbours: readonly { readonly host: Host; readonly tag: number }[] = []
  ): void {
    const sentUnder = this.tagsOf(to).intendedGrant(tag)
    const what = this.#world.tracesMessages ? `${lanPrefix(frame.lan)}frame` : 'frame'
    const copies = neighbours.map((one) => ({ ...one, grant: this.tagsOf(one.host).intendedGrant(one.tag) }))
    this.#world.trunk(this.#host, to)?.send(this.#host, what, () => {
      for (const copy of copies)
        this.#world.trunk(to, copy.host)?.send(to, what, () => {
          sliceOf(copy.host).#receiveFrame(this.#host, to, copy.tag, copy.grant, frame, path)
        })
      sliceOf(to).#receiveFrame(this.#host, this.#host, tag, sentUnder, frame, path)
    })
  }

  #receiveFrame(
    from: Host,
    sender: Host,
    tag: number,
    sentUnder: Grant | null,
    frame: Frame,
    path: readonly number[]
  ): void {
    this.#reportAlive(sender)
    const tags = this.tagsOf(from)
    const accepted = tags.accepted.get(tag)
    const lan = accepted === undefined ? undefined : this.lans.get(accepted.lan)
    if (accepted === undefined || lan === undefined) return
    if (lan.fabric.isShortcut(from.index, tag)) return lan.receiveDirectly(from, frame)
    const up = tags.isOwn(tag)
    this.#world.emit({
      kind: 'frame-received',
      host: this.#host.index,
      from: from.index,
      sender: sender.index,
      lan: lan.index,
      tag,
      up,
      sentUnder,
      acceptedUnder: accepted.grant,
      frame,
      path
    })
    lan.receiveFrame(from, up, frame, path)
  }

  #reportAlive(from: Host): void {
    this.noteContact(from)
    const { now } = this.#world.clock
    if (now - (this.#aliveAt.get(from.index) ?? -Infinity) < aliveEveryMs) return
    this.#aliveAt.set(from.index, now)
    this.#notifyLans(from, { kind: 'alive', from: from.key })
  }

  #notifyLans(peer: Host, input: ElectionInput<ElectionMessage>): void {
    for (const lan of this.lans.values()) {
      if (lan.plan.hosts.includes(peer.index) || lan.plan.candidates.includes(peer.index)) lan.handle(input)
    }
  }
}

function sliceOf(host: Host): VirtualSlice {
  return host.slice as VirtualSlice
}
