/**
 * Runs elections in a virtual network: one vLAN, one port a host, a virtual clock. Delays, losses,
 * partitions, deaths, stalls and restarts depend on a seed, so that a failing run can be repeated. All
 * messages pass through the codec.
 */
import assert from 'node:assert/strict'
import { Election } from '#core/election/election.ts'
import { decodeMessage, encodeMessage } from '#core/election/message.ts'
import type { ElectionEffect, ElectionInput, ForwardingRole, SwitchView, Tag } from '#core/election/types.ts'
import type { ElectionMessage } from '#core/election/message.ts'
import type { MacOwners, Port, SupersededPort } from '#core/election/ports.ts'
import type { HostKey, Instant, Mac } from '#core/base/ids.ts'

/** Larger than the rounding error when a time is converted between two clocks. */
const roundingMs = 1e-6
/** Time until a trunk reports the loss of its path, and maximum time until it finds a new one. */
const pathLostMs = 1_300
const pathSearchMs = 500
/** Time until two daemons have agreed a new trunk session with a restarted host. */
const sessionMs = 120

export interface NetworkOptions {
  readonly hosts: number
  readonly seed: number
  /** One-way delay; up to `jitterMs` is added at random. */
  readonly delayMs?: number
  readonly jitterMs?: number
  /** Share of datagrams that are lost. */
  readonly loss?: number
  /** Indices of the candidates; default: all hosts. */
  readonly candidates?: readonly number[]
  /** Hosts that may announce each MAC; default: any host, any MAC. */
  readonly owners?: MacOwners
  /** Hosts that start at once; default: all. */
  readonly started?: readonly number[]
  /** The slowdown of each host's election; default: none. */
  readonly slowdowns?: readonly number[]
}

export interface Frame {
  readonly id: number
  readonly source: VirtualHost
  readonly sentAt: number
  readonly reached: Map<VirtualHost, number>
}

/** One host: its election and the state that its worker would keep. */
export class VirtualHost {
  readonly key: HostKey
  readonly index: number
  election: Election | null = null
  role: ForwardingRole = { kind: 'edge', uplink: null }
  view: SwitchView = { active: null, standby: null, term: 0, role: 'edge' }
  /** Accepted tags by peer. */
  acceptedTags: Map<HostKey, Set<number>> = new Map()
  assignedTags: Map<HostKey, Set<number>> = new Map()
  fdb: Map<HostKey, readonly Mac[]> = new Map()
  /** Local ports that it was asked to close. */
  readonly superseded: SupersededPort[] = []
  /** Peers that its trunks reach. */
  readonly paths: Set<HostKey> = new Set()
  instance = 0
  /** Takes effect with the next configuration. */
  slowdown = 1
  /** Offset of this host's clock: a random start, minus the time it was stalled. */
  clockMs: number
  stalledUntil = 0
  readonly waiting: (() => void)[] = []
  tickAt: number = Infinity
  terms: { readonly counter: number; readonly at: number }[] = []

  constructor(index: number, clockMs: number) {
    this.index = index
    this.key = (0x1000000000000000n + BigInt(index)).toString(16) as HostKey
    this.clockMs = clockMs
  }

  get alive(): boolean {
    return this.election !== null
  }
}

export class Network {
  readonly hosts: VirtualHost[] = []
  readonly frames: Frame[] = []
  /** Number of messages by kind, sender and receiver: `beat 0 1`. */
  readonly sent: Map<string, number> = new Map()
  now = 0
  readonly #options: NetworkOptions
  #candidates: readonly HostKey[]
  #lastChoices: readonly HostKey[] = []
  #events: { readonly at: number; readonly order: number; readonly run: () => void }[] = []
  #order = 0
  #state: number
  /** Groups of hosts that reach each other; null: all do. Hosts in no group reach nobody. */
  #groups: readonly (readonly number[])[] | null = null
  /** Hosts that left the vLAN while their process lives: their kernel refuses nothing. */
  readonly #left = new Set<VirtualHost>()
  readonly #datagrams = new Map<string, { readonly sentAt: number; readonly arrivesAt: number }>()

