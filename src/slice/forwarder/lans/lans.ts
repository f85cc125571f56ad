/**
 * The vLANs of a worker. Each vLAN has an election for its vSwitch, or is a wire. Their decisions are applied to the fabric.
 */
import type { ElectionMessage } from '#core/election/message.ts'
import type { MacOwners, SupersededPort } from '#core/election/ports.ts'
import type { AwakePeers, Deadline, ElectionEffect, ElectionInput, Tags } from '#core/election/types.ts'
import { BusyReports } from '#core/election/busy-reports.ts'
import { TrunkRest } from '#core/election/trunk-rest.ts'
import type { HostKey, Instant, LanKey, Mac } from '#core/base/ids.ts'
import { unreachable } from '#core/base/ids.ts'
import { type ControlItem, controlType } from '#frame/trunk/control.ts'
import { parseMac } from '#frame/ethernet.ts'
import { DropCounters } from '#frame/drops.ts'
import { Fabric } from '#frame/fabric.ts'
import type { Command, LanDrops, LanReport, MemberPort } from '../base/contract.ts'
import { decodeMemberMessage, type Group } from '#core/members/message.ts'
import { decodeShortcutMessage } from '#core/shortcuts/message.ts'
import type { Shortcuts } from '#core/shortcuts/shortcuts.ts'
import { LanFilter } from './lan-filter.ts'
import { LanMembers } from './lan-members.ts'
import { LanRole } from './lan-role.ts'
import { LanWire, type SetPathDelays } from './lan-wire.ts'
import { SenderTags } from './sender-tags.ts'
import { createShortcuts } from './shortcuts.ts'
import type { Trunk } from '../trunks/trunk.ts'
import { aliveIntervalMs, type Trunks } from '../trunks/trunks.ts'

/** The election of one vLAN. */
export interface Elector {
  handle(input: ElectionInput<ElectionMessage>, now: Instant): readonly ElectionEffect<ElectionMessage>[]
  readonly deadline: Deadline | null
  readonly awakePeers?: AwakePeers
}

/** Creates elections, and encodes their messages. */
export interface ElectionFactory {
  create(options: {
    readonly self: HostKey
    readonly lan: LanKey
    readonly tags: Tags
    readonly random: () => number
    readonly now: Instant
  }): Elector
  encode(message: ElectionMessage): Uint8Array
  /** Returns null for invalid bytes. */
  decode(bytes: Uint8Array): ElectionMessage | null
}

export interface Lan {
  readonly key: LanKey
  readonly fabric: Fabric
  readonly role: LanRole
  readonly drops: DropCounters
  /** Null: it has no access rules. */
  filter: LanFilter | null
  /** Null: it has no partition. */
  senderTags: SenderTags | null
  readonly election: Elector
  /** The same object as `election`; null: the vLAN has a vSwitch. */
  readonly wire: LanWire | null
  readonly shortcuts: Shortcuts
  /** Null: it is not the vLAN of a private network. */
  privateNetwork: LanMembers | null
  /** Candidates and members. */
  hosts: ReadonlySet<HostKey>
  eligible: ReadonlySet<HostKey>
  owners: MacOwners
  report: LanReport
  /** Open ports and the claims under which their machines run. */
  readonly ports: Map<Mac, number>
  usesFec: boolean
  /** The forwarding threads that send its frames, this one first; empty: only this one. */
  threads: readonly number[]
  /** Null: the vLAN never rests. */
  busyReports: BusyReports | null
  /** The earliest deadline of its election, its shortcuts and its groups. */
  dueAt: number
}

/** Notifications of the vLANs to the loop. */
interface LansEvents {
  changed(report: LanReport): void
  superseded(lan: LanKey, port: SupersededPort): void
  needsTrunks(lan: LanKey, peers: readonly HostKey[]): void
  readonly setPathDelays: SetPathDelays
}

export class Lans {
  readonly #self: HostKey
  readonly #elections: ElectionFactory
  readonly #trunks: Trunks
  readonly #random: () => number
  readonly #events: LansEvents
  readonly #byKey = new Map<LanKey, Lan>()
  /** Time of this turn on the stall-compensated clock. */
  now: Instant = 0 as Instant
  #deadlineMs = -Infinity
  readonly #trunkRest = new TrunkRest()
  /** Computed with the deadline. */
  #earliest: Lan | null = null
  /** All vLANs of a VIOLIN have the same one. */
  #slowdown = 1
  readonly #aliveAt = new Map<HostKey, Instant>()
  /** A VIOLIN has at most one vLAN that needs them. */
  #ownGroups: readonly Group[] | null = null

