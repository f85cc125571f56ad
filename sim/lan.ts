/**
 * One vLAN on one host: passes inputs to its election, carries out the effects, and forwards frames. The election, its
 * messages and the fabric are production code.
 */
import { Election } from '#core/election/election.ts'
import { type ElectionMessage, decodeMessage, encodeMessage } from '#core/election/message.ts'
import type { MacOwner, MacOwners, Port, SupersededPort } from '#core/election/ports.ts'
import { BusyReports } from '#core/election/busy-reports.ts'
import type { ElectionEffect, ElectionInput, ForwardingRole, SwitchView } from '#core/election/types.ts'
import { type HostKey, type Mac, type ViolinId, unreachable } from '#core/base/ids.ts'
import { formatMac, isGroup, macHigh, parseMac } from '#frame/ethernet.ts'
import { DropCounters } from '#frame/drops.ts'
import { Fabric } from '#frame/fabric.ts'
import type { ShortcutMessage } from '#core/shortcuts/message.ts'
import type { MemberMessage } from '#core/members/message.ts'
import { hasMemberShortcuts, memberMac, VirtualMembers } from './members.ts'
import { VirtualCachedFlows } from './cached-flows.ts'
import { VirtualShortcuts } from './shortcuts.ts'
import type { Frame } from './events.ts'
import { machineMac } from './frame-bytes.ts'
import type { Host, Lan, Slice, World, OpenPort } from './contract.ts'
import { Replication } from './replication.ts'
import type { LanPlan } from './scenario.ts'
import type { Grant } from './tags.ts'
import { lanPrefix, messageLabel } from './trace.ts'

/** Learned MACs of a simulated vLAN: enough for all its hosts, in little memory. */
const fabricEntries = 64
/** Exceeds the rounding error of adding and subtracting two clocks. */
const roundingMs = 1e-6
/**
 * One in this many messages is really encoded, which costs a third of an election. A prime avoids aliasing
 * with periodic messages.
 */
const codecEvery = 31
/** The claim of the one machine that each host has on a vLAN. */
const machineClaim = 1

export class VirtualLan implements Lan {
  readonly index: number
  readonly plan: LanPlan
  readonly election: Election
  readonly fabric: Fabric
  readonly ports: Map<Mac, OpenPort> = new Map()
  readonly owners: Map<ViolinId, ReadonlyMap<Mac, MacOwner>> = new Map()
  ownersSetAt = 0
  readonly startedAt: number
  trunkPeers: ReadonlySet<HostKey> = new Set()
  role: ForwardingRole = { kind: 'edge', uplink: null }
  view: SwitchView = { active: null, standby: null, term: 0, role: 'edge' }
  readonly #world: World
  readonly #host: Host
  readonly #slice: Slice
  readonly #incarnation: number
  readonly #fdb = new Map<number, readonly Mac[]>()
  readonly #replication: Replication
  /** Null: the scenario has no flows. */
  readonly #shortcuts: VirtualShortcuts | null
  readonly #private: VirtualMembers | null
  readonly #cachedFlows: VirtualCachedFlows | null
  #isSwitch = false
  #tickAt = Infinity
  #nextPort = 1
  readonly #busyReports = new BusyReports()