  constructor(options: NetworkOptions) {
    this.#options = options
    this.#state = options.seed >>> 0
    for (let index = 0; index < options.hosts; index++) {
      this.hosts.push(new VirtualHost(index, 1_000 + this.random() * 100_000))
      this.host(index).slowdown = options.slowdowns?.[index] ?? 1
    }
    const indices = options.candidates ?? this.hosts.map((host) => host.index)
    this.#candidates = indices.map((index) => this.host(index).key)
    for (const index of options.started ?? this.hosts.map((host) => host.index)) this.start(index)
  }

  host(index: number): VirtualHost {
    return this.hosts[index] as VirtualHost
  }

  get living(): VirtualHost[] {
    return this.hosts.filter((host) => host.alive)
  }

  get actives(): VirtualHost[] {
    return this.living.filter((host) => host.role.kind === 'active')
  }

  /** Returns numbers in [0, 1) (mulberry32). */
  random(): number {
    this.#state = (this.#state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(this.#state ^ (this.#state >>> 15), this.#state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }

  start(index: number): void {
    const host = this.host(index)
    host.instance++
    host.role = { kind: 'edge', uplink: null }
    host.view = { active: null, standby: null, term: 0, role: 'edge' }
    host.acceptedTags = new Map()
    host.assignedTags = new Map()
    host.stalledUntil = 0
    const seed = this.random()
    let draws = 0
    host.election = new Election({
      self: host.key,
      tags: {
        allocate: (peer) => this.#allocate(host, peer),
        release: (peer, tag) => void host.assignedTags.get(peer)?.delete(tag)
      },
      random: () => (seed + ++draws * 0.618) % 1,
      now: this.#clock(host)
    })
    this.setOwners(index, this.#options.owners ?? null)
    this.setPorts(index, [{ mac: macOf(index), claim: 1 }])
    for (const other of this.hosts) if (other !== host && other.alive) this.#join(host, other)
  }

  /** Sets which hosts may announce each MAC, as known to one host. */
  setOwners(index: number, owners: MacOwners): void {
    const members = this.hosts.map((other) => other.key)
    const { slowdown } = this.host(index)
    this.#feed(this.host(index), {
      kind: 'configure',
      eligible: this.#candidates,
      lastChoices: this.#lastChoices,
      members,
      owners,
      slowdown
    })
  }