  constructor(
    self: HostKey,
    elections: ElectionFactory,
    trunks: Trunks,
    random: () => number,
    events: LansEvents
  ) {
    this.#self = self
    this.#elections = elections
    this.#trunks = trunks
    this.#random = random
    this.#events = events
  }

  get(key: LanKey): Lan | undefined {
    return this.#byKey.get(key)
  }

  reports(): LanReport[] {
    return Array.from(this.#byKey.values(), (lan) => lan.report)
  }

  shortcutReports(): { readonly lan: LanKey; readonly peer: HostKey }[] {
    return [...this.#byKey].flatMap(([lan, { shortcuts, privateNetwork, report }]) => {
      const peers = new Set([
        ...shortcuts.directPeers,
        ...(privateNetwork?.members.shortcuts.directPeers ?? [])
      ])
      // The frames from and to the host of the vSwitch take the same trunk in any case.
      const bypassing = [...peers].filter((peer) => report.active !== peer && report.active !== this.#self)
      return bypassing.map((peer) => ({ lan, peer }))
    })
  }

  dropReports(): LanDrops[] {
    return Array.from(this.#byKey.values(), ({ key, drops, filter }) => ({
      lan: key,
      drops: drops.report(),
      ...(filter && { access: filter.report() })
    }))
  }

  /** Changes the configuration of a vLAN. Creates the vLAN if it does not exist. It must not gain or lose `wire`. */
  configure(command: Extract<Command, { kind: 'lan' }>): void {
    const {
      lan: key,
      candidates: eligible,
      connected = [],
      members,
      usesFec = false,
      mayRest = false,
      slowdown = 1,
      threads = []
    } = command
    const owners = command.owners === undefined ? null : new Map(command.owners)
    let lan = this.#byKey.get(key)
    const known = lan !== undefined
    lan ??= this.#make(key, command.wire !== undefined)
    if (lan.wire !== null) lan.wire.ends = command.wire ?? []
    const before = lan.hosts
    lan.hosts = new Set([...eligible, ...members])
    lan.eligible = new Set(eligible)
    lan.owners = owners
    if (command.access === undefined) lan.filter = null
    else if (lan.filter === null) lan.filter = new LanFilter(this.#trunks.buffers.memory, command.access)
    else lan.filter.update(command.access)
    // Access rules permit no added MACs, and a tag would let a host forge the sender of a frame.
    const needsTags = command.isPartitioned === true && lan.filter === null
    // The tags have hidden the moves of added MACs.
    if (lan.senderTags !== null && !needsTags) lan.fabric.forgetLearnedMacs()
    lan.senderTags = needsTags ? new SenderTags(this.#trunks.buffers, owners?.keys() ?? []) : null
    const usedFec = lan.usesFec
    lan.usesFec = usesFec
    lan.threads = threads
    this.#slowdown = slowdown
    lan.fabric.setSize(owners?.size ?? 0)
    lan.fabric.isHub = command.isHub === true && lan.wire === null
    lan.busyReports = mayRest ? new BusyReports() : null
    this.#trunkRest.invalidate()
    if (usedFec || usesFec) this.#updateRepairs(new Set([...before, ...lan.hosts]))
    // Of two hosts, one is the vSwitch.
    this.#permitShortcuts(lan, command.hasShortcuts === true && lan.hosts.size > 2 && lan.wire === null)
    this.#setMemberPorts(lan, lan.wire === null ? command.memberPorts : undefined)
    this.#feed(lan, {
      kind: 'configure',
      eligible,
      connected,
      lastChoices: command.lastChoices ?? [],
      members,
      owners,
      mayRest,
      slowdown
    })
    for (const peer of lan.hosts) {
      if (peer === this.#self || (known && before.has(peer))) continue
      const trunk = this.#trunks.toPeer(peer)
      if (trunk.up) this.#feed(lan, this.#trunkInput(trunk, true, true))
    }
  }

  remove(key: LanKey): void {
    const lan = this.#byKey.get(key)
    if (lan === undefined) return
    this.#permitShortcuts(lan, false)
    this.#setMemberPorts(lan, undefined)
    this.#trunkRest.invalidate()
    this.#feed(lan, { kind: 'leave' })
    this.#byKey.delete(key)
    this.#deadlineMs = -Infinity
    for (const peer of lan.hosts) if (peer !== this.#self) this.#trunks.toPeer(peer).tags.forget(key)
    if (lan.usesFec) this.#updateRepairs(lan.hosts)
  }

  /** Removes all vLANs. */
  closeAll(): void {
    for (const key of this.#byKey.keys()) this.remove(key)
  }

  /** Opens a port. Throws RangeError for an unknown vLAN. */
  addPort(key: LanKey, index: number, mac: Mac, claim: number): void {
    const lan = this.#byKey.get(key)
    const parsed = parseMac(mac)
    if (lan === undefined || parsed === null) throw new RangeError(`port ${index}: no vLAN ${key}`)
    lan.fabric.addPort(index, parsed.high, parsed.low)
    lan.ports.set(mac, claim)
    this.#announcePorts(lan)
  }

  removePort(key: LanKey, index: number, mac: Mac): void {
    const lan = this.#byKey.get(key)
    const parsed = parseMac(mac)
    if (lan === undefined || parsed === null) return
    lan.fabric.removePort(index, parsed.high, parsed.low)
    lan.ports.delete(mac)
    this.#announcePorts(lan)
  }

  /** Handles a peer's message; ignores those for unknown vLANs and from hosts that are not members. */
  handleMessage(peer: HostKey, { type, lan: key, body }: ControlItem): void {
    const lan = this.#byKey.get(key as LanKey)
    if (lan === undefined || !lan.hosts.has(peer)) return
    // While a vLAN gains or loses its vSwitch, its hosts send messages of both kinds.
    if ((type === controlType.wire) !== (lan.wire !== null)) return
    if (lan.wire !== null) return this.#applyAll(lan, lan.wire.receive(peer, body, this.now))
    if (type === controlType.shortcut) {
      const message = decodeShortcutMessage(body)
      if (message !== null) lan.shortcuts.receive(peer, message, this.now)
      return this.#updateDeadline(lan)
    }
    if (type === controlType.member) {
      const message = decodeMemberMessage(body)
      if (message !== null) lan.privateNetwork?.members.receive(peer, message, this.now)
      return this.#updateDeadline(lan)
    }
    const message = this.#elections.decode(body)
    const rttMs = this.#trunks.find(peer)?.paths.current?.rttMs ?? null
    if (message !== null) this.#feed(lan, { kind: 'message', from: peer, message, rttMs })
  }

  setOwnGroups(groups: readonly Group[] | null): void {
    this.#ownGroups = groups
    for (const lan of this.#byKey.values()) {
      lan.privateNetwork?.members.ownGroups.set(groups, this.now)
      this.#updateDeadline(lan)
    }
  }

  /** Handles a frame that needs the vSwitch of a vLAN that can rest. The fabric has just given it `count` targets. */
  noteFrame(lan: Lan, isFromPort: boolean, isUnicast: boolean, count: number): void {
    const trunk = lan.fabric.onlyTrunk(count)
    if (trunk >= 0) this.#noteTrunkFrame(this.#trunks.byIndex(trunk))
    const isOwn = isFromPort || (isUnicast && count === 1 && trunk < 0)
    if (lan.busyReports?.isDue(isOwn, this.now) === true) this.#feed(lan, { kind: 'busy' })
  }

  /** Lets the probes of a trunk follow its frames. */
  #noteTrunkFrame(trunk: Trunk): void {
    const silenceMs = this.#trunkRest.noteFrame(trunk.peer, trunk.isAnswering, this.now)
    if (trunk.paths.check(silenceMs, this.now)) this.#trunks.deadlineChanged()
  }

  answersChanged({ peer, isOverdue }: Trunk): void {
    for (const lan of this.#byKey.values()) {
      lan.privateNetwork?.members.shortcuts.trunkChanged(peer, false, this.now)
      if (isOverdue && lan.report.active === peer) this.#feed(lan, { kind: 'busy' })
    }
  }

  peerAlive(peer: HostKey): void {
    const isRecent = this.now - (this.#aliveAt.get(peer) ?? -Infinity) < aliveIntervalMs * this.#slowdown
    if (this.#slowdown > 1 && isRecent) return
    this.#aliveAt.set(peer, this.now)
    for (const lan of this.#byKey.values()) {
      if (lan.wire === null && lan.hosts.has(peer)) this.#feed(lan, { kind: 'alive', from: peer })
    }
  }

  peerRefused(peer: HostKey): void {
    for (const lan of this.#byKey.values()) {
      if (lan.wire === null && lan.hosts.has(peer)) this.#feed(lan, { kind: 'refused', from: peer })
    }
  }

  trunkChanged(trunk: Trunk, up: boolean, fresh: boolean): void {
    for (const lan of this.#byKey.values()) {
      if (!lan.hosts.has(trunk.peer)) continue
      lan.shortcuts.trunkChanged(trunk.peer, this.now)
      lan.privateNetwork?.members.trunkChanged(trunk.peer, fresh, this.now)
      this.#feed(lan, this.#trunkInput(trunk, up, fresh))
    }
  }

  /** Hosts moved to another site, or out of reach of their neighbours. */
  neighboursChanged(): void {
    for (const lan of this.#byKey.values()) lan.role.updateSites()
  }

  delayChanged(trunk: Trunk): void {
    for (const { fabric, wire } of this.#byKey.values())
      if (fabric.farEnd?.trunk === trunk.index) wire?.updateDelays()
  }

  /** Acts as if frames went to the MACs that these hosts may own. */
  tryShortcuts(peers: readonly HostKey[]): void {
    for (const { owners, fabric, privateNetwork } of this.#byKey.values()) {
      for (const peer of peers) privateNetwork?.members.shortcuts.noteFrame(peer, this.now)
      for (const [mac, { hosts }] of owners ?? [])
        if (hosts.some((host) => peers.includes(host))) fabric.shortcuts.onDetour?.(mac)
    }
  }

  handoff(key: LanKey, to: HostKey | null): void {
    const lan = this.#byKey.get(key)
    if (lan !== undefined) this.#feed(lan, { kind: 'handoff', to })
  }

  /** Earliest deadline of all elections and shortcuts, on the stall-compensated clock. */
  get deadlineMs(): number {
    if (this.#deadlineMs === -Infinity) {
      let deadline = Infinity
      for (const lan of this.#byKey.values()) {
        if (lan.dueAt < deadline) {
          deadline = lan.dueAt
          this.#earliest = lan
        }
      }
      this.#deadlineMs = deadline
    }
    return this.#deadlineMs
  }

  /** Ticks the elections and shortcuts whose deadline has passed. */
  tick(): void {
    if (this.now >= this.deadlineMs) this.#tickLans()
    if (this.now < this.#trunkRest.deadline) return
    this.#trunkRest.update(
      Array.from(this.#byKey.values(), ({ election }) => election),
      this.now
    )
    this.#trunks.setResting(this.#trunkRest)
  }

  #tickLans(): void {
    for (const lan of this.#byKey.values()) {
      if (lan.dueAt > this.now) continue
      const deadline = lan.election.deadline
      if (deadline !== null && deadline.at <= this.now) this.#feed(lan, { kind: 'tick' })
      if (lan.shortcuts.deadline <= this.now) lan.shortcuts.tick(this.now)
      lan.privateNetwork?.members.ownGroups.tick(this.now)
      this.#updateDeadline(lan)
    }
  }

  /** Call it after each input of a vLAN. Most inputs spare the search of all vLANs. */
  #updateDeadline(lan: Lan): void {
    const groupsDueAt = lan.privateNetwork?.members.ownGroups.deadline ?? Infinity
    lan.dueAt = Math.min(lan.election.deadline?.at ?? Infinity, lan.shortcuts.deadline, groupsDueAt)
    if (lan === this.#earliest) this.#deadlineMs = -Infinity
    else if (lan.dueAt < this.#deadlineMs) {
      this.#deadlineMs = lan.dueAt
      this.#earliest = lan
    }
  }

  #permitShortcuts(lan: Lan, isPermitted: boolean): void {
    const { fabric, shortcuts, hosts } = lan
    shortcuts.setMembers(isPermitted ? hosts : new Set())
    const onDetour = (mac: string): void => {
      if (lan.privateNetwork?.needsGrant(mac as Mac) === false) return
      shortcuts.noteDetour(mac as Mac, this.now)
      this.#updateDeadline(lan)
    }
    fabric.shortcuts.onDetour = isPermitted ? onDetour : null
  }

  #setMemberPorts(lan: Lan, ports: readonly MemberPort[] | undefined): void {
    if (ports === undefined) {
      lan.privateNetwork?.configure(new Set(), [])
      lan.privateNetwork = lan.fabric.members = null
      return
    }
    if (lan.privateNetwork !== null) return lan.privateNetwork.configure(lan.hosts, ports)
    lan.privateNetwork = new LanMembers({
      self: this.#self,
      lan: lan.key,
      trunks: this.#trunks,
      noteFrame: (trunk) => this.#noteTrunkFrame(trunk),
      suspectActive: () => this.#feed(lan, { kind: 'busy' })
    })
    const { members, table } = lan.privateNetwork
    lan.fabric.members = table
    lan.privateNetwork.configure(lan.hosts, ports)
    members.ownGroups.set(this.#ownGroups, this.now)
    members.setView(lan.report, this.now)
  }

  /** A trunk makes up for lost datagrams if one of its vLANs requires it. */
  #updateRepairs(hosts: ReadonlySet<HostKey>): void {
    for (const peer of hosts)
      if (peer !== this.#self)
        this.#trunks.toPeer(peer).repairs.isWanted = [...this.#byKey.values()].some(
          (lan) => lan.usesFec && lan.hosts.has(peer)
        )
  }

  #make(key: LanKey, isWire: boolean): Lan {
    const tags: Tags = {
      allocate: (peer) => this.#trunks.toPeer(peer).tags.allocate(),
      release: (peer, tag) => this.#trunks.toPeer(peer).tags.release(tag)
    }
    const drops = new DropCounters(this.#trunks.buffers.drops)
    const fabric = new Fabric(drops)
    const common = { self: this.#self, lan: key, random: this.#random }
    const { setPathDelays } = this.#events
    const wire = isWire
      ? new LanWire({ ...common, fabric, trunks: this.#trunks, setPathDelays }, this.now)
      : null
    const lan: Lan = {
      key,
      fabric,
      role: new LanRole(fabric, this.#trunks),
      shortcuts: createShortcuts(this.#self, key, fabric.shortcuts, this.#trunks),
      privateNetwork: null,
      drops,
      filter: null,
      senderTags: null,
      election: wire ?? this.#elections.create({ ...common, tags, now: this.now }),
      wire,
      hosts: new Set(),
      eligible: new Set(),
      owners: null,
      usesFec: false,
      threads: [],
      report: { lan: key, active: null, standby: null, term: 0, role: 'edge' },
      ports: new Map(),
      busyReports: null,
      dueAt: Infinity
    }
    this.#byKey.set(key, lan)
    return lan
  }

  #trunkInput(trunk: Trunk, up: boolean, fresh: boolean): ElectionInput<ElectionMessage> {
    return { kind: 'trunk', peer: trunk.peer, up, rttMs: trunk.paths.current?.rttMs ?? null, fresh }
  }

  #announcePorts(lan: Lan): void {
    lan.shortcuts.setPorts([...lan.ports.keys()], this.now)
    this.#feed(lan, { kind: 'ports', ports: Array.from(lan.ports, ([mac, claim]) => ({ mac, claim })) })
  }

  #feed(lan: Lan, input: ElectionInput<ElectionMessage>): void {
    const { awakePeers } = lan.election
    this.#applyAll(lan, lan.election.handle(input, this.now))
    if (lan.election.awakePeers !== awakePeers) this.#trunkRest.invalidate()
  }

  #applyAll(lan: Lan, effects: readonly ElectionEffect<ElectionMessage>[]): void {
    for (const effect of effects) this.#apply(lan, effect)
    this.#updateDeadline(lan)
  }

  #apply(lan: Lan, effect: ElectionEffect<ElectionMessage>): void {
    switch (effect.kind) {
      case 'send':
        this.#trunks
          .toPeer(effect.to)
          .control.queue(controlType.election, lan.key, this.#elections.encode(effect.message))
        return
      case 'accept':
        this.#trunks.toPeer(effect.from).tags.accept(effect.tag, lan.key)
        return
      case 'retire':
        this.#trunks.toPeer(effect.from).tags.retire(effect.tag, lan.key)
        return
      case 'role':
        lan.role.set(effect.role, this.now)
        return
      case 'fdb':
        lan.role.setRemoteMacs(effect.peer, effect.macs, this.now)
        lan.shortcuts.setOwned(effect.peer, effect.macs, this.now)
        return
      case 'superseded':
        this.#events.superseded(lan.key, effect)
        return
      case 'candidates':
        lan.role.setCandidates(effect.candidates)
        this.#events.needsTrunks(lan.key, effect.peers)
        return
      case 'view':
        lan.report = { lan: lan.key, ...effect.view, ...(lan.wire !== null && { isWire: true }) }
        lan.shortcuts.setActive(effect.view.active, this.now)
        lan.privateNetwork?.members.setView(effect.view, this.now)
        this.#events.changed(lan.report)
        return
      default:
        unreachable(effect)
    }
  }
}
