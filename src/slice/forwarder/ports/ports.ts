/**
 * The ports of a worker: receives frames from machines, sends frames to them, and applies the impairments of their
 * links.
 */
import { RawReader } from '#core/run/offload.ts'
import { DropCounters, type DropIndex, dropReason } from '#frame/drops.ts'
import { ethernetHeaderBytes, parseMac } from '#frame/ethernet.ts'
import { BurstStore } from '#frame/links/burst-store.ts'
import { type Lateness, LinkDirection, type LinkEnvironment } from '#frame/links/direction.ts'
import { seedFor } from '#frame/links/random.ts'
import { type LinkImpairment, noImpairment } from '#frame/links/settings.ts'
import { WaitingLinks } from '#frame/links/waiting.ts'
import { listensTo } from '#frame/listeners.ts'
import { DelayQueue } from '#frame/queues/delay-queue.ts'
import {
  checkOffload,
  countSegments,
  hasOffload,
  headersLength,
  isLongUdp,
  offloadHeaderBytes
} from '#frame/offload.ts'
import type { LanKey, Mac } from '#core/base/ids.ts'
import { maxHostNics } from '#core/spec/limits.ts'
import { type LinkDirectionName, linkDirections } from '#core/spec/link.ts'
import { decodeTrace } from '#core/spec/link/trace.ts'
import type { LanFilter } from '../lans/lan-filter.ts'
import type { PortCaptures } from './captures.ts'
import { LinkMemory } from './link-memory.ts'
import { type Path, PathTable } from './port-paths.ts'
import type { WorkerProbes } from './probes.ts'
import type { Command, PortImpairment, PortReport, PortSource } from '../base/contract.ts'
import { delayedFrames, type Buffers, portBatch } from '../base/buffers.ts'
import { type Port, type PortEvents, type DescriptorWatcher } from '../base/port.ts'
import { WakeModeration } from './wake-moderation.ts'

/** A delayed frame names its port by an index of this many bits. Machines that still stop have ports beyond the limit. */
const indexBits = Math.log2(maxHostNics) + 1
const maxPorts = 2 ** indexBits
/** Where a delayed frame waits: in one direction of the port's link, or in a path before it. */
const stage = { fromMachine: 0, toMachine: 1, path: 2 } as const
const stageBits = 2

/**
 * Interval of the calls of `receive` for polled ports. At 8 Gbit/s a machine sends 500 KB in this time, half of what its
 * ring can hold.
 */
const pollIntervalMs = 0.5

/** The kernel of a machine may merge frames of this length. Pings and hellos are shorter, and do not disturb its agent. */
const bulkBytes = 512

/** Opens the connection to a machine. */
export type OpenPort = (source: PortSource, mac: Mac, watcher: DescriptorWatcher, events: PortEvents) => Port

/** A port with its vLAN and settings. */
export interface PortEntry {
  /** The port's number in commands and reports. */
  readonly id: number
  readonly index: number
  readonly lan: LanKey
  readonly mac: Mac
  readonly macHigh: number
  readonly macLow: number
  /** Impairments of frames from the machine, and of frames to it. */
  readonly fromMachine: LinkDirection
  readonly toMachine: LinkDirection
  /** Its partitions and delays; null: none. */
  paths: PathTable | null
  /** Claim under which the port is open; null: the port is closed, and frames from its machine are dropped. */
  claim: number | null
  port: Port | null
  /** The carrier that the machine sees, and the two causes of its loss. */
  hasCarrier: boolean
  isUnplugged: boolean
  isOtherEndDown: boolean
  /** The state that a virtual machine has reported for its interface. */
  isReportedUp: boolean
  readonly rawReader: RawReader
  /** As in the command `port-groups`. */
  groups: readonly number[] | null
  /** Whether the machine may have sent frames. */
  readable: boolean
  /** Whether frames were sent or received since the last flush. */
  touched: boolean
  readonly captures: PortCaptures
  /** Frames and bytes from the machine, then frames and bytes to it ({@link counter}). */
  readonly counters: Float64Array
  readonly drops: DropCounters
  readonly lateness: Lateness
}