  /** Changes the candidates on all hosts, except those that ignore the change. */
  setCandidates(indexes: readonly number[], ignoring: readonly number[] = []): void {
    this.#candidates = indexes.map((index) => this.host(index).key)
    for (const { index } of this.living)
      if (!ignoring.includes(index)) this.setOwners(index, this.#options.owners ?? null)
  }

  /** Changes the candidates on all hosts to these, followed by the last choices. */
  setLastChoices(earlier: readonly number[], lastChoices: readonly number[]): void {
    this.#lastChoices = lastChoices.map((index) => this.host(index).key)
    this.setCandidates([...earlier, ...lastChoices])
  }

  /** Replaces the ports of a host. */
  setPorts(index: number, ports: readonly Port[]): void {
    this.#feed(this.host(index), { kind: 'ports', ports })
  }

  /** Kills the process; its kernel refuses datagrams that still arrive. */
  kill(index: number): void {
    const host = this.host(index)
    host.election = null
    host.paths.clear()
    host.waiting.length = 0
    host.tickAt = Infinity
  }

  /** Makes the host leave the vLAN while its process lives. */
  leave(index: number): void {
    const host = this.host(index)
    this.#feed(host, { kind: 'leave' })
    host.election = null
    host.tickAt = Infinity
    this.#left.add(host)
  }

  /** Stalls the process for a while. */
  stall(index: number, forMs: number): void {
    const host = this.host(index)
    if (!host.alive || host.stalledUntil > this.now) return
    host.stalledUntil = this.now + forMs
    const { instance } = host
    this.at(host.stalledUntil, () => {
      if (host.instance !== instance || !host.alive) return
      host.clockMs -= forMs
      for (const run of host.waiting.splice(0)) run()
      this.#feed(host, { kind: 'tick' })
    })
  }

  handoff(index: number | null): void {
    const to = index === null ? null : this.host(index).key
    for (const host of this.living) this.#feed(host, { kind: 'handoff', to })
  }

  /** Cuts all connections between hosts of different groups. */
  partition(groups: readonly (readonly number[])[]): void {
    this.#groups = groups
    for (const left of this.living) {
      for (const right of this.living) if (left !== right) this.#losePath(left, right)
    }
  }

  heal(): void {
    this.#groups = null
    for (const left of this.living) {
      for (const right of this.living) {
        if (left.index < right.index) this.#findPath(left, right, this.random() * pathSearchMs)
      }
    }
  }

  reaches(left: VirtualHost, right: VirtualHost): boolean {
    if (this.#groups === null) return true
    return this.#groups.some((group) => group.includes(left.index) && group.includes(right.index))
  }

  /** Sends a broadcast from the host's machine. */
  broadcast(source: VirtualHost): Frame {
    const frame: Frame = { id: this.frames.length, source, sentAt: this.now, reached: new Map() }
    this.frames.push(frame)
    const { role } = source
    if (!source.alive || source.stalledUntil > this.now) return frame
    if (role.kind === 'active') this.#down(source, role.downlinks, frame, null)
    else if (role.uplink !== null) this.#carry(source, role.uplink.peer, role.uplink.tag, frame)
    return frame
  }

  /** Sends a broadcast from every living host each `everyMs` for `forMs`. */
  broadcastAll(everyMs: number, forMs: number): void {
    for (let ms = 0; ms < forMs; ms += everyMs) {
      this.at(this.now + ms, () => {
        for (const host of this.living) this.broadcast(host)
      })
    }
  }

  at(at: number, run: () => void): void {
    const event = { at, order: this.#order++, run }
    let low = 0
    let high = this.#events.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#events[middle] as { at: number }).at <= at) low = middle + 1
      else high = middle
    }
    this.#events.splice(low, 0, event)
  }

  /** Advances the time by `forMs`. */
  run(forMs: number): void {
    const end = this.now + forMs
    let steps = 0
    for (;;) {
      const next = this.#events[0]
      if (next === undefined || next.at > end) break
      this.#events.shift()
      if (next.at > this.now) {
        this.now = next.at
        steps = 0
      }
      assert.ok(++steps < 10_000, `no end of steps at ${this.now}`)
      next.run()
    }
    this.now = end
  }

  /** Runs until `done`, at most `forMs`; returns the time it took. */
  until(what: string, forMs: number, done: () => boolean): number {
    const from = this.now
    while (!done()) {
      assert.ok(this.now - from < forMs, `${what} did not come in ${forMs} ms: ${this.describe()}`)
      this.run(1)
    }
    return this.now - from
  }

  /** Whether all living hosts agree on one active. */
  get settled(): boolean {
    const [active, ...more] = this.actives
    if (active === undefined || more.length > 0) return false
    return this.living.every((host) => {
      if (host.view.active !== active.key || host.view.term !== active.view.term) return false
      if (host === active) return true
      const { role } = host
      const down = active.role.kind === 'active' ? active.role.downlinks.get(host.key) : undefined
      return role.kind === 'edge' && role.uplink !== null && role.uplink.tag === down
    })
  }

  describe(): string {
    return this.hosts
      .map(
        (host) =>
          `${host.index}${host.alive ? '' : '†'} ${host.role.kind} ${JSON.stringify(host.view)} wakes ${JSON.stringify(host.election?.deadline)}`
      )
      .join('\n')
  }

  #clock(host: VirtualHost): Instant {
    return (this.now + host.clockMs) as Instant
  }

  #allocate(host: VirtualHost, peer: HostKey): Tag {
    const given = setOf(host.assignedTags, peer)
    // Reuses low numbers at once: the hardest case for fencing.
    for (let tag = host.key < peer ? 2 : 1; ; tag += 2) {
      if (given.has(tag)) continue
      given.add(tag)
      return tag as Tag
    }
  }

