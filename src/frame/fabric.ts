/**
 * Decides to which ports and trunks a frame of one vLAN is sent. Ports and trunks are numbered from 0. In the MAC
 * table, location p is port p, and location ~t is trunk t. Every frame type is forwarded, reserved multicast included.
 *
 * Invariant: a frame from a vSwitch or a shortcut goes to local ports only; a frame from an edge is switched once, by
 * this host. So each frame passes at most one vSwitch. Therefore no loop is possible, for any graph of trunks and any number of hosts that
 * act as the vSwitch.
 *
 * A wire has no vSwitch, and reads no address: each frame goes to the other end.
 */
import { type DropCounters, type DropIndex, dropReason } from './drops.ts'
import { isGroup, macHigh, macKey, macLow } from './ethernet.ts'
import { MacTable, unknownLocation } from './mac-table.ts'
import { groupOf, type MemberTable, noGroup } from './member-table.ts'
import { ShortcutTable } from './shortcut-table.ts'

/** A trunk and the tag under which it carries the vLAN. */
export interface TrunkTag {
  readonly trunk: number
  readonly tag: number
}

export class Fabric {
  /** Locations of the last decision. Ports come before trunks, and there is room for all. */
  targets: Int32Array = new Int32Array(1)
  /** The tag for each target that is a trunk. */
  targetTags: Uint16Array = new Uint16Array(1)
  /** Whether the frame of the last decision also goes to the distant sites ({@link setDistant}). */
  toSites = false
  /** Whether the frame of the last decision goes from member to member, and needs no vSwitch. */
  isBetweenMembers = false
  /** Whether all destinations count as unknown, so that every frame is flooded. Sources are still checked. */
  isHub = false
  isWire = false
  /** The trunk to the other end of a wire; null: no other host has it. */
  farEnd: TrunkTag | null = null
  readonly shortcuts: ShortcutTable = new ShortcutTable()
  /** Null: the vLAN is not that of a private network. */
  members: MemberTable | null = null

  readonly #drops: DropCounters
  readonly #macs: MacTable
  /** Whether this host is the vSwitch, which switches frames from edges. */
  #switches = false
  /** Local ports, dense. */
  #ports: Int32Array = new Int32Array(0)
  /** Downlinks, dense, and their tags. */
  #downlinks: Int32Array = new Int32Array(0)
  #downlinkTags: Uint16Array = new Uint16Array(0)
  /** Trunks to distant sites, which get broadcast and multicast frames by replication. */
  #distant: ReadonlySet<number> = new Set()
  /** Trunk to the vSwitch that serves the local ports; -1 if this host is the vSwitch or if no vSwitch exists. */
  #uplink = -1
  #uplinkTag = 0
  /** The group of the frame of the last decision. */
  #group = noGroup
  /** Whether this host has flooded that frame to its downlinks. */
  #isFlooded = false

  constructor(drops: DropCounters, entries?: number) {
    this.#drops = drops
    this.#macs = new MacTable(entries)
  }

  get ports(): Readonly<Int32Array> {
    return this.#ports
  }

  /** Makes room for the MACs of the vLAN's vNICs, besides those behind bridges. */
  setSize(nics: number): void {
    this.#macs.reserve(nics)
  }

  forgetLearnedMacs(): void {
    this.#macs.forgetLearned()
  }

