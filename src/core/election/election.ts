/**
 * Elects the host that switches one vLAN: one active and one standby, in terms that only increase. A pure
 * state machine: inputs and time go in, effects come out, and equal inputs give equal effects.
 *
 * candidates.ts chooses the hosts that may take over, follower.ts follows an active and detects its loss, candidacy.ts
 * decides when to take over, active.ts switches, sends beats and hands over. trial.ts finds a successor for an unwell
 * active. They share context.ts. rest.ts stops their clock.
 */
import type { HostKey, Instant } from '../base/ids.ts'
import { unreachable } from '../base/ids.ts'
import { Candidacy } from './candidacy.ts'
import { Candidates } from './candidates.ts'
import { FollowerRole } from './follower.ts'
import { ElectionContext } from './context.ts'
import {
  maxClosedPerMessage,
  type ElectionMessage,
  type PortAnnouncement,
  type ActiveState,
  type ClosePorts
} from './message.ts'
import { Peer } from './peer.ts'
import { type MacOwners, type Port, PortTable } from './ports.ts'
import type { ActiveTerm } from './active-term.ts'
import { Rest } from './rest.ts'
import { SlowClock } from './slow-clock.ts'
import { ActiveRole } from './active.ts'
import { maxRttMs } from './settings.ts'
import type {
  AwakePeers,
  Deadline,
  ElectionEffect,
  ElectionInput,
  ForwardingRole,
  SwitchView,
  Tag,
  Tags
} from './types.ts'

export interface ElectionOptions {
  readonly self: HostKey
  readonly tags: Tags
  /** Returns numbers in [0, 1). */
  readonly random: () => number
  readonly now: Instant
}

/** A port announcement of a peer; parts that have not arrived are null. */
interface Announcement {
  readonly version: number
  readonly parts: (readonly Port[] | null)[]
}

/** The state from which the role is derived. */
interface RoleInputs {
  activeTerm: ActiveTerm | null
  state: ActiveState | null
  revision: number
  peer: HostKey | null
  tag: Tag | null
}

const nothing: readonly ElectionEffect<ElectionMessage>[] = []

export class Election {
  readonly #context: ElectionContext
  readonly #follower: FollowerRole
  readonly #active: ActiveRole
  readonly #candidacy: Candidacy
  readonly #candidates: Candidates
  readonly #rest: Rest
  readonly #announcements = new Map<HostKey, Announcement>()
  readonly #ports: PortTable
  readonly #clock = new SlowClock()
  #configured = false
  #role: ForwardingRole = { kind: 'edge', uplink: null }
  /** Inputs of the current role. */
  readonly #roleInputs: RoleInputs = { activeTerm: null, state: null, revision: 0, peer: null, tag: null }
  #view: SwitchView = { active: null, standby: null, term: 0, role: 'edge' }

  constructor(options: ElectionOptions) {
    this.#context = new ElectionContext(options.self, options.tags, options.random, options.now)
    this.#follower = new FollowerRole(this.#context)
    this.#active = new ActiveRole(this.#context, this.#follower)
    this.#candidacy = new Candidacy(this.#context, this.#follower)
    this.#candidates = new Candidates(this.#context, this.#follower)
    this.#rest = new Rest(this.#context, this.#follower)
    this.#ports = new PortTable(options.self)
  }