  #feed(host: VirtualHost, input: ElectionInput<ElectionMessage>): void {
    const { election } = host
    if (election === null) return
    if (host.stalledUntil > this.now) {
      const { instance } = host
      host.waiting.push(() => {
        if (host.instance === instance) this.#feed(host, input)
      })
      return
    }
    for (const effect of election.handle(input, this.#clock(host))) this.#carryOut(host, effect)
    this.#schedule(host, election, input.kind)
  }

  #schedule(host: VirtualHost, election: Election, after: ElectionInput<ElectionMessage>['kind']): void {
    const deadline = election.deadline
    let at = deadline === null ? Infinity : Math.max(this.now, deadline.at - host.clockMs)
    // Rounded down, the event would fire before the deadline, again and again.
    if (deadline !== null && at + host.clockMs < deadline.at) at += roundingMs
    if (deadline !== null && after === 'tick')
      assert.ok(deadline.at > this.#clock(host), `a deadline in the past: ${deadline.reason}`)
    if (at === host.tickAt || at === Infinity) return
    host.tickAt = at
    const { instance } = host
    this.at(at, () => {
      if (host.instance !== instance || host.tickAt !== at) return
      host.tickAt = Infinity
      if (host.alive) this.#feed(host, { kind: 'tick' })
    })
  }

  #carryOut(host: VirtualHost, effect: ElectionEffect<ElectionMessage>): void {
    switch (effect.kind) {
      case 'send':
        this.#send(host, effect.to, effect.message)
        return
      case 'accept':
        setOf(host.acceptedTags, effect.from).add(effect.tag)
        return
      case 'retire':
        setOf(host.acceptedTags, effect.from).delete(effect.tag)
        return
      case 'role':
        host.role = effect.role
        return
      case 'fdb':
        host.fdb.set(effect.peer, effect.macs)
        return
      case 'superseded':
        host.superseded.push(effect)
        return
      case 'candidates':
        return
      case 'view':
        if (effect.view.active === host.key && host.view.active !== host.key) {
          host.terms.push({ counter: effect.view.term, at: this.now })
        }
        assert.ok(effect.view.term >= host.view.term, `the term of ${host.index} went back`)
        host.view = effect.view
    }
  }

