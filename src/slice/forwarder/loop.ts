/**
 * The event loop of the forwarding worker. Each turn has these steps:
 *
 * 1. Wait in epoll until the earliest deadline.
 * 2. Run commands.
 * 3. Receive datagrams (control before data) and refusals.
 * 4. Receive a batch of frames from each port.
 * 5. Check deadlines. All input comes first, because it may prove that a seemingly silent peer is alive.
 * 6. Send datagrams, control before data, and then the frames that wait in the flood queue.
 * 7. Add the flows of this turn to the kernel's cache.
 *
 * A late turn means that this process did not run, not that peers are silent. So elections and paths use the
 * stall-compensated clock, which excludes such time.
 */
import type { SupersededPort } from '#core/election/ports.ts'
import type { HostKey, Instant, LanKey } from '#core/base/ids.ts'
import { unreachable } from '#core/base/ids.ts'
import { type EndDelays, noDelays } from '#core/wires/delays.ts'
import { type ControlItem, controlType } from '#frame/trunk/control.ts'
import { dropReason } from '#frame/drops.ts'
import { ethernetHeaderBytes, isGroup, macHigh } from '#frame/ethernet.ts'
import { audience, audienceOf, maxFloodedNics } from '#frame/listeners.ts'
import { isMembershipReport } from '#frame/member-table.ts'
import { isPing } from '#frame/ping.ts'
import { Epoll, epollEvents } from '#syscalls/epoll.ts'
import { drain } from '#syscalls/eventfd.ts'
import { bootClockMs, sleepMicroseconds, threadCpuMs } from '#syscalls/clock.ts'
import { CachedFlows } from './ports/cached-flows.ts'
import { WorkerCaptures } from './ports/captures.ts'
import { FloodQueue, minFloodedPorts } from './ports/flood-queue.ts'
import { WorkerPings } from './ports/pings.ts'
import { WorkerProbes } from './ports/probes.ts'
import { ClockJumps } from './crypto/clock-jumps.ts'
import type { Command, ForwarderStart, Report } from './base/contract.ts'
import { type ElectionFactory, type Lan, Lans } from './lans/lans.ts'
import { allocateBuffers, type Buffers } from './base/buffers.ts'
import type { DescriptorWatcher } from './base/port.ts'
import { replicatedTag } from './base/replicated-frame.ts'
import { Carriers } from './ports/carriers.ts'
import { Replication } from './lans/replication.ts'
import { type OpenPort, type PortEntry, MachinePorts } from './ports/ports.ts'
import type { Trunk } from './trunks/trunk.ts'
import { Trunks } from './trunks/trunks.ts'
import { TrunkSocket } from './trunks/trunk-socket.ts'
import { pauseMicroseconds } from './ports/wake-moderation.ts'

/** If a turn is late by more than this, the stall-compensated clock excludes the whole delay. */
export const stallThresholdMs = 25
/** Longest wait: limits the effect of a missed deadline. */
const maxWaitMs = 1_000
/** Longest wait while stalls are watched, and the time for which they are. An experiment asks again within this time. */
const watchedWaitMs = 50
const stallWatchMs = 5_000
/** Upper bound of a moderation pause, including timer slack. */
const maxPauseMs = 0.3

/** Functions that the loop's thread provides. */
export interface LoopEnvironment {
  /** Returns the next posted command, or null. */
  nextCommand(): Command | null
  report(report: Report): void
  /** Monotonic milliseconds. */
  now(): number
  readonly openPort: OpenPort
  readonly election: ElectionFactory
}

export class ForwarderLoop implements DescriptorWatcher {
  readonly #start: ForwarderStart
  readonly #env: LoopEnvironment
  readonly #epoll = new Epoll()
  readonly #ready = new Map<number, (events: number) => void>()
  readonly #buffers: Buffers = allocateBuffers()
  readonly #socket: TrunkSocket | null
  readonly #trunks: Trunks
  readonly #lans: Lans
  readonly #replication: Replication
  readonly #ports: MachinePorts
  readonly #floods: FloodQueue
  readonly #carriers: Carriers
  readonly #flows: CachedFlows
  readonly #captures: WorkerCaptures
  readonly #probes: WorkerProbes
  readonly #pings: WorkerPings
  /**
   * Ports whose machine disconnected in this turn. They are closed at the end of the turn, when no code iterates over
   * ports.
   */
  readonly #disconnected: PortEntry[] = []
  #now: number
  readonly #clockJumps = new ClockJumps()
  /** Time excluded by the stall-compensated clock. */
  #stallMs = 0
  #watchesStallsUntilMs = -Infinity
  #hasCommands = true
  #received = false
  /** Whether another forwarding thread has written to the inbox. */
  #isInboxReadable = false
  #failed = false
  #stopped = false