  constructor(world: World, host: Host, slice: Slice, index: number) {
    this.#world = world
    this.#host = host
    this.#slice = slice
    this.#incarnation = host.incarnation
    this.index = index
    this.startedAt = world.clock.now
    this.plan = world.scenario.lans[index] as LanPlan
    this.#replication = new Replication(world, host)
    const draws = world.random.election(host.index, host.incarnation, index)
    this.election = new Election({
      self: host.key,
      tags: {
        allocate: (peer) => slice.tagsOf(world.hostByKey(peer)).allocate(host.index, index),
        release: (peer, tag) => slice.tagsOf(world.hostByKey(peer)).release(tag, world.clock.now)
      },
      random: () => draws.next(),
      now: slice.now
    })
    this.fabric = new Fabric(new DropCounters(), Math.max(fabricEntries, 2 * this.plan.hosts.length))
    this.#shortcuts =
      world.scenario.flows === undefined ? null : new VirtualShortcuts(world, host, slice, this)
    this.#cachedFlows = this.#shortcuts && new VirtualCachedFlows(world, host, this)
    this.#private = hasMemberShortcuts(world, host) ? new VirtualMembers(world, host, slice, index) : null
    this.fabric.members = this.#private?.table ?? null
    if (this.#shortcuts !== null) this.fabric.shortcuts.onDetour = (mac) => this.#noteDetour(mac as Mac)
  }

  #noteDetour(mac: Mac): void {
    const owner = this.plan.hosts.find((hostIndex) => memberMac(hostIndex) === mac)
    const key = owner === undefined ? null : this.#world.host(owner).key
    if (key !== null && this.#private?.members.shortcuts.needsGrant(key, this.#slice.now) === false) return
    this.#shortcuts?.run((one, now) => one.noteDetour(mac, now))
  }

  start(): void {
    this.configure()
    if (!this.plan.hosts.includes(this.#host.index)) return
    const mac = machineMac(this.#host.index)
    this.fabric.addPort(0, mac.high, mac.low)
    this.ports.set(formatMac(mac.high, mac.low) as Mac, {
      port: 0,
      claim: machineClaim,
      openedAt: this.#world.clock.now
    })
    this.#reportPorts()
  }

  openPort(mac: Mac, claim: number): void {
    const parsed = parseMac(mac)
    if (parsed === null) return
    const port = this.ports.get(mac)?.port ?? this.#nextPort++
    if (!this.ports.has(mac)) this.fabric.addPort(port, parsed.high, parsed.low)
    this.ports.set(mac, { port, claim, openedAt: this.#world.clock.now })
    this.#reportPorts()
  }

  closePort(mac: Mac): void {
    const open = this.ports.get(mac)
    const parsed = parseMac(mac)
    if (open === undefined || parsed === null) return
    this.fabric.removePort(open.port, parsed.high, parsed.low)
    this.ports.delete(mac)
    this.#cachedFlows?.portClosed()
    this.#reportPorts()
  }

  setOwners(violin: ViolinId, owners: ReadonlyMap<Mac, MacOwner>): void {
    this.owners.set(violin, owners)
    this.ownersSetAt = this.#world.clock.now
    this.configure()
  }

  configure(): void {
    const { plan } = this
    const world = this.#world
    const { daemon } = this.#host
    const keysOf = (places: readonly number[]): HostKey[] =>
      places.flatMap((hostIndex) =>
        daemon.hasRevoked(world.host(hostIndex)) ? [] : world.host(hostIndex).key
      )
    const base = ownersOf(world, plan)
    const owners =
      this.owners.size === 0 ? base : new Map([base, ...this.owners.values()].flatMap((one) => [...one]))
    const eligible = keysOf(plan.candidates)
    const members = keysOf(plan.hosts)
    this.#shortcuts?.run((one) => one.setMembers(new Set([...eligible, ...members])))
    const ports = plan.hosts.map((one) => ({ mac: memberMac(one), host: world.host(one).key }))
    this.#private?.members.configure(new Set([...eligible, ...members]), ports, this.#slice.now)
    this.handle({
      kind: 'configure',
      eligible,
      members,
      owners,
      mayRest: world.scenario.pauses !== undefined
    })
  }

  claimAllPorts(): void {
    const entities = [...this.owners.values()].flatMap((owners) =>
      [...owners].flatMap(([mac, { hosts }]) => (hosts.includes(this.#host.key) ? [] : mac))
    )
    const macs = this.plan.hosts.map((hostIndex) => {
      const { high, low } = machineMac(hostIndex)
      return formatMac(high, low) as Mac
    })
    const foreign = [...macs, ...entities].map((mac) => ({ mac, claim: 0xffff_ffff }))
    this.handle({
      kind: 'ports',
      ports: [...this.#portClaims().filter(({ mac }) => !macs.includes(mac)), ...foreign]
    })
  }

  #reportPorts(): void {
    this.#shortcuts?.run((one, now) => one.setPorts([...this.ports.keys()], now))
    this.handle({ kind: 'ports', ports: this.#portClaims() })
  }

  #portClaims(): Port[] {
    return Array.from(this.ports, ([mac, { claim }]) => ({ mac, claim }))
  }

  // Frames.

  sendFromPort(frame: Frame, port: number = 0): void {
    if (this.#isSwitch) this.fabric.setDistant(this.#replication.check())
    const count = this.fabric.fromPort(frame.bytes, 0, port, this.#slice.now)
    this.#cachedFlows?.handle(frame, port, [...this.fabric.targets.subarray(0, count)])
    this.#switchFrame(count, frame, [this.#host.index])
  }

  forge(frame: Frame): void {
    for (const [peer, tag] of this.#shortcuts?.sendTags ?? [])
      this.#slice.sendFrame(peer, tag, frame, [this.#host.index])
    for (const peer of this.plan.hosts) {
      const tag = this.#private?.table.shortcuts.sendTagOf(peer) ?? null
      if (tag !== null) this.#slice.sendFrame(this.#world.host(peer), tag, frame, [this.#host.index])
    }
  }

  receiveDirectly(from: Host, frame: Frame): void {
    if (this.#world.hasBug('sources-unchecked'))
      return this.#deliverFlow(frame, this.ports.get(frame.flow?.to as Mac)?.port ?? -1, true)
    const count = this.fabric.fromShortcut(frame.bytes, 0, from.index, this.#slice.now)
    this.#switchFrame(count, frame, [from.index, this.#host.index], true)
  }

  receiveShortcutMessage(from: Host, message: ShortcutMessage): void {
    this.#shortcuts?.run((one, now) => one.receive(from.key, message, now))
  }

  receiveMemberMessage(from: Host, message: MemberMessage): void {
    this.#private?.members.receive(from.key, message, this.#slice.now)
  }

  trunkChanged(peer: Host, isFresh: boolean): void {
    this.#shortcuts?.run((one, now) => one.trunkChanged(peer.key, now))
    this.#private?.members.trunkChanged(peer.key, isFresh, this.#slice.now)
  }

  answersChanged(peer: Host, isOverdue: boolean): void {
    this.#private?.members.shortcuts.trunkChanged(peer.key, false, this.#slice.now)
    if (isOverdue && this.view.active === peer.key) this.handle({ kind: 'busy' })
  }

  #deliverFlow(frame: Frame, port: number, isDirect: boolean): void {
    if (frame.flow === undefined || this.ports.get(frame.flow.to)?.port !== port) return
    frame.reached.push(this.#host.index)
    this.#world.emit({ kind: 'flow-delivered', host: this.#host.index, frame, isDirect })
  }

  receiveFrame(from: Host, up: boolean, frame: Frame, path: readonly number[]): void {
    if (this.#isSwitch) this.fabric.setDistant(this.#replication.check())
    const count = this.fabric.fromTrunk(frame.bytes, 0, from.index, this.#slice.now, up)
    this.#switchFrame(count, frame, [...path, this.#host.index])
    const { role } = this
    if (!up && this.#world.hasBug('edge-forwards') && role.kind === 'edge' && role.uplink !== null) {
      const { peer, tag } = role.uplink
      this.#slice.sendFrame(this.#world.hostByKey(peer), tag, frame, [...path, this.#host.index])
    }
  }

  #switchFrame(count: number, frame: Frame, path: readonly number[], isDirect: boolean = false): void {
    const { targets, targetTags, toSites, isBetweenMembers } = this.fabric
    for (let i = 0; i < count; i++) {
      const hostIndex = targets[i] as number
      if (hostIndex < 0)
        this.#slice.sendFrame(this.#world.host(~hostIndex), targetTags[i] as number, frame, path)
      else if (frame.flow !== undefined) this.#deliverFlow(frame, hostIndex, isDirect)
      else if (hostIndex === 0) {
        frame.reached.push(this.#host.index)
        this.#world.emit({ kind: 'frame-delivered', host: this.#host.index, lan: this.index, frame })
      }
    }
    if (toSites) this.#replication.send(frame, path)
    if (this.#world.scenario.pauses === undefined || isBetweenMembers) return
    const trunk = this.fabric.onlyTrunk(count)
    if (trunk >= 0) this.#slice.noteFrame(this.#world.host(trunk))
    const isOwn = path.length === 1 || (count === 1 && trunk < 0 && !isGroup(macHigh(frame.bytes, 0)))
    if (this.#busyReports.isDue(isOwn, this.#slice.now)) this.handle({ kind: 'busy' })
    this.#slice.updateRest()
  }

  // Elections.

  handle(input: ElectionInput<ElectionMessage>): void {
    if (this.#incarnation !== this.#host.incarnation || !this.#host.running) return
    const { awakePeers } = this.election
    for (const effect of this.election.handle(input, this.#slice.now)) this.#apply(effect)
    this.#schedule(input.kind)
    if (this.#world.scenario.pauses === undefined) return
    if (this.election.awakePeers !== awakePeers) this.#slice.trunkRest.invalidate()
    this.#slice.updateRest()
  }

  receiveMessage(from: Host, message: ElectionMessage, grant: Grant | null): void {
    this.#slice.noteContact(from)
    if (message.kind === 'beat' && grant !== null) this.#slice.tagsOf(from).announced.set(message.tag, grant)
    const read = this.#withPlantedBugs(from, message)
    const rttMs = this.#world.trunk(this.#host, from)?.roundTripMs(this.#host) ?? null
    if (read !== null) this.handle({ kind: 'message', from: from.key, message: read, rttMs })
  }

  /** Alters a received message as planted bugs would; null: the message is ignored. */
  #withPlantedBugs(from: Host, message: ElectionMessage): ElectionMessage | null {
    const world = this.#world
    if (!world.hasBugs) return message
    if (world.hasBug('rivals-ignored') && this.role.kind === 'active') {
      if (message.kind === 'beat') return null
      const follows = message.followedTerm?.host === this.#host.key ? message.followedTerm : null
      return message.kind === 'status'
        ? { ...message, followedTerm: follows, rival: null }
        : { ...message, followedTerm: follows }
    }
    if (world.hasBug('echoes-ignored')) {
      return { ...message, echo: this.#slice.tagsOf(from).stamps.get(this.index) ?? 0 }
    }
    const asksNobody = world.hasBug('standby-asks-nobody') && from.key !== this.view.active
    return asksNobody && message.kind === 'status' ? { ...message, lostActive: true } : message
  }

  #schedule(after: ElectionInput<ElectionMessage>['kind']): void {
    const { deadline } = this.election
    if (deadline === null) return
    const { now, clockMs } = this.#slice
    if (after === 'tick' && deadline.at <= now) throw new Error(`a deadline that is over: ${deadline.reason}`)
    let at = Math.max(this.#world.clock.now, deadline.at - clockMs)
    // Rounding down would wake before the deadline, again and again.
    if (at + clockMs < deadline.at) at += roundingMs
    // Deadlines usually move later: an event that fires too early reschedules itself.
    if (this.#tickAt <= at) return
    this.#tickAt = at
    this.#world.clock.at(at, () => this.#wake(at))
  }

  #wake(at: number): void {
    if (this.#tickAt !== at) return
    this.#tickAt = Infinity
    // A stalled worker ticks when it resumes.
    if (this.#host.threads.worker.stalled || this.#incarnation !== this.#host.incarnation) return
    const { deadline } = this.election
    if (deadline !== null && deadline.at > this.#slice.now) this.#schedule('alive')
    else this.handle({ kind: 'tick' })
  }

  #apply(effect: ElectionEffect<ElectionMessage>): void {
    const world = this.#world
    const { index: hostIndex } = this.#host
    const tagsOf = (host: HostKey) => this.#slice.tagsOf(world.hostByKey(host))
    if (effect.kind !== 'send') world.emit({ kind: 'effect', host: hostIndex, lan: this.index, effect })
    switch (effect.kind) {
      case 'send':
        return this.#sendMessage(world.hostByKey(effect.to), effect.message)
      case 'accept':
        return tagsOf(effect.from).accept(effect.tag, this.index)
      case 'retire':
        if (!world.hasBug('tags-never-retired')) tagsOf(effect.from).retire(effect.tag, this.index)
        return
      case 'role':
        this.role = effect.role
        return this.#applyRole(effect.role)
      case 'fdb':
        this.#shortcuts?.run((one, now) => one.setOwned(effect.peer, effect.macs, now))
        return this.#preload(world.hostByKey(effect.peer), effect.macs)
      case 'superseded':
        return this.#closeSuperseded(effect)
      case 'candidates':
        this.#replication.candidates = new Set(effect.candidates)
        return this.#setTrunkPeers(effect.peers)
      case 'view': {
        const before = this.view
        this.view = effect.view
        this.#shortcuts?.run((one, now) => one.setActive(effect.view.active, now))
        return world.emit({ kind: 'view', host: hostIndex, lan: this.index, before, view: effect.view })
      }
      default:
        unreachable(effect)
    }
  }

  #setTrunkPeers(peers: readonly HostKey[]): void {
    const former = this.trunkPeers
    this.trunkPeers = new Set(peers)
    for (const key of [...former, ...peers]) {
      if (former.has(key) && this.trunkPeers.has(key)) continue
      const peer = this.#world.hostByKey(key)
      this.#world.createTrunk(this.#host.index, peer.index)
      this.#world.trunk(this.#host, peer)?.needChanged()
    }
  }

  /** Closes the port of an entity that runs elsewhere under a higher claim. */
  #closeSuperseded({ mac, claim, by }: SupersededPort): void {
    const open = this.ports.get(mac)
    if (open === undefined || open.port === 0 || this.#world.hasBug('superseded-port-stays')) return
    this.closePort(mac)
    this.#host.entityRunner?.portSuperseded(mac, claim, this.#world.hostByKey(by))
  }

  #sendMessage(to: Host, message: ElectionMessage): void {
    const { index } = this
    if (this.#world.hasBug('echoes-ignored')) this.#slice.tagsOf(to).stamps.set(index, message.stamp)
    const bytes = this.#world.clock.eventCount % codecEvery === 0 ? encodeMessage(message) : null
    const traffic = this.#host.sent
    traffic.trunkBytes += codecEvery * (bytes?.length ?? 0)
    traffic.messages++
    const grant = message.kind === 'beat' ? (this.#slice.tagsOf(to).granted.get(message.tag) ?? null) : null
    const what = this.#world.tracesMessages ? `${lanPrefix(index)}${messageLabel(message)}` : message.kind
    this.#world.trunk(this.#host, to)?.send(this.#host, what, () => {
      const decoded = bytes === null ? message : decodeMessage(bytes)
      if (decoded === null) throw new Error(`a ${message.kind} that does not decode`)
      to.slice.lans.get(index)?.receiveMessage(this.#host, decoded, grant)
    })
  }

  #applyRole(role: ForwardingRole): void {
    const { fabric } = this
    const way = (peer: HostKey, tag: number): { trunk: number; tag: number } => ({
      trunk: this.#world.hostByKey(peer).index,
      tag
    })
    if (role.kind === 'edge') {
      fabric.setEdge(role.uplink === null ? null : way(role.uplink.peer, role.uplink.tag))
      this.#isSwitch = false
      return
    }
    const downlinks = Array.from(role.downlinks, ([peer, tag]) => way(peer, tag))
    if (role.kind === 'active') fabric.setActive(downlinks)
    else fabric.setHandover(downlinks, way(role.uplink.peer, role.uplink.tag))
    fabric.setDistant(this.#replication.setRole(role))
    const began = !this.#isSwitch
    this.#isSwitch = true
    if (began) for (const [peer, macs] of this.#fdb) this.#preloadFabric(peer, macs)
  }

  #preload(peer: Host, macs: readonly Mac[]): void {
    this.#fdb.set(peer.index, macs)
    if (this.#isSwitch) this.#preloadFabric(peer.index, macs)
  }

  #preloadFabric(peer: number, macs: readonly Mac[]): void {
    const parsed = macs.map((mac) => parseMac(mac)).filter((mac) => mac !== null)
    this.fabric.setRemoteMacs(peer, parsed, this.#slice.now)
  }
}

/** Maps each MAC to the only host that may own it; all hosts of a plan share the map. */
function ownersOf(world: World, plan: LanPlan): NonNullable<MacOwners> {
  const known = owners.get(plan)
  if (known !== undefined) return known
  const made = new Map(
    plan.hosts.map((hostIndex) => {
      const { high, low } = machineMac(hostIndex)
      return [
        formatMac(high, low) as Mac,
        { hosts: [world.host(hostIndex).key], maxClaim: machineClaim }
      ] as const
    })
  )
  owners.set(plan, made)
  return made
}

const owners = new WeakMap<LanPlan, NonNullable<MacOwners>>()