/** Indexes of {@link PortEntry.counters}. */
const counter = { txFrames: 0, txBytes: 1, rxFrames: 2, rxBytes: 3 } as const

/** Notifications of the ports to the loop. */
export interface MachinePortsEvents {
  readonly probes: WorkerProbes
  /** Handles a frame from a machine: Ethernet at `at`, after its offload header. */
  frame(entry: PortEntry, at: number, length: number): void
  state(entry: PortEntry, up: boolean, reason: string): void
  carrier(entry: PortEntry, up: boolean): void
  readerWanted(entry: PortEntry): void
  /** Handles a frame at a port with captures. */
  captured(entry: PortEntry, direction: 'outbound' | 'inbound', at: number, length: number): void
}

export class MachinePorts {
  /** Measures the frames from and to all machines. */
  readonly moderation: WakeModeration = new WakeModeration()
  readonly #buffers: Buffers
  readonly #watcher: DescriptorWatcher
  readonly #open: OpenPort
  readonly #events: MachinePortsEvents
  readonly #delayed: DelayQueue
  readonly #linkEnvironment: LinkEnvironment
  readonly #linkMemory: LinkMemory
  readonly #waiting = new WaitingLinks()
  readonly #entries: (PortEntry | null)[] = []
  readonly #byId = new Map<number, PortEntry>()
  readonly #readable: PortEntry[] = []
  /** Ports that become readable at `#pollAtMs`. */
  readonly #polled = new Set<PortEntry>()
  #pollAtMs = Infinity
  readonly #touched: PortEntry[] = []
  /** The port whose UDP packets `toMachine` of the buffers contains. */
  #combined: PortEntry | null = null
  /** Distinguishes a port's delayed frames from those of a former port with the same index. */
  readonly #generation = new Int32Array(maxPorts)

  constructor(
    buffers: Buffers,
    watcher: DescriptorWatcher,
    open: OpenPort,
    random: () => number,
    events: MachinePortsEvents
  ) {
    this.#buffers = buffers
    this.#watcher = watcher
    this.#open = open
    this.#events = events
    this.#delayed = new DelayQueue(buffers.memory.bytes, buffers.delayedAt, delayedFrames)
    const { memory, splitter, burstAt } = buffers
    const bursts = new BurstStore(memory.view, this.#delayed.frames, splitter, burstAt)
    this.#linkEnvironment = { memory, delayed: this.#delayed, bursts, splitter, random }
    this.#linkMemory = new LinkMemory(memory, this.#delayed.frames)
  }

  reports(nowMs: number): PortReport[] {
    return Array.from(this.#byId.values(), (entry) => {
      const { mac, lan, counters, drops, lateness } = entry
      entry.port?.countOverflows?.()
      const queues = linkDirections.flatMap((direction) => {
        const report = linkOf(entry, direction).report(nowMs)
        return report === null ? [] : [{ direction, ...report }]
      })
      return {
        mac,
        lan,
        txFrames: counters[counter.txFrames] as number,
        txBytes: counters[counter.txBytes] as number,
        rxFrames: counters[counter.rxFrames] as number,
        rxBytes: counters[counter.rxBytes] as number,
        drops: drops.report(),
        ...(lateness.frames === 0 ? {} : { lateness: { ...lateness } }),
        ...(queues.length === 0 ? {} : { queues })
      }
    })
  }

  get(id: number): PortEntry | undefined {
    return this.#byId.get(id)
  }

  atIndex(index: number): PortEntry | null {
    return this.#entries[index] ?? null
  }

  *[Symbol.iterator](): Iterator<PortEntry> {
    yield* this.#byId.values()
  }