  #send(host: VirtualHost, to: HostKey, message: ElectionMessage): void {
    const bytes = encodeMessage(message)
    const peer = this.#byKey(to)
    const way = `${message.kind} ${host.index} ${peer.index}`
    this.sent.set(way, (this.sent.get(way) ?? 0) + 1)
    this.#travel(host, peer, () => {
      const decoded = decodeMessage(bytes)
      assert.ok(decoded !== null)
      assert.deepEqual(decoded, message)
      this.#feed(peer, { kind: 'message', from: host.key, message: decoded })
    })
  }

  /** Delivers a datagram; a dead receiver's kernel refuses it. */
  #travel(from: VirtualHost, to: VirtualHost, arrive: () => void): void {
    const { delayMs = 0.3, jitterMs = 0, loss = 0 } = this.#options
    const lives = [from.instance, to.instance]
    if (!from.paths.has(to.key) || !this.reaches(from, to)) return
    const delay = (): number => delayMs + this.random() * jitterMs
    // All messages from one host to another in the same instant share a datagram.
    const way = `${from.index} ${to.index}`
    let datagram = this.#datagrams.get(way)
    if (datagram?.sentAt !== this.now) {
      datagram = { sentAt: this.now, arrivesAt: this.random() < loss ? Infinity : this.now + delay() }
      this.#datagrams.set(way, datagram)
    }
    if (datagram.arrivesAt === Infinity) return
    this.at(datagram.arrivesAt, () => {
      if (!this.reaches(from, to)) return
      if (to.alive) {
        // A session from before a restart cannot be opened.
        if (to.instance === lives[1] && from.instance === lives[0]) arrive()
        return
      }
      if (this.#left.has(to)) return
      this.at(this.now + delay(), () => {
        if (from.alive && from.instance === lives[0] && this.reaches(from, to))
          this.#feed(from, { kind: 'refused', from: to.key })
      })
    })
  }

  #join(left: VirtualHost, right: VirtualHost): void {
    left.paths.delete(right.key)
    right.paths.delete(left.key)
    this.#findPath(left, right, sessionMs * (0.5 + this.random()))
  }

  #findPath(left: VirtualHost, right: VirtualHost, inMs: number): void {
    const lives = [left.instance, right.instance]
    this.at(this.now + inMs, () => {
      const same = left.instance === lives[0] && right.instance === lives[1]
      if (!same || !left.alive || !right.alive || !this.reaches(left, right)) return
      for (const [host, peer] of [
        [left, right],
        [right, left]
      ] as const) {
        if (host.paths.has(peer.key)) continue
        host.paths.add(peer.key)
        const rttMs = 2 * (this.#options.delayMs ?? 0.3)
        this.#feed(host, { kind: 'trunk', peer: peer.key, up: true, rttMs, fresh: true })
      }
    })
  }

  #losePath(host: VirtualHost, peer: VirtualHost): void {
    const { instance } = host
    this.at(this.now + pathLostMs + this.random() * 400, () => {
      if (
        host.instance !== instance ||
        !host.alive ||
        this.reaches(host, peer) ||
        !host.paths.delete(peer.key)
      )
        return
      this.#feed(host, { kind: 'trunk', peer: peer.key, up: false, rttMs: null, fresh: false })
    })
  }

  #carry(from: VirtualHost, to: HostKey, tag: number, frame: Frame): void {
    const peer = this.#byKey(to)
    const own = from.assignedTags.get(to)?.has(tag) === true
    this.#travel(from, peer, () => {
      if (peer.acceptedTags.get(from.key)?.has(tag) !== true) return
      const count = (frame.reached.get(peer) ?? 0) + 1
      assert.equal(count, 1, `a frame of ${frame.source.index} came twice to ${peer.index}`)
      assert.notEqual(peer, frame.source)
      frame.reached.set(peer, count)
      const { role } = peer
      if (!own && role.kind !== 'edge') this.#down(peer, role.downlinks, frame, from.key)
    })
  }

  #down(
    host: VirtualHost,
    downlinks: ReadonlyMap<HostKey, number>,
    frame: Frame,
    origin: HostKey | null
  ): void {
    for (const [peer, tag] of downlinks) if (peer !== origin) this.#carry(host, peer, tag, frame)
  }

  #byKey(key: HostKey): VirtualHost {
    return this.hosts.find((host) => host.key === key) as VirtualHost
  }
}

export function macOf(index: number): Mac {
  return `02:00:00:00:00:${index.toString(16).padStart(2, '0')}` as Mac
}

/**
 * Returns the longest time in ms during which a broadcast of one of `hosts` did not reach all the others.
 * Ignores frames of the last 500 ms, which may still be under way.
 */
export function longestGap(network: Network, hosts: readonly VirtualHost[], from: number): number {
  let longest = 0
  for (const source of hosts) {
    let goodAt = from
    for (const frame of network.frames) {
      if (frame.source !== source || frame.sentAt < from || frame.sentAt > network.now - 500) continue
      if (!hosts.every((host) => host === source || frame.reached.has(host))) continue
      longest = Math.max(longest, frame.sentAt - goodAt)
      goodAt = frame.sentAt
    }
  }
  return longest
}

function setOf<K>(map: Map<K, Set<number>>, key: K): Set<number> {
  let set = map.get(key)
  if (set === undefined) {
    set = new Set()
    map.set(key, set)
  }
  return set
}