  /** Makes this host an edge. `uplink` is null while the vLAN has no vSwitch; local ports still reach one another. */
  setEdge(uplink: TrunkTag | null): void {
    // A vSwitch learned the MACs behind its downlinks. For an edge, all remote MACs are behind the uplink.
    if (this.#switches) this.#macs.forgetTrunks()
    this.#switches = false
    this.#setLinks(uplink, [])
  }

  /** Makes this host the vSwitch. */
  setActive(downlinks: readonly TrunkTag[]): void {
    this.#startSwitching()
    this.#setLinks(null, downlinks)
  }

  /** Makes this host the old vSwitch of a handover: it still switches for edges, but local ports use the new one. */
  setHandover(downlinks: readonly TrunkTag[], uplink: TrunkTag): void {
    this.#startSwitching()
    this.#setLinks(uplink, downlinks)
  }

  /** Sets the downlinks that are omitted from {@link targets} of broadcast and multicast frames. */
  setDistant(trunks: ReadonlySet<number>): void {
    this.#distant = trunks
  }

  /** Adds a port with the MAC of its machine. Frames with this source MAC from any other location are dropped. */
  addPort(port: number, macUpper: number, macLower: number): void {
    this.#ports = Int32Array.from([...this.#ports, port])
    this.#reserveTargets()
    this.#macs.setStatic(macUpper, macLower, port)
  }

  removePort(port: number, macUpper: number, macLower: number): void {
    this.#ports = this.#ports.filter((other) => other !== port)
    this.#macs.forget(macUpper, macLower)
    this.#macs.forgetLocation(port)
  }

  /**
   * Sets all MACs behind a trunk, as announced in the election. Frames with these source MACs from elsewhere are
   * forged.
   */
  setRemoteMacs(
    trunk: number,
    macs: readonly { readonly high: number; readonly low: number }[],
    nowMs: number
  ): void {
    this.#macs.forgetLocation(~trunk)
    for (const { high, low } of macs)
      if (this.#macs.find(high, low, nowMs) < 0) this.#macs.setStatic(high, low, ~trunk)
  }

  /** Sets {@link targets} for the frame at `at` from a local port; returns their number. */
  fromPort(memory: Uint8Array, at: number, port: number, nowMs: number): number {
    this.#beginDecision(memory, at)
    if (this.isWire) return this.#toOtherEnd(port)
    const sourceHigh = macHigh(memory, at + 6)
    const isLearned = isGroup(sourceHigh) || this.#macs.learn(sourceHigh, macLow(memory, at + 6), port, nowMs)
    return isLearned ? this.#decide(memory, at, port, nowMs) : this.#drop(dropReason['forged-source'])
  }

  /**
   * Sets {@link targets} for the frame at `at` from a trunk; returns their number. `up` means that this host assigned
   * the frame's tag: the frame comes from an edge, and this host switches it. Otherwise a vSwitch has switched the
   * frame already, and it goes to local ports only.
   */
  fromTrunk(memory: Uint8Array, at: number, trunk: number, nowMs: number, up: boolean): number {
    this.#beginDecision(memory, at)
    const sourceHigh = macHigh(memory, at + 6)
    // A vSwitch learns from the frames of its edges, not from those of another vSwitch.
    if (!isGroup(sourceHigh) && (up || !this.#switches)) {
      const learned = this.#macs.learn(sourceHigh, macLow(memory, at + 6), ~trunk, nowMs)
      if (!learned) return this.#drop(dropReason['forged-source'])
    }
    const high = macHigh(memory, at)
    const index =
      isGroup(high) || this.isHub ? unknownLocation : this.#macs.find(high, macLow(memory, at), nowMs)
    if (index >= 0) return this.#put(0, index, 0)
    let count = 0
    if (index === unknownLocation) count = up ? this.#flood(~trunk, isGroup(high)) : this.#toPorts(-1)
    else if (up) count = this.#toTrunk(~index, ~trunk)
    // A broadcast without targets is not counted as dropped: the sender's host has delivered it to its own ports.
    return count > 0 || isGroup(high) ? count : this.#drop(dropReason['no-receiver'])
  }

  /** Returns whether a frame with this tag came on a shortcut. */
  isShortcut(trunk: number, tag: number): boolean {
    return this.shortcuts.receives(trunk, tag) || this.members?.shortcuts.receives(trunk, tag) === true
  }

  /**
   * As {@link fromTrunk}, for a frame that has the tag of a shortcut. The records or a grant must give its source MAC to
   * the peer. It goes to one local port, or to all if a member has sent it to a group.
   */
  fromShortcut(memory: Uint8Array, at: number, trunk: number, nowMs: number): number {
    this.#beginDecision(memory, at)
    const sourceHigh = macHigh(memory, at + 6)
    const sourceLow = macLow(memory, at + 6)
    this.isBetweenMembers = this.members?.shortcuts.find(sourceHigh, sourceLow)?.trunk === trunk
    if (this.isBetweenMembers && this.#group !== noGroup) return this.#toPorts(-1)
    const granted = this.shortcuts.find(sourceHigh, sourceLow)
    // Only the receiver of a one-way flow knows when its own grant is overdue.
    if (granted?.trunk === trunk) granted.isUsed = true
    else if (!this.isBetweenMembers) return this.#drop(dropReason['forged-source'])
    const high = macHigh(memory, at)
    const low = macLow(memory, at)
    const port = this.#macs.isStatic(high, low) ? this.#macs.find(high, low, nowMs) : -1
    return port >= 0 ? this.#put(0, port, 0) : this.#drop(dropReason['no-receiver'])
  }

  /** As {@link fromTrunk}, for a wire. Only the host of the other end can send on it. */
  fromFarEnd(trunk: number): number {
    if (this.#ports.length === 0) return this.#drop(dropReason['no-receiver'])
    return trunk === this.farEnd?.trunk ? this.#toPorts(-1) : this.#drop(dropReason['forged-source'])
  }

  /** Returns the only trunk among the `count` targets of the last decision; -1: there is none, or a vSwitch floods the frame. */
  onlyTrunk(count: number): number {
    const last = count === 0 ? 0 : (this.targets[count - 1] as number)
    return last < 0 && !this.#isFlooded ? ~last : -1
  }

  /** Returns whether a flood of the frame of the last decision includes a trunk. */
  floodsTo(trunk: number): boolean {
    return this.#group === noGroup || this.members?.groups.get(trunk)?.has(this.#group) !== false
  }

  #beginDecision(memory: Uint8Array, at: number): void {
    this.toSites = this.isBetweenMembers = this.#isFlooded = false
    this.#group = this.members === null ? noGroup : groupOf(memory, at)
  }

  /** Sends the frame of a local member to another member; returns the number of targets, or null if it needs another way. */
  #toMember({ shortcuts, events }: MemberTable, memory: Uint8Array, at: number): number | null {
    const route = shortcuts.find(macHigh(memory, at), macLow(memory, at))
    if (route === undefined) return null
    events.frameTo(route.trunk)
    return route.sendTag === null ? null : this.#put(0, ~route.trunk, route.sendTag)
  }

  /** The same for a group. The vSwitch would serve all listeners, so it must serve none or all. */
  #toListeners({ shortcuts, listeners, events }: MemberTable, source: number): number | null {
    events.frameToGroup(this.#group)
    const trunks = listeners.get(this.#group)
    if (trunks === undefined) return null
    for (const trunk of trunks) events.frameTo(trunk)
    if (trunks.some((trunk) => shortcuts.sendTagOf(trunk) === null)) return null
    this.#reserveTargets(trunks.length)
    let count = this.#toPorts(source)
    for (const trunk of trunks) count = this.#put(count, ~trunk, shortcuts.sendTagOf(trunk) as number)
    return count
  }

  #toOtherEnd(port: number): number {
    const { farEnd } = this
    if (farEnd !== null) return this.#put(0, ~farEnd.trunk, farEnd.tag)
    return this.#toPorts(port) || this.#drop(dropReason['no-receiver'])
  }

  /** Makes a shortcut the only target of a frame from a port; returns false if the frame must pass the vSwitch. */
  #toShortcut(memory: Uint8Array, at: number, nowMs: number): boolean {
    const high = macHigh(memory, at)
    const low = macLow(memory, at)
    const route = this.shortcuts.find(high, low)
    if (route === undefined) {
      if (this.#uplink >= 0) this.shortcuts.noteDetour(high, low, nowMs)
      return false
    }
    // Only the vSwitch knows where other sources are, such as those behind a bridge.
    if (!this.#macs.isStatic(macHigh(memory, at + 6), macLow(memory, at + 6))) return false
    route.isUsed = true
    if (route.sendTag === null) return false
    this.#put(0, ~route.trunk, route.sendTag)
    return true
  }

  #decide(memory: Uint8Array, at: number, source: number, nowMs: number): number {
    const high = macHigh(memory, at)
    const index =
      isGroup(high) || this.isHub ? unknownLocation : this.#macs.find(high, macLow(memory, at), nowMs)
    if (index === source) return this.#drop(dropReason['no-receiver'])
    if (index >= 0) return this.#put(0, index, 0)
    const { members } = this
    if (members?.ownMacs.has(macKey(memory, at + 6)) === true) {
      const direct =
        this.#group === noGroup ? this.#toMember(members, memory, at) : this.#toListeners(members, source)
      this.isBetweenMembers = direct !== null
      if (direct !== null) return direct
    }
    if (this.shortcuts.onDetour !== null && !isGroup(high) && this.#toShortcut(memory, at, nowMs)) return 1
    if (this.#switches && this.#uplink < 0) {
      const count =
        index === unknownLocation ? this.#flood(source, isGroup(high)) : this.#toTrunk(~index, source)
      return count > 0 || this.toSites || this.#group !== noGroup
        ? count
        : this.#drop(dropReason['no-receiver'])
    }
    const count = index === unknownLocation ? this.#toPorts(source) : 0
    if (this.#uplink >= 0) return this.#put(count, ~this.#uplink, this.#uplinkTag)
    this.#drop(dropReason['no-vswitch'])
    return count
  }

  /** Sends a frame to the trunk behind which its destination MAC was learned. */
  #toTrunk(trunk: number, source: number): number {
    if (~trunk === source) return 0
    for (let i = 0; i < this.#downlinks.length; i++) {
      if (this.#downlinks[i] === trunk) return this.#put(0, ~trunk, this.#downlinkTags[i] as number)
    }
    return this.#flood(source, false)
  }

  #flood(source: number, group: boolean): number {
    let count = this.#toPorts(source)
    this.#isFlooded = true
    this.toSites = group && this.#distant.size > 0
    for (let i = 0; i < this.#downlinks.length; i++) {
      const index = ~(this.#downlinks[i] as number)
      const isReplicated = this.toSites && this.#distant.has(~index)
      if (index !== source && !isReplicated && this.floodsTo(~index))
        count = this.#put(count, index, this.#downlinkTags[i] as number)
    }
    return count
  }

  #toPorts(source: number): number {
    let count = 0
    for (let i = 0; i < this.#ports.length; i++) {
      const port = this.#ports[i] as number
      if (port !== source) count = this.#put(count, port, 0)
    }
    return count
  }

  #drop(reason: DropIndex): 0 {
    this.#drops.add(reason)
    return 0
  }

  #put(count: number, index: number, tag: number): number {
    this.targets[count] = index
    this.targetTags[count] = tag
    return count + 1
  }

  /**
   * Makes this host switch. Forgets the MACs that it learned as an edge: all of them are behind the uplink. The caller
   * then sets the MACs behind each trunk.
   */
  #startSwitching(): void {
    if (!this.#switches) this.#macs.forgetTrunks()
    this.#switches = true
  }

  #setLinks(uplink: TrunkTag | null, downlinks: readonly TrunkTag[]): void {
    this.#distant = new Set()
    this.#uplink = uplink?.trunk ?? -1
    this.#uplinkTag = uplink?.tag ?? 0
    this.#downlinks = Int32Array.from(downlinks, (downlink) => downlink.trunk)
    this.#downlinkTags = Uint16Array.from(downlinks, (downlink) => downlink.tag)
    this.#reserveTargets()
  }

  #reserveTargets(trunks: number = this.#downlinks.length + 1): void {
    const needed = this.#ports.length + trunks
    if (needed <= this.targets.length) return
    this.targets = new Int32Array(2 * needed)
    this.targetTags = new Uint16Array(2 * needed)
  }
}