  constructor(start: ForwarderStart, env: LoopEnvironment) {
    this.#start = start
    this.#env = env
    this.#now = env.now()
    // Without a socket there are no sessions, so nothing is ever written to descriptor -1.
    const wire = new TrunkSocket(start.udpFd, this.#buffers, start.threads)
    this.#socket = start.udpFd >= 0 ? wire : null
    this.#trunks = new Trunks(start.self, this.#buffers, wire, Math.random, {
      frame: (trunk, tag, at, length) => this.#fromTrunk(trunk, tag, at, length),
      message: (peer, item) => this.#receiveControl(peer, item),
      alive: (peer) => this.#lans.peerAlive(peer),
      refused: (peer) => this.#lans.peerRefused(peer),
      changed: (trunk, up, fresh) => this.#trunkChanged(trunk, up, fresh),
      searchChanged: (trunk) => this.#reportTrunk(trunk),
      answersChanged: (trunk) => this.#lans.answersChanged(trunk),
      delayChanged: (trunk) => this.#lans.delayChanged(trunk),
      sessionNeeded: (peer) => env.report({ kind: 'trunk-wanted', peer }),
      trunkUsed: (peer) => env.report({ kind: 'trunk-used', peer }),
      neighboursChanged: () => this.#lans.neighboursChanged()
    })
    this.#replication = new Replication(start.self, this.#trunks)
    this.#lans = new Lans(start.self, env.election, this.#trunks, seeded(start.seed), {
      changed: (report) => env.report({ kind: 'lan', report }),
      superseded: (lan, port) => this.#superseded(lan, port),
      needsTrunks: (lan, peers) => env.report({ kind: 'peers', lan, peers }),
      setPathDelays: (port, delays) => this.#setPathDelays(port, delays)
    })
    this.#probes = new WorkerProbes(this.#buffers.memory.bytes, env)
    this.#ports = new MachinePorts(this.#buffers, this, env.openPort, seeded(~start.seed), {
      probes: this.#probes,
      frame: (entry, at, length) => this.#fromPort(entry, at, length),
      state: (entry, up, reason) => this.#portState(entry, up, reason),
      carrier: ({ id }, up) => env.report({ kind: 'carrier', port: id, up }),
      readerWanted: ({ id, rawReader }) =>
        env.report({ kind: 'readers-wanted', ports: [id], isUnknown: rawReader.isPresent === null }),
      captured: (entry, direction, at, length) =>
        this.#captures.copy(entry.captures.machine, direction, at, length)
    })
    const { bytes: memory } = this.#buffers.memory
    this.#flows = new CachedFlows({ memory, watcher: this, lans: this.#lans, probes: this.#probes, env })
    this.#floods = new FloodQueue(this.#buffers, () => env.now(), this.#flood.bind(this))
    this.#pings = new WorkerPings(this.#buffers, this.#ports, env, this.#fromPort.bind(this))
    this.#carriers = new Carriers(this.#ports, this.#sendControl.bind(this), this.#silenceMsOf.bind(this))
    this.#captures = new WorkerCaptures(this.#buffers.memory.bytes, (id) =>
      env.report({ kind: 'captured', id })
    )
  }

  /** Runs until a `stop` command, then closes everything. */
  run(): void {
    this.watch(this.#start.wakeFd, epollEvents.in, () => {
      this.#hasCommands = true
    })
    for (const socket of this.#socket?.sockets ?? [])
      this.watch(socket, epollEvents.in, (events) => {
        this.#received = true
        if ((events & epollEvents.error) !== 0) this.#failed = true
      })
    const inbox = this.#socket?.links?.inbox
    if (inbox !== undefined)
      this.watch(inbox, epollEvents.in, () => {
        this.#isInboxReadable = true
      })
    this.#env.report({ kind: 'ready' })
    while (!this.#stopped) this.#turn()
    this.#lans.closeAll()
    this.#trunks.closeAll()
    this.#ports.closeAll()
    this.#epoll.close()
  }

  watch(fd: number, events: number, ready: (events: number) => void, edge = false): void {
    this.#ready.set(fd, ready)
    this.#epoll.add(fd, edge ? (events | epollEvents.edge) >>> 0 : events)
  }

  change(fd: number, events: number): void {
    this.#epoll.modify(fd, events)
  }

  unwatch(fd: number): void {
    this.#ready.delete(fd)
    this.#epoll.remove(fd)
  }

  #turn(): void {
    this.#wait()
    this.#lans.now = (this.#now - this.#stallMs) as Instant
    this.#trunks.begin(this.#now, this.#stallMs)
    if (this.#clockJumps.check(this.#now, bootClockMs(), Date.now(), this.#env.now())) this.#trunks.renewAll()
    if (this.#hasCommands) this.#runCommands()
    if (this.#received && this.#socket !== null) this.#trunks.receive()
    if (this.#isInboxReadable) this.#trunks.receivePassed()
    if (this.#failed) this.#trunks.receiveErrors()
    this.#received = this.#isInboxReadable = this.#failed = false
    this.#ports.receive(this.#now)
    this.#ports.release(this.#now)
    this.#pings.sendReplies()
    if (this.#now >= this.#carriers.deadlineMs) this.#carriers.check(this.#now)
    this.#trunks.tick()
    this.#lans.tick()
    this.#trunks.send()
    this.#floods.endTurn()
    this.#ports.flush()
    this.#captures.flush()
    if (this.#disconnected.length > 0) this.#closeDisconnected()
    this.#flows.cache?.tick(this.#now)
  }

  #wait(): void {
    const before = this.#now
    const deadline = Math.min(
      this.#ports.deadlineMs,
      this.#floods.deadlineMs,
      this.#trunks.deadlineMs,
      this.#carriers.deadlineMs,
      this.#flows.cache?.deadlineMs ?? Infinity,
      this.#lans.deadlineMs + this.#stallMs,
      before + (before < this.#watchesStallsUntilMs ? watchedWaitMs : maxWaitMs)
    )
    // Poll even if the deadline has passed, because queued datagrams may affect it. Read the clock only if epoll may
    // wait.
    this.#dispatch(this.#epoll.wait(deadline <= before ? 0 : Math.max(0, deadline - this.#env.now())))
    this.#now = this.#env.now()
    // A pause must not make the next deadline late, such as that of a frame on a link with a delay.
    if (deadline - this.#now > maxPauseMs && this.#ports.moderation.isNeeded(this.#now)) {
      sleepMicroseconds(pauseMicroseconds)
      this.#dispatch(this.#epoll.wait(0))
      this.#now = this.#env.now()
    }
    const delayMs = this.#now - Math.max(deadline, before)
    if (delayMs > stallThresholdMs) this.#stallMs += delayMs
  }

  /** Handles the events of the last wait. */
  #dispatch(count: number): void {
    for (let i = 0; i < count; i++) this.#ready.get(this.#epoll.fd(i))?.(this.#epoll.events(i))
  }

  #runCommands(): void {
    this.#hasCommands = false
    drain(this.#start.wakeFd)
    this.#carriers.checkSoon()
    for (;;) {
      const command = this.#env.nextCommand()
      if (command === null) return this.#flows.cache?.revalidate()
      this.#run(command)
    }
  }

  #run(command: Command): void {
    switch (command.kind) {
      case 'lan':
        return this.#configureLan(command)
      case 'own-groups':
        return this.#lans.setOwnGroups(command.groups)
      case 'lan-remove':
        return this.#removeLan(command)
      case 'port':
        return this.#addPort(command)
      case 'port-claim':
        return this.#openPort(command.port, command.claim)
      case 'port-send':
        return this.#pings.sendFrame(command.port, command.frame)
      case 'port-link':
        return this.#ports.setLink(command.port, command.link, this.#now)
      case 'port-interface':
        return this.#ports.setReportedState(command.port, command.up)
      case 'port-reader':
        return this.#ports.get(command.port)?.rawReader.answer(command.isPresent)
      case 'port-groups':
        return this.#ports.setGroups(command.port, command.groups)
      case 'port-remove':
        return this.#removePort(command.port)
      case 'capture':
        return this.#captures.start(command, this.#ports)
      case 'probe':
        return this.#probes.set(command.id, command.mark)
      case 'ping':
        return this.#pings.request(command, this.#trunks)
      case 'capture-end':
        this.#captures.end(command.id, this.#ports)
        this.#env.report({ kind: 'capture-ended', id: command.id })
        return
      case 'trunk':
        return this.#trunks.addSession(command.session)
      case 'relaying':
        this.#trunks.relays = command.relays
        return
      case 'backup-uplinks':
        return this.#trunks.setBackupUplinks(command.uplinks)
      case 'trunk-renew':
        return this.#trunks.renew(command.peer, command.authForMs)
      case 'trunk-paths':
        return this.#trunks.addPaths(command)
      case 'trunk-rate':
        return this.#trunks.measureRate(command.peer)
      case 'trunk-remove':
        return this.#trunks.remove(command.peer)
      case 'datagram':
        return this.#sendControl(command.peer, { type: controlType.daemon, lan: 0, body: command.datagram })
      case 'shortcuts':
        return this.#lans.tryShortcuts(command.peers)
      case 'handoff':
        return this.#lans.handoff(command.lan, command.to)
      case 'status':
        return this.#status(command)
      case 'barrier':
        this.#flows.cache?.revalidate()
        return this.#env.report(command)
      case 'stop':
        this.#stopped = true
        return
      default:
        unreachable(command)
    }
  }

  /** A vLAN that gains or loses its vSwitch starts anew, and keeps its ports. */
  #configureLan(command: Extract<Command, { kind: 'lan' }>): void {
    const former = this.#lans.get(command.lan)
    const startsAnew = former !== undefined && (former.wire === null) !== (command.wire === undefined)
    if (startsAnew) this.#lans.remove(command.lan)
    this.#lans.configure(command)
    this.#carriers.configure(command)
    for (const { lan, index, mac, claim } of startsAnew ? this.#ports : []) {
      if (lan !== command.lan) continue
      this.#setPathDelays(index, noDelays)
      if (claim !== null) this.#lans.addPort(lan, index, mac, claim)
    }
  }

  #setPathDelays(port: number, { sendMs, receiveMs }: EndDelays): void {
    const entry = this.#ports.atIndex(port)
    if (entry === null) return
    entry.fromMachine.pathMs = sendMs
    entry.toMachine.pathMs = receiveMs
  }

  #addPort(command: Extract<Command, { kind: 'port' }>): void {
    this.#removePort(command.port)
    try {
      const entry = this.#ports.add(command, this.#now)
      this.#captures.addPort(entry)
      if (entry.claim !== null) this.#lans.addPort(entry.lan, entry.index, entry.mac, entry.claim)
      this.#flows.addPort(entry)
    } catch (error: unknown) {
      this.#removePort(command.port)
      const reason = error instanceof Error ? error.message : String(error)
      this.#env.report({ kind: 'port', port: command.port, up: false, reason })
    }
  }

  #openPort(id: number, claim: number): void {
    const entry = this.#ports.get(id)
    if (entry === undefined || entry.claim === claim) return
    if (entry.claim !== null) this.#lans.removePort(entry.lan, entry.index, entry.mac)
    entry.claim = claim
    this.#lans.addPort(entry.lan, entry.index, entry.mac, claim)
  }

  /** Closes a port: another host runs its machine under a higher claim. */
  #superseded(lan: LanKey, port: SupersededPort): void {
    for (const entry of this.#ports) {
      if (entry.lan !== lan || entry.mac !== port.mac || entry.claim === null) continue
      entry.claim = null
      this.#flows.cache?.revalidate()
      this.#lans.removePort(entry.lan, entry.index, entry.mac)
      const { mac, claim, by } = port
      this.#env.report({ kind: 'superseded', port: entry.id, mac, claim, by })
    }
  }

  #removePort(id: number): void {
    const entry = this.#ports.remove(id)
    if (entry === null) return
    this.#lans.removePort(entry.lan, entry.index, entry.mac)
    this.#flows.removePort(entry)
  }

  #removeLan(command: Extract<Command, { kind: 'lan-remove' }>): void {
    const ids = Array.from(this.#ports).filter((entry) => entry.lan === command.lan)
    for (const entry of ids) this.#removePort(entry.id)
    this.#lans.remove(command.lan)
    this.#carriers.remove(command.lan)
  }

  #receiveControl(peer: HostKey, item: ControlItem): void {
    if (item.type === controlType.cableEnd) this.#carriers.receive(peer, item, this.#now)
    else if (item.type === controlType.daemon)
      this.#env.report({ kind: 'datagram', peer, datagram: item.body })
    else this.#lans.handleMessage(peer, item)
  }

  #sendControl(host: HostKey, { type, lan, body }: ControlItem): void {
    const trunk = host === this.#start.self ? null : this.#trunks.toPeer(host)
    if (trunk?.up === true) trunk.control.queue(type, lan, body)
  }

  #silenceMsOf(lan: LanKey, host: HostKey): number {
    const { index, lastContactMs } = this.#trunks.toPeer(host)
    return this.#lans.get(lan)?.fabric.farEnd?.trunk === index ? this.#trunks.unstalledMs - lastContactMs : 0
  }

  #status({ id, watchesStalls }: Extract<Command, { kind: 'status' }>): void {
    if (watchesStalls === true) this.#watchesStallsUntilMs = this.#now + stallWatchMs
    this.#flows.cache?.revalidate()
    this.#flows.cache?.updateCounters()
    this.#env.report({
      kind: 'status',
      id,
      lans: this.#lans.reports(),
      trunks: this.#trunks.reports(),
      shortcuts: this.#lans.shortcutReports(),
      ports: this.#ports.reports(this.#now),
      // The reports of the ports add to these counters.
      drops: this.#buffers.drops.report(),
      lanDrops: this.#lans.dropReports(),
      cpuMs: threadCpuMs(),
      stalledMs: this.#stallMs
    })
  }

  #trunkChanged(trunk: Trunk, up: boolean, fresh: boolean): void {
    this.#reportTrunk(trunk)
    this.#lans.trunkChanged(trunk, up, fresh)
  }

  #reportTrunk({ peer, up, needsSearch }: Trunk): void {
    this.#env.report({ kind: 'trunk', peer, up, direct: !needsSearch })
  }

  #portState(entry: PortEntry, up: boolean, reason: string): void {
    this.#env.report({ kind: 'port', port: entry.id, up, reason })
    if (!up) this.#disconnected.push(entry)
  }

  #closeDisconnected(): void {
    for (const entry of this.#disconnected) {
      if (this.#ports.get(entry.id) === entry) this.#removePort(entry.id)
    }
    this.#disconnected.length = 0
    this.#flows.cache?.revalidate()
  }

  #fromPort(entry: PortEntry, at: number, length: number): void {
    const lan = this.#lans.get(entry.lan)
    if (lan === undefined || entry.claim === null) {
      if (this.#probes.isActive)
        this.#probes.see(entry.lan, { point: 'dropped', port: entry.mac, reason: 'port-closed' }, at, length)
      return entry.drops.add(dropReason['port-closed'])
    }
    if (entry.captures.lan.length > 0) this.#captures.copy(entry.captures.lan, 'outbound', at, length)
    if (lan.filter?.fromPort(entry, at, length, this.#now) === false)
      return entry.drops.add(dropReason['forged-source'])
    const { bytes } = this.#buffers.memory
    if (isGroup(macHigh(bytes, at)) && lan.privateNetwork?.table.ownMacs.has(macOfPort(entry)) === true) {
      if (isMembershipReport(bytes, at)) this.#env.report({ kind: 'groups-changed' })
      const answerLength = lan.privateNetwork.resolve(at, length)
      if (answerLength !== null) return this.#ports.send(entry.index, at, answerLength, this.#now)
    }
    if (lan.senderTags?.needsTag(at, macOfPort(entry)) === true)
      for (const tagged of lan.senderTags.tagged(at, length, macOfPort(entry)))
        this.#switch(lan, entry, tagged.at, tagged.length)
    else this.#switch(lan, entry, at, length)
  }

  #switch(lan: Lan, entry: PortEntry, at: number, length: number): void {
    if (this.#probes.isActive) this.#buffers.drops.takeLatest()
    const count = lan.fabric.fromPort(this.#buffers.memory.bytes, at, entry.index, this.#now)
    if (this.#probes.isActive) this.#seeDecision(entry.lan, lan, count, at, length)
    if (count === 1) this.#flows.note(entry.index, lan.fabric.targets[0] as number, at)
    this.#deliver(lan, count, at, length, entry.index)
  }

  /** Handles a broadcast or multicast frame that its vSwitch sent once to this site. */
  #fromSite(from: Trunk, at: number, length: number): void {
    const received = this.#replication.receive(from, at, length, ({ tags }, tag) => {
      const key = tags.lan(tag)
      return key === undefined ? undefined : this.#lans.get(key)
    })
    if (received === null) return
    const { lan, vswitch } = received
    const count = lan.fabric.fromTrunk(this.#buffers.memory.bytes, at, vswitch.index, this.#now, false)
    this.#deliver(lan, count, at, received.length, ~from.index)
  }

  #fromTrunk(trunk: Trunk, tag: number, at: number, length: number): void {
    if (tag === replicatedTag) return this.#fromSite(trunk, at, length)
    const key = trunk.tags.lan(tag)
    const lan = key === undefined ? undefined : this.#lans.get(key)
    if (key === undefined || lan === undefined) return this.#buffers.drops.add(dropReason['old-term'])
    const { fabric } = lan
    const { bytes } = this.#buffers.memory
    const isShortcut = fabric.isWire || fabric.isShortcut(trunk.index, tag)
    if (this.#probes.isActive) {
      const role = isShortcut ? 'shortcut' : trunk.tags.isOwn(tag) ? 'to-vswitch' : 'from-vswitch'
      this.#probes.see(key, { point: 'from-trunk', peer: trunk.peer, role }, at, length)
      this.#buffers.drops.takeLatest()
    }
    const isUp = trunk.tags.isOwn(tag)
    // Only a vSwitch sends the frames of other hosts.
    if ((isShortcut || isUp) && lan.filter?.fromHost(trunk.peer, at) === false)
      return lan.drops.add(dropReason['forged-source'])
    let count: number
    if (fabric.isWire) count = fabric.fromFarEnd(trunk.index)
    else if (isShortcut) count = fabric.fromShortcut(bytes, at, trunk.index, this.#now)
    else count = fabric.fromTrunk(bytes, at, trunk.index, this.#now, isUp)
    if (this.#probes.isActive) this.#seeDecision(key, lan, count, at, length)
    this.#deliver(lan, count, at, length, ~trunk.index)
  }

  /** Shows the probes to which trunks the fabric sends a frame, and whether it has just counted the frame as dropped. */
  #seeDecision(key: LanKey, { fabric }: Lan, count: number, at: number, length: number): void {
    const reason = this.#buffers.drops.takeLatest()
    if (reason !== null) this.#probes.see(key, { point: 'dropped', port: null, reason }, at, length)
    for (const location of fabric.targets.subarray(0, count)) {
      if (location >= 0) continue
      const { up, peer } = this.#trunks.byIndex(~location)
      if (up) this.#probes.see(key, { point: 'to-trunk', peer }, at, length)
      else this.#probes.see(key, { point: 'dropped', port: null, reason: 'no-trunk' }, at, length)
    }
  }

  /** Sends a frame to the fabric's targets. `source` is its port or trunk, numbered as these targets. */
  #deliver(lan: Lan, count: number, at: number, length: number, source: number): void {
    const { targets, targetTags } = lan.fabric
    const isForPings = isPing(this.#buffers.memory.view, at, length)
    const isFlooded = !isForPings && count >= minFloodedPorts && (targets[minFloodedPorts - 1] as number) >= 0
    if (isFlooded) this.#floods.send(lan.key, at, length, source)
    for (let i = 0; i < count; i++) {
      const location = targets[i] as number
      if (location < 0) {
        const trunk = this.#trunks.byIndex(~location)
        this.#trunks.sendFrame(trunk, targetTags[i] as number, at, length, source, lan.threads)
      } else if (isForPings) this.#pings.receive(lan, location, at)
      else if (!isFlooded) this.#toPort(lan, location, at, length)
    }
    if (lan.fabric.toSites) this.#replication.send(lan, at, length, source)
    if (lan.busyReports === null || lan.fabric.isBetweenMembers) return
    this.#lans.noteFrame(lan, source >= 0, !isGroup(macHigh(this.#buffers.memory.bytes, at)), count)
  }

  #flood(key: LanKey, at: number, length: number, source: number): void {
    const lan = this.#lans.get(key)
    if (lan === undefined) return this.#buffers.drops.add(dropReason['port-closed'])
    const { ports, isHub } = lan.fabric
    const floodsAll = isHub || (lan.owners?.size ?? ports.length) <= maxFloodedNics
    const receivers = floodsAll ? audience.all : audienceOf(this.#buffers.memory.view, at, length)
    for (const port of ports)
      if (port !== source && this.#ports.isListener(port, receivers)) this.#toPort(lan, port, at, length)
  }

  #toPort({ filter, senderTags }: Lan, port: number, at: number, length: number): void {
    if (senderTags?.hasTag(at, length) !== true) return this.#ports.send(port, at, length, this.#now, filter)
    const frame = senderTags.remove(at, length)
    this.#ports.send(port, frame, length - ethernetHeaderBytes, this.#now, filter, at + 6)
  }
}

/** Returns a generator of numbers in [0, 1) (mulberry32), so that runs with one seed are equal. */
function seeded(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}

function macOfPort({ macHigh: high, macLow: low }: PortEntry): number {
  return high * 2 ** 32 + low
}