  /** When the next `tick` is due; null: none until another input. */
  get deadline(): Deadline | null {
    const { isResting, lagMs } = this.#rest
    const deadline = isResting ? null : this.#context.deadline
    if (deadline === null) return null
    // Whole milliseconds: the sum must not be rounded to before the deadline.
    const at = this.#clock.toReal(
      lagMs === 0 ? deadline.at : ((Math.floor(deadline.at + lagMs) + 1) as Instant)
    )
    return at === deadline.at ? deadline : { ...deadline, at }
  }

  /** Whether this host is idle, and the election sends nothing until its next input. */
  get isResting(): boolean {
    return this.#rest.isResting
  }

  /** Stays the same object until it changes. */
  get awakePeers(): AwakePeers {
    return this.#rest.awakePeers
  }

  get view(): SwitchView {
    return this.#view
  }

  /** Processes an input and returns the effects in order. The time must not decrease. */
  handle(input: ElectionInput<ElectionMessage>, time: Instant): readonly ElectionEffect<ElectionMessage>[] {
    if (input.kind === 'configure') this.#clock.setSlowdown(input.slowdown ?? 1, time)
    const now = this.#clock.toSlow(time)
    const context = this.#context
    this.#rest.advance(now)
    if (input.kind === 'alive') return this.#recordContact(input.from)
    const effects: ElectionEffect<ElectionMessage>[] = []
    context.effects = effects
    this.#apply(input)
    this.#rest.noteInput(input, now)
    context.clearDeadline()
    if (!this.#configured) return effects
    this.#checkTimeouts(input.kind === 'tick')
    this.#sendClosePorts(effects)
    this.#emitChanges()
    const isSettled = this.#active.isSettled && !this.#ports.isContested && !this.#candidates.isSearching
    this.#rest.finish(input, now, isSettled)
    return effects
  }

  #checkTimeouts(ticked: boolean): void {
    this.#follower.checkTimeouts()
    this.#candidates.update()
    if (this.#candidacy.shouldClaim(this.#candidates.claimsFrom)) this.#active.takeOver()
    const { activeTerm } = this.#context
    this.#active.checkTimeouts(ticked)
    // A host whose term has just ended needs a deadline: if its rival is dead, no message will wake it.
    if (activeTerm !== null && this.#context.activeTerm === null) this.#checkTimeouts(ticked)
  }

  /** Records a sign of life. Such inputs are frequent, so they only update the peer, which the next tick evaluates. */
  #recordContact(from: HostKey): readonly ElectionEffect<ElectionMessage>[] {
    this.#context.peers.get(from)?.recordContact(this.#context.now)
    return nothing
  }

  #apply(input: ElectionInput<ElectionMessage>): void {
    const context = this.#context
    switch (input.kind) {
      case 'tick':
      case 'busy':
      case 'alive':
        return
      case 'configure':
        context.mayRest = input.mayRest === true
        context.lastChoices = new Set(input.lastChoices)
        this.#candidates.connected = input.connected ?? []
        this.#setHosts([...input.eligible, ...input.members])
        this.#setEligible(input.eligible)
        this.#setOwners(input.owners ?? null)
        return
      case 'ports':
        this.#setPorts(input.ports)
        return
      case 'message':
        this.#receive(input.from, input.message, input.rttMs ?? null)
        return
      case 'refused':
        context.peers.get(input.from)?.recordRefusal(context.now)
        return
      case 'trunk':
        this.#updateTrunk(input)
        return
      case 'handoff':
        this.#active.handoff(input.to)
        return
      case 'leave':
        this.#active.stop()
        this.#configured = false
        return
      default:
        unreachable(input)
    }
  }

  #setEligible(eligible: readonly HostKey[]): void {
    const context = this.#context
    const former = context.eligible
    context.eligible = eligible
    this.#candidates.invalidate()
    // The beats of a host that is no longer eligible are ignored, so its followers would never learn of a successor.
    for (const key of former) if (!context.isEligible(key)) this.#follower.peerRestarted(key)
  }

  #setHosts(all: readonly HostKey[]): void {
    const context = this.#context
    const hosts = new Set(all)
    hosts.delete(context.self)
    for (const key of Array.from(context.peers.keys())) {
      if (hosts.has(key)) continue
      this.#follower.peerRemoved(key)
      this.#active.peerRemoved(key)
      this.#candidacy.peerRemoved(key)
      this.#announcements.delete(key)
      this.#setHostPorts(key, [])
      context.peers.delete(key)
    }
    for (const key of hosts) if (!context.peers.has(key)) context.peers.set(key, new Peer(key))
    if (!this.#configured) this.#candidacy.reset()
    this.#configured = true
  }

  #setPorts(ports: readonly Port[]): void {
    const context = this.#context
    context.ports = ports
    context.portsVersion++
    this.#setHostPorts(context.self, ports)
    const { followed, activeTerm } = context
    const receivers = [followed?.peer ?? null, this.#follower.standby, activeTerm?.standby ?? null]
    for (const host of new Set(receivers))
      if (host !== null && host !== context.self) context.announcePorts(host)
  }

  #updateTrunk(input: Extract<ElectionInput<ElectionMessage>, { kind: 'trunk' }>): void {
    const context = this.#context
    const peer = context.peers.get(input.peer)
    if (peer === undefined) return
    peer.up = input.up
    this.#candidates.invalidate()
    if (input.rttMs !== null) peer.rttMs = peer.currentRttMs = this.#toSlowRtt(input.rttMs)
    if (!input.up) {
      // A session that ended regularly counts like a refusal by the kernel.
      peer.recordRefusal(context.now)
      return
    }
    if (context.activeTerm !== null) this.#active.beats.sendNow(peer)
    else if (!context.isBypass(peer.key)) context.probe(peer, 0)
  }

  #toSlowRtt(rttMs: number): number {
    return Math.min(rttMs, maxRttMs) / this.#clock.slowdown
  }

  #receive(from: HostKey, message: ElectionMessage, rttMs: number | null): void {
    const context = this.#context
    const peer = context.peers.get(from)
    if (peer === undefined) return
    if (rttMs !== null) peer.currentRttMs = this.#toSlowRtt(rttMs)
    const result = peer.receive(message, context.now)
    if (result === 'stale') return
    if (result === 'restarted') {
      this.#follower.peerRestarted(from)
      this.#active.peerRestarted(from)
      this.#announcements.delete(from)
      this.#setHostPorts(from, [])
    }
    context.observeCounter(message.highestCounter)
    context.observeCounter(message.followedTerm?.counter ?? 0)
    this.#active.updateFollower(from, message.followedTerm)
    switch (message.kind) {
      case 'probe':
        this.#follower.checkFollowedTerm(from, message.followedTerm)
        if (context.activeTerm === null) this.#follower.sendStatus(from)
        else this.#active.beats.receiveProbe(peer)
        return
      case 'status':
        this.#follower.checkFollowedTerm(from, message.followedTerm)
        this.#candidacy.recordVote(from, message.followedTerm !== null && !message.lostActive)
        if (message.followedTerm !== null && !message.lostActive)
          this.#candidates.noteActive(message.followedTerm.host)
        this.#active.receiveStatus(message, peer)
        return
      case 'beat':
        if (!context.isEligible(from)) return
        context.observeCounter(message.counter)
        this.#candidacy.recordVote(from, message.state === 'active')
        this.#active.receiveBeat(message.state, { counter: message.counter, host: from }, message.followers)
        this.#follower.receiveBeat(message, peer)
        return
      case 'ports':
        this.#receivePorts(from, message)
        return
      case 'handoff':
        this.#active.offerSuccession(from, message.counter)
        return
      case 'trial':
        this.#active.startTrial(from)
        return
      case 'close-ports':
        this.#receiveClosePorts(from, message)
        return
      case 'rest':
        return
      default:
        unreachable(message)
    }
  }

  /** Assembles a port announcement and applies it when all parts are there. */
  #receivePorts(from: HostKey, ports: PortAnnouncement): void {
    const context = this.#context
    let announcement = this.#announcements.get(from)
    if (
      announcement === undefined ||
      announcement.version !== ports.version ||
      announcement.parts.length !== ports.parts
    ) {
      announcement = { version: ports.version, parts: Array.from({ length: ports.parts }, () => null) }
      this.#announcements.set(from, announcement)
    }
    announcement.parts[ports.part] = ports.ports
    const allPorts: Port[] = []
    for (const part of announcement.parts) {
      if (part === null) return
      allPorts.push(...part)
    }
    const peer = context.activeTerm?.peers.get(from)
    if (peer !== undefined) peer.portsVersion = ports.version
    this.#setHostPorts(from, allPorts)
  }

  /** Re-evaluates all ports: earlier announcements may have become valid or invalid. */
  #setOwners(owners: MacOwners): void {
    this.#ports.setOwners(owners)
    for (const peer of this.#announcements.keys()) this.#emitPorts(peer)
    this.#emitPorts(this.#context.self)
  }

  /** Replaces a host's ports; emits the FDB of each affected host and the superseded local ports. */
  #setHostPorts(host: HostKey, ports: readonly Port[]): void {
    for (const affected of this.#ports.set(host, ports)) this.#emitPorts(affected)
  }

  #emitPorts(host: HostKey): void {
    const { effects, self } = this.#context
    if (host !== self) effects.push({ kind: 'fdb', peer: host, macs: this.#ports.macsOf(host) })
    else for (const port of this.#ports.supersededOf(self)) effects.push({ kind: 'superseded', ...port })
  }

  /** Accepts the message only from the active, which could block the frames of those ports anyway. */
  #receiveClosePorts(from: HostKey, message: ClosePorts): void {
    const { followed, effects } = this.#context
    if (followed?.peer !== from) return
    for (const port of message.ports)
      if (this.#ports.isHigherClaim(port)) effects.push({ kind: 'superseded', ...port })
  }

  /**
   * Asks hosts to close ports that are superseded by a higher claim: with each beat, and whenever the FDB
   * changes.
   */
  #sendClosePorts(effects: readonly ElectionEffect<ElectionMessage>[]): void {
    const context = this.#context
    if (context.activeTerm?.state !== 'active' || !this.#ports.isContested) return
    const receivers = new Set<HostKey>()
    for (const effect of effects) {
      if (effect.kind === 'fdb') receivers.add(effect.peer)
      else if (effect.kind === 'send' && effect.message.kind === 'beat') receivers.add(effect.to)
    }
    for (const host of receivers) {
      const ports = this.#ports.supersededOf(host)
      if (ports.length > 0)
        context.send(host, { kind: 'close-ports', ports: ports.slice(0, maxClosedPerMessage) })
    }
  }

  /** Emits the role and the view if they changed. */
  #emitChanges(): void {
    if (this.#roleInputsChanged()) {
      const role = this.#newRole()
      if (!sameRole(role, this.#role)) {
        this.#role = role
        this.#context.effects.push({ kind: 'role', role })
      }
    }
    const view = this.#newView()
    const formerView = this.#view
    const isUnchanged =
      view.active === formerView.active &&
      view.standby === formerView.standby &&
      view.term === formerView.term &&
      view.role === formerView.role
    if (isUnchanged) return
    this.#view = view
    this.#context.effects.push({ kind: 'view', view })
  }

  /** Returns whether the role may have changed, without building it for every message. */
  #roleInputsChanged(): boolean {
    const { activeTerm, followed } = this.#context
    const inputs = this.#roleInputs
    const sameActiveTerm =
      inputs.activeTerm === activeTerm &&
      inputs.state === (activeTerm?.state ?? null) &&
      inputs.revision === (activeTerm?.revision ?? 0)
    const sameUplink = inputs.peer === (followed?.peer ?? null) && inputs.tag === (followed?.tag ?? null)
    if (sameActiveTerm && sameUplink) return false
    inputs.activeTerm = activeTerm
    inputs.state = activeTerm?.state ?? null
    inputs.revision = activeTerm?.revision ?? 0
    inputs.peer = followed?.peer ?? null
    inputs.tag = followed?.tag ?? null
    return true
  }

  #newRole(): ForwardingRole {
    const { activeTerm, followed } = this.#context
    const uplink = followed === null ? null : { peer: followed.peer, tag: followed.tag }
    if (activeTerm?.state === 'active') return { kind: 'active', downlinks: activeTerm.downlinks() }
    if (activeTerm === null || uplink === null) return { kind: 'edge', uplink }
    return { kind: 'handover', downlinks: activeTerm.downlinks(), uplink }
  }

  #newView(): SwitchView {
    const { activeTerm, followed, self, minTerm } = this.#context
    if (activeTerm?.state === 'active') {
      return { active: self, standby: activeTerm.standby, term: activeTerm.term.counter, role: 'active' }
    }
    const { standby } = this.#follower
    return {
      active: followed === null || followed.lostAt !== null ? null : followed.peer,
      standby,
      term: followed?.term.counter ?? minTerm.counter,
      role: standby === self ? 'standby' : 'edge'
    }
  }
}

function sameRole(left: ForwardingRole, right: ForwardingRole): boolean {
  if (left.kind === 'edge' || right.kind === 'edge') {
    return left.kind === 'edge' && right.kind === 'edge' && sameUplink(left.uplink, right.uplink)
  }
  if (left.kind !== right.kind || left.downlinks.size !== right.downlinks.size) return false
  for (const [peer, tag] of left.downlinks) if (right.downlinks.get(peer) !== tag) return false
  if (left.kind === 'active' || right.kind === 'active') return true
  return sameUplink(left.uplink, right.uplink)
}

function sameUplink(
  left: { readonly peer: HostKey; readonly tag: number } | null,
  right: { readonly peer: HostKey; readonly tag: number } | null
): boolean {
  return left?.peer === right?.peer && left?.tag === right?.tag
}