  /** Adds a port, or replaces the one with the same number. Throws the errors of `open`. */
  add(command: Extract<Command, { kind: 'port' }>, nowMs: number): PortEntry {
    this.remove(command.port)
    const mac = parseMac(command.mac)
    if (mac === null) throw new RangeError(`port ${command.port}: "${command.mac}" is not a MAC`)
    const index = this.#freeIndex()
    const drops = new DropCounters(this.#buffers.drops)
    const dropped = (reason: DropIndex, start: number, length: number): void =>
      this.drop(entry, reason, start, length)
    const entry: PortEntry = {
      id: command.port,
      index,
      lan: command.lan,
      mac: command.mac,
      macHigh: mac.high,
      macLow: mac.low,
      fromMachine: new LinkDirection(this.#linkEnvironment, this.#target(index, stage.fromMachine), dropped),
      toMachine: new LinkDirection(this.#linkEnvironment, this.#target(index, stage.toMachine), dropped),
      paths: null,
      claim: command.claim === undefined ? 0 : command.claim,
      port: null,
      hasCarrier: true,
      isUnplugged: false,
      isOtherEndDown: false,
      isReportedUp: true,
      rawReader: new RawReader(),
      groups: null,
      readable: false,
      touched: false,
      captures: { machine: [], lan: [] },
      counters: new Float64Array(Object.keys(counter).length),
      drops,
      lateness: { frames: 0, lateMs: 0, delayMs: 0 }
    }
    entry.port = this.#open(command.source, command.mac, this.#watcher, {
      readable: () => this.#setReadable(entry),
      dropped: (reason, frames) => drops.add(reason, frames),
      up: () => this.#events.state(entry, true, ''),
      carrier: (up) => this.#events.carrier(entry, up),
      down: (reason) => this.#events.state(entry, false, reason)
    })
    this.#entries[index] = entry
    this.#byId.set(entry.id, entry)
    this.setLink(entry.id, command.link, nowMs)
    if (command.reportsReaders === true) entry.rawReader.answer(false)
    return entry
  }

  /** Changes the impairments for later frames. Frames that are already delayed keep their due time. */
  setLink(id: number, link: PortImpairment | null, nowMs: number): void {
    const entry = this.#byId.get(id)
    if (entry === undefined) return
    for (const direction of linkDirections) {
      linkOf(entry, direction).set(settingsOf(link ?? {}, direction), nowMs)
      this.#waiting.update(linkOf(entry, direction))
    }
    const former = entry.paths
    entry.paths = link?.paths ? new PathTable(link.paths, former, () => this.#newPath(entry), nowMs) : null
    former?.retire(entry.paths, nowMs)
    entry.isUnplugged = link?.carrier === false
    updateCarrier(entry)
  }

  #newPath(entry: PortEntry): LinkDirection {
    return new LinkDirection(
      this.#linkEnvironment,
      this.#target(entry.index, stage.path),
      (reason, start, length) =>
        this.drop(entry, reason === dropReason['link-loss'] ? dropReason['path-loss'] : reason, start, length)
    )
  }

  setReportedState(id: number, up: boolean): void {
    const entry = this.#byId.get(id)
    if (entry !== undefined) entry.isReportedUp = up
  }

  setGroups(id: number, groups: readonly number[] | null): void {
    const entry = this.#byId.get(id)
    if (entry !== undefined) entry.groups = groups
  }

  /** Returns whether the port with this index, or a capture of it, needs a flooded frame for this audience. */
  isListener(index: number, audience: number): boolean {
    const entry = this.#entries[index] ?? null
    return entry === null || entry.captures.machine.length > 0 || listensTo(entry.groups, audience)
  }

  /** Closes a port and returns it, or null if there is none. */
  remove(id: number): PortEntry | null {
    const entry = this.#byId.get(id)
    if (entry === undefined) return null
    this.#byId.delete(id)
    this.#entries[entry.index] = null
    this.#generation[entry.index] =
      ((this.#generation[entry.index] as number) + 1) % 2 ** (31 - indexBits - stageBits)
    entry.fromMachine.close()
    entry.toMachine.close()
    entry.paths?.retire(null, 0)
    entry.port?.close()
    entry.port = null
    return entry
  }

  closeAll(): void {
    for (const id of this.#byId.keys()) this.remove(id)
  }

  /** Time of the next poll or delayed frame; -Infinity while a port has more frames. */
  get deadlineMs(): number {
    if (this.#readable.length > 0) return -Infinity
    return Math.min(
      this.#pollAtMs,
      this.#delayed.nextDueMs,
      this.#waiting.deadlineMs,
      this.#linkMemory.deadlineMs
    )
  }

  /** Receives a batch from each port with frames. */
  receive(nowMs: number): void {
    if (nowMs >= this.#pollAtMs) this.#endPollInterval()
    const count = this.#readable.length
    for (let i = 0; i < count; i++) {
      const entry = this.#readable[i] as PortEntry
      entry.readable = false
      const mayHaveMore = this.#receiveFrom(entry, nowMs)
      if (mayHaveMore) this.#setReadable(entry)
    }
    removeFirst(this.#readable, count)
  }

  /** Forwards the delayed frames that are due. */
  release(nowMs: number): void {
    const delayed = this.#delayed
    const { frames } = delayed
    const { bursts } = this.#linkEnvironment
    this.#waiting.advance(nowMs)
    for (let slot = delayed.pop(nowMs); slot >= 0; slot = delayed.pop(nowMs)) {
      const target = frames.target(slot)
      const entry = this.#entries[(target >>> stageBits) & (maxPorts - 1)] ?? null
      const left = target & (2 ** stageBits - 1)
      const count = Math.max(1, bursts.count(slot))
      if (entry === null || this.#generation[entry.index] !== target >>> (indexBits + stageBits)) {
        this.#buffers.drops.add(dropReason['port-closed'], count)
      } else if (left === stage.path) {
        this.#sendFrame(entry, frames.offset(slot), frames.length(slot), nowMs)
      } else {
        const link = left === stage.fromMachine ? entry.fromMachine : entry.toMachine
        if (link.takesTime) addLateness(entry.lateness, count, nowMs - delayed.dueMs(slot), link.delayMs)
        if (bursts.count(slot) > 0) this.#forwardBurst(entry, link, slot)
        else this.#forward(entry, link, frames.offset(slot), frames.length(slot))
      }
      bursts.release(slot)
    }
    this.#linkMemory.trim(nowMs)
  }

  /** Sends the frame at `at`, after its offload header, to a port by its index. `senderAt`: the MAC of the port that sent it. */
  send(
    index: number,
    at: number,
    length: number,
    nowMs: number,
    filter: LanFilter | null = null,
    senderAt: number = at + 6
  ): void {
    const entry = this.#entries[index] ?? null
    if (entry === null) return this.#buffers.drops.add(dropReason['port-closed'])
    const start = at - offloadHeaderBytes
    const refusal = filter === null ? null : filter.toPort(entry, at, length, nowMs)
    if (refusal === 'ignored') return
    if (refusal !== null) return this.drop(entry, refusal, start, length + offloadHeaderBytes)
    const { memory, splitter } = this.#buffers
    const path = entry.paths?.pathOf(memory.view, at, length, senderAt)
    if (path !== undefined) return this.#sendOver(path, entry, start, length + offloadHeaderBytes, nowMs)
    const isOffloaded = hasOffload(memory.bytes, start)
    if ((isOffloaded || length >= bulkBytes) && entry.rawReader.noteTraffic(nowMs))
      this.#events.readerWanted(entry)
    const takesFrame =
      takesOffload(entry) && (entry.port?.takesLongUdp === true || !isLongUdp(memory.bytes, start))
    if (!isOffloaded || (takesFrame && entry.toMachine.isTransparent))
      return this.#sendFrame(entry, start, length + offloadHeaderBytes, nowMs)
    if (takesFrame && entry.toMachine.takesSegments(start))
      return this.#sendBursts(entry.toMachine, start, length + offloadHeaderBytes, nowMs)
    splitter.start(start, length + offloadHeaderBytes)
    while (splitter.next()) this.#sendFrame(entry, splitter.at, splitter.length, nowMs)
  }

  /** Counts a frame of a port as dropped. Its offload header is at `start`. */
  drop(entry: PortEntry, reason: DropIndex, start: number, length: number): void {
    entry.drops.add(reason)
    if (this.#events.probes.isActive) this.#see(entry, 'dropped', start, length)
  }

  #sendOver(path: Path, entry: PortEntry, start: number, length: number, nowMs: number): void {
    if (path === 'cut') return this.drop(entry, dropReason.partition, start, length)
    const { memory, splitter } = this.#buffers
    const send = (at: number, bytes: number): void => {
      if (this.#passesLink(path, at, bytes, nowMs)) this.#sendFrame(entry, at, bytes, nowMs)
    }
    if (!hasOffload(memory.bytes, start)) return send(start, length)
    splitter.start(start, length)
    while (splitter.next()) send(splitter.at, splitter.length)
  }

  #sendFrame(entry: PortEntry, start: number, length: number, nowMs: number): void {
    if (entry.toMachine.isTransparent || this.#passesLink(entry.toMachine, start, length, nowMs))
      this.#write(entry, start, length)
  }

  #sendBursts(link: LinkDirection, start: number, length: number, nowMs: number): void {
    link.sendSegments(nowMs, start, length)
    this.#waiting.update(link)
  }

  /** Forwards a burst that leaves a link. Divides it if a capture or a raw reader has started since it entered. */
  #forwardBurst(entry: PortEntry, link: LinkDirection, slot: number): void {
    const { bursts, splitter } = this.#linkEnvironment
    bursts.assemble(slot)
    const staysWhole = link === entry.fromMachine ? !isCaptured(entry) : takesOffload(entry)
    if (staysWhole) return this.#forward(entry, link, bursts.at, bursts.length)
    splitter.start(bursts.at, bursts.length)
    while (splitter.next()) this.#forward(entry, link, splitter.at, splitter.length)
  }

  #forward(entry: PortEntry, link: LinkDirection, start: number, length: number): void {
    if (link === entry.toMachine) this.#write(entry, start, length)
    else this.#events.frame(entry, start + offloadHeaderBytes, length - offloadHeaderBytes)
  }

  /** Ends a turn: each used port notifies its machine once. */
  flush(): void {
    if (this.#combined !== null) this.#writeCombined()
    for (const entry of this.#touched) {
      entry.touched = false
      entry.port?.flush()
    }
    removeFirst(this.#touched, this.#touched.length)
  }

  #receiveFrom(entry: PortEntry, nowMs: number): boolean {
    const { arena, arenaAt, memory, splitter, fromMachine } = this.#buffers
    if (entry.port === null) return false
    arena.end = arenaAt
    arena.count = 0
    const count = entry.port.receive(arena, portBatch)
    if (count > 0) this.#touch(entry)
    if (entry.port.isPolled === true) this.#pollLater(entry, nowMs)
    const passesOffload = entry.fromMachine.isTransparent && !isCaptured(entry)
    const passesBursts = !isCaptured(entry) && !this.#events.probes.isActive
    let bytes = 0
    for (let i = 0; i < count; i++) {
      const at = arena.offset[i] as number
      const length = arena.length[i] as number
      bytes += length - offloadHeaderBytes
      const isWhole = length >= offloadHeaderBytes + ethernetHeaderBytes
      if (!isWhole || !checkOffload(memory.bytes, memory.view, at, length)) {
        entry.drops.add(dropReason['bad-frame'])
      } else if (passesOffload) {
        if (fromMachine.add(at, length)) continue
        const hadPackets = this.#receiveCombined(entry, nowMs)
        if (!hadPackets || !fromMachine.add(at, length)) this.#receiveFrame(entry, at, length, nowMs)
      } else if (!hasOffload(memory.bytes, at)) {
        this.#receiveFrame(entry, at, length, nowMs)
      } else if (passesBursts && entry.fromMachine.takesSegments(at)) {
        this.#sendBursts(entry.fromMachine, at, length, nowMs)
      } else {
        splitter.start(at, length)
        while (splitter.next()) this.#receiveFrame(entry, splitter.at, splitter.length, nowMs)
      }
    }
    this.#receiveCombined(entry, nowMs)
    this.#count(entry, counter.txFrames, count, bytes)
    return count === portBatch
  }

  /** Handles the UDP packets that the machine has sent in sequence; returns whether there were any. */
  #receiveCombined(entry: PortEntry, nowMs: number): boolean {
    const { fromMachine } = this.#buffers
    if (fromMachine.count === 0) return false
    fromMachine.finish()
    this.#receiveFrame(entry, fromMachine.at, fromMachine.length, nowMs)
    return true
  }

  #receiveFrame(entry: PortEntry, at: number, length: number, nowMs: number): void {
    if (this.#events.probes.isActive) this.#see(entry, 'sent', at, length)
    if (entry.captures.machine.length > 0)
      this.#events.captured(entry, 'outbound', at + offloadHeaderBytes, length - offloadHeaderBytes)
    if (entry.fromMachine.isTransparent || this.#passesLink(entry.fromMachine, at, length, nowMs))
      this.#events.frame(entry, at + offloadHeaderBytes, length - offloadHeaderBytes)
  }

  /** Applies the link's impairments. Returns true if the frame passes now; otherwise it is delayed or dropped. */
  #passesLink(link: LinkDirection, start: number, length: number, nowMs: number): boolean {
    const passes = link.send(nowMs, start, length)
    this.#waiting.update(link)
    return passes
  }

  /** Writes a frame to a machine, after all earlier frames. */
  #write(entry: PortEntry, start: number, length: number): void {
    if (entry.port === null) return entry.drops.add(dropReason['port-closed'])
    this.#touch(entry)
    const { toMachine } = this.#buffers
    if (this.#combined === entry && toMachine.add(start, length)) return
    if (this.#combined !== null) this.#writeCombined()
    if (
      entry.port.takesLongUdp === true &&
      entry.rawReader.isPresent === false &&
      toMachine.add(start, length)
    )
      this.#combined = entry
    else this.#writeNow(entry, start, length)
  }

  #writeCombined(): void {
    const { toMachine } = this.#buffers
    const entry = this.#combined as PortEntry
    this.#combined = null
    toMachine.finish()
    this.#writeNow(entry, toMachine.at, toMachine.length)
  }

  #writeNow(entry: PortEntry, start: number, length: number): void {
    if (entry.port === null) return entry.drops.add(dropReason['port-closed'])
    const { arena, memory } = this.#buffers
    const isSent = entry.port.send(arena, start, length)
    if (this.#events.probes.isActive) this.#see(entry, isSent ? 'received' : 'dropped', start, length)
    if (!isSent) return
    const packets = isLongUdp(memory.bytes, start) ? countSegments(memory.view, start, length) : 1
    const bytes = length - offloadHeaderBytes + (packets - 1) * headersLength(memory.view, start)
    this.#count(entry, counter.rxFrames, packets, bytes)
    if (entry.captures.machine.length > 0)
      this.#events.captured(entry, 'inbound', start + offloadHeaderBytes, length - offloadHeaderBytes)
  }

  /** Shows the probes a frame whose offload header is at `start`. A dropped frame was counted just before. */
  #see(entry: PortEntry, point: 'sent' | 'received' | 'dropped', start: number, length: number): void {
    const { lan, mac: port, drops } = entry
    const place =
      point === 'dropped' ? { point, port, reason: drops.takeLatest() ?? 'port-closed' } : { point, port }
    this.#events.probes.see(lan, place, start + offloadHeaderBytes, length - offloadHeaderBytes)
  }

  #count(entry: PortEntry, at: number, frames: number, bytes: number): void {
    addTraffic(entry, at, frames, bytes)
    this.moderation.add(frames, bytes)
  }

  #touch(entry: PortEntry): void {
    if (entry.touched) return
    entry.touched = true
    this.#touched.push(entry)
  }

  #pollLater(entry: PortEntry, nowMs: number): void {
    if (this.#polled.size === 0) this.#pollAtMs = nowMs + pollIntervalMs
    this.#polled.add(entry)
  }

  #endPollInterval(): void {
    this.#pollAtMs = Infinity
    for (const entry of this.#polled) this.#setReadable(entry)
    this.#polled.clear()
  }

  #setReadable(entry: PortEntry): void {
    if (entry.readable) return
    entry.readable = true
    this.#readable.push(entry)
  }

  /** Packs generation, index and {@link stage} into a number. */
  #target(index: number, stageNumber: number): number {
    return (
      ((this.#generation[index] as number) << (indexBits + stageBits)) | (index << stageBits) | stageNumber
    )
  }

  #freeIndex(): number {
    const free = this.#entries.indexOf(null)
    const index = free >= 0 ? free : this.#entries.length
    if (index >= maxPorts) throw new RangeError(`more than ${maxPorts} ports`)
    return index
  }
}

function linkOf(entry: PortEntry, direction: LinkDirectionName): LinkDirection {
  return direction === 'send' ? entry.fromMachine : entry.toMachine
}

/** Keeps the array's memory. Setting its `length` would free that, and allocate it again in the next turn. */
function removeFirst(entries: PortEntry[], count: number): void {
  for (let i = count; i < entries.length; i++) entries[i - count] = entries[i] as PortEntry
  for (let i = 0; i < count; i++) entries.pop()
}

function isCaptured({ captures }: PortEntry): boolean {
  return captures.machine.length + captures.lan.length > 0
}

/** Returns whether the machine may get frames with offload at present. */
function takesOffload({ port, rawReader, captures }: PortEntry): boolean {
  return port?.takesOffload === true && rawReader.isPresent === false && captures.machine.length === 0
}

function addLateness(lateness: Lateness, frames: number, lateMs: number, delayMs: number): void {
  lateness.frames += frames
  lateness.lateMs += frames * lateMs
  lateness.delayMs += frames * delayMs
}

function settingsOf(link: PortImpairment, direction: LinkDirectionName): LinkImpairment {
  const { trace, seed = null, paths: _, ...others } = { ...link, ...link[direction] }
  return {
    ...noImpairment,
    ...others,
    trace: trace === undefined ? null : { key: trace, ...decodeTrace(trace) },
    seed: seed === null || direction === 'send' ? seed : seedFor(seed, 'back')
  }
}

/** Returns whether a link is cut, or its interface is down. A closed port does not count: its machine still boots, or has moved. */
export function isDown({ claim, isUnplugged, isReportedUp, port }: PortEntry): boolean {
  return claim !== null && (isUnplugged || !(port?.isInterfaceUp?.() ?? isReportedUp))
}

/** Shows the machine the carrier that results from its link and from the other end of its cable. */
export function updateCarrier(entry: PortEntry): void {
  const hasCarrier = !entry.isUnplugged && !entry.isOtherEndDown
  if (hasCarrier !== entry.hasCarrier) entry.port?.setCarrier?.(hasCarrier)
  entry.hasCarrier = hasCarrier
}

/** Counts frames that the kernel has passed from one port to another. */
export function countCached(from: PortEntry, to: PortEntry, frames: number, bytes: number): void {
  addTraffic(from, counter.txFrames, frames, bytes)
  addTraffic(to, counter.rxFrames, frames, bytes)
}

/** Adds frames and their bytes to the two counters that begin at `at`. */
function addTraffic({ counters }: PortEntry, at: number, frames: number, bytes: number): void {
  counters[at] = (counters[at] as number) + frames
  counters[at + 1] = (counters[at + 1] as number) + bytes
}
