/**
 * All trunks of a worker, which share one socket. Dispatches received datagrams to the trunks and sends queued ones.
 */
import { type ControlItem, controlType, encodePort, readControlItems } from '#frame/trunk/control.ts'
import {
  datagramOverheadBytes,
  datagramType,
  isDatagram,
  maxDatagramBytes,
  relayKeyBytes
} from '#frame/trunk/datagram.ts'
import { dropReason } from '#frame/drops.ts'
import type { Packer } from '#frame/trunk/packer.ts'
import { FragmentPool } from '#frame/trunk/fragment-pool.ts'
import type { HostKey } from '#core/base/ids.ts'
import { errno } from '#syscalls/libc.ts'
import type { Ip } from '#syscalls/sockets/socket-address.ts'
import type { Command, TrunkReport, TrunkSessionParams } from '../base/contract.ts'
import { fragmentSlots, type Buffers } from '../base/buffers.ts'
import { type DatagramOrigin, handleControl } from './control-receiver.ts'
import { sendEnclosed } from './enclosed-datagrams.ts'
import { readKey } from '../base/host-key.ts'
import { Neighbours } from './neighbours.ts'
import type { PassedFrame } from '../threads/passed-frames.ts'
import { ReceivedDatagrams } from './received-datagrams.ts'
import { isIndirect, relayIp } from '#frame/paths/path-candidate.ts'
import type { DatagramRun, MessageHandler } from '../threads/thread-links.ts'
import type { TrunkSession } from '../crypto/trunk-session.ts'
import { Trunk, type TrunkEnvironment } from './trunk.ts'
import { plaintextAt, type TrunkSocket } from './trunk-socket.ts'
import { UplinkQueue } from './uplink-queue.ts'

/** Minimum interval between two `alive` events of a peer. */
export const aliveIntervalMs = 10
/** Maximum number of batches received per turn, so that ports also get processor time. */
const maxBatches = 8
/** Maximum number of entries of the error queue that are read per turn. */
const maxErrors = 64
/** Retry interval for frames that wait for the uplink: no event reports free space. */
const uplinkPollMs = 1
/** Interval at which the main thread learns that a shortcut or a relayed path still needs its trunk. */
const useReportMs = 5_000

/** Notifications of the trunks to the loop. */
export interface TrunkEvents {
  frame(trunk: Trunk, tag: number, at: number, length: number): void
  /** A message of a vLAN, or for the daemon. */
  message(peer: HostKey, item: ControlItem): void
  alive(peer: HostKey): void
  refused(peer: HostKey): void
  changed(trunk: Trunk, up: boolean, fresh: boolean): void
  searchChanged(trunk: Trunk): void
  answersChanged(trunk: Trunk): void
  delayChanged(trunk: Trunk): void
  sessionNeeded(peer: HostKey): void
  trunkUsed(peer: HostKey): void
  /** The neighbours of this host or of a peer changed. */
  neighboursChanged(): void
}

export class Trunks implements TrunkEnvironment {
  readonly buffers: Buffers
  readonly wire: TrunkSocket
  readonly uplink: UplinkQueue
  readonly pool: FragmentPool
  readonly random: () => number
  readonly #neighbours = new Neighbours()
  readonly ownDataPort: readonly ControlItem[]
  nowMs = 0
  unstalledMs = 0
  stallMs = 0
  stalledAtMs: number = -Infinity
  /** Whether this host forwards datagrams that one peer sealed for another. */
  relays = true

  readonly #self: HostKey
  readonly #events: TrunkEvents
  readonly #byPeer = new Map<HostKey, Trunk>()
  /** By trunk index. */
  readonly #all: Trunk[] = []
  readonly #byReceiver = new Map<number, { readonly trunk: Trunk; readonly session: TrunkSession }>()
  /** Packers with an open datagram. */
  readonly #open: Packer[] = []
  /** Data datagrams, which are decrypted together. */
  readonly #received = new ReceivedDatagrams()
  /** A datagram that is handled before the next one is decrypted, because it may end a session. */
  readonly #single = new ReceivedDatagrams()
  readonly #fromThreads: MessageHandler = {
    datagrams: (run) => this.#handlePassedDatagrams(run),
    frame: (frame, at, length) => this.#handlePassedFrame(frame, at, length)
  }
  #deadlineMs = -Infinity
  #backupUplinks: readonly number[] = []
  /** When the batch that is being handled was received, for the rates of paths. */
  #receivedMs = 0
  /** Whether that batch has a control datagram. */
  #hasControl = false

  constructor(self: HostKey, buffers: Buffers, wire: TrunkSocket, random: () => number, events: TrunkEvents) {
    this.#self = self
    this.buffers = buffers
    this.wire = wire
    this.uplink = new UplinkQueue(wire.fd, buffers)
    this.random = random
    this.#events = events
    const { ownPort } = wire
    this.ownDataPort =
      ownPort === null ? [] : [{ type: controlType.dataPort, lan: 0, body: encodePort(ownPort) }]
    this.pool = new FragmentPool(buffers.fragmentsAt, fragmentSlots, maxDatagramBytes)
  }

  /** The hosts at the site of this host. */
  get neighbours(): ReadonlySet<HostKey> {
    return this.#neighbours.hosts
  }

  get encodedNeighbours(): Uint8Array {
    return this.#neighbours.encoded
  }

  /** Returns the trunk to a peer. A new one has no session yet, but can assign tags. */
  toPeer(peer: HostKey): Trunk {
    let trunk = this.#byPeer.get(peer)
    if (trunk === undefined) {
      trunk = new Trunk(this.#all.length, this.#self, peer, this)
      trunk.paths.setBackupUplinks(this.#backupUplinks, this.unstalledMs)
      this.#all.push(trunk)
      this.#byPeer.set(peer, trunk)
    }
    return trunk
  }

  /** Sends a frame through a trunk. `threads` are those that send the frames of its vLAN; empty: only this one. */
  sendFrame(
    trunk: Trunk,
    tag: number,
    at: number,
    length: number,
    source: number,
    threads: readonly number[]
  ): void {
    const frame = { peer: trunk.peer, tag, source }
    const isPassed = threads.length > 1 && this.wire.links?.passToSender(threads, frame, at, length) === true
    if (!isPassed) trunk.send(tag, at, length, source)
  }

  /** Returns the trunk to a peer, if it exists. */
  find(peer: HostKey): Trunk | undefined {
    return this.#byPeer.get(peer)
  }

  /** Returns whether the kernel of a peer has refused a datagram, and none has arrived since. */
  isRefused(peer: HostKey): boolean {
    const trunk = this.find(peer)
    return trunk?.up === true && trunk.lastContactMs === -Infinity
  }

  byIndex(index: number): Trunk {
    const trunk = this.#all[index]
    if (trunk === undefined) throw new RangeError(`no trunk ${index}`)
    return trunk
  }

  addSession(session: TrunkSessionParams): void {
    const trunk = this.toPeer(session.peer)
    for (const other of this.#all) if (other.up) this.#offerRelay(other, trunk)
    trunk.addSession(session)
    this.deadlineChanged()
  }

  addPaths({ peer, paths }: Extract<Command, { kind: 'trunk-paths' }>): void {
    this.toPeer(peer).addPaths(paths)
    this.deadlineChanged()
  }

  setBackupUplinks(uplinks: readonly number[]): void {
    this.#backupUplinks = uplinks
    for (const trunk of this.#all) trunk.paths.setBackupUplinks(uplinks, this.unstalledMs)
    this.deadlineChanged()
  }

  renew(peer: HostKey, authForMs: number): void {
    this.toPeer(peer).renew(authForMs)
    this.deadlineChanged()
  }

  noteUse(peer: HostKey): void {
    const trunk = this.toPeer(peer)
    if (this.nowMs - trunk.useReportedMs < useReportMs) return
    trunk.useReportedMs = this.nowMs
    this.#events.trunkUsed(peer)
  }

  /** Sets which trunks probe rarely. */
  setResting(rest: { isResting(peer: HostKey): boolean }): void {
    for (const trunk of this.#all) {
      if (rest.isResting(trunk.peer) === trunk.paths.isResting) continue
      trunk.setResting(!trunk.paths.isResting)
      this.deadlineChanged()
    }
  }

  measureRate(peer: HostKey): void {
    this.#byPeer.get(peer)?.measureRate()
    this.deadlineChanged()
  }

  remove(peer: HostKey): void {
    this.#byPeer.get(peer)?.close(true)
  }

  /** Ends all sessions at once and requests new ones. No further datagram is sent with the old keys. */
  renewAll(): void {
    for (const trunk of this.#all) if (trunk.hasSession) trunk.expire(false)
    this.deadlineChanged()
  }

  closeAll(): void {
    for (const trunk of this.#all) trunk.close(true)
    this.wire.flush()
  }

  reports(): TrunkReport[] {
    return this.#all.filter((trunk) => trunk.hasSession).map((trunk) => trunk.report())
  }

  // A turn: begin, receive, tick, send.

  /** Sets the time of this turn. The stall-compensated clock is `stallMs` behind `nowMs`. */
  begin(nowMs: number, stallMs: number): void {
    // Recompute the deadlines, because those on the stall-compensated clock have moved.
    if (stallMs !== this.stallMs) {
      this.deadlineChanged()
      this.stalledAtMs = nowMs - stallMs
    }
    this.nowMs = nowMs
    this.stallMs = stallMs
    this.unstalledMs = nowMs - stallMs
    this.uplink.nowMs = nowMs
  }

  /** Receives the queued datagrams. Handles the control datagrams of each batch first. */
  receive(): void {
    for (const fd of this.wire.sockets) this.#receiveFrom(fd)
    this.#reportAllAlive()
  }

  #receiveFrom(fd: number): void {
    const { received } = this.wire
    for (let batch = 0; batch < maxBatches; batch++) {
      const count = received.receive(fd)
      if (count === 0) break
      this.#receivedMs = performance.now()
      this.#hasControl = false
      if (this.wire.links !== null)
        for (let slot = 0; slot < count; slot++) this.wire.links.passOn(this.#runOf(slot))
      for (let slot = 0; slot < count; slot++) this.#addRun(this.#runOf(slot), true)
      for (let slot = 0; slot < count; slot++) this.#addRun(this.#runOf(slot), false)
      this.#handle(this.#received)
      if (count < received.slots) break
      // After a takeover all edges answer at once. The frames of the first ones must not wait for the answers of the rest.
      if (this.#hasControl) this.flushData()
    }
  }

  /** Receives what other forwarding threads passed on. */
  receivePassed(): void {
    const { links } = this.wire
    for (let message = 0; message < maxBatches && links?.receive(this.#fromThreads) === true; message++)
      continue
    this.#reportAllAlive()
  }

  #handlePassedDatagrams(run: DatagramRun): void {
    this.#receivedMs = performance.now()
    if (run.bytes === 0) this.#handleRefusal(run.ip, run.port)
    for (const control of [true, false]) this.#addRun(run, control)
    this.#handle(this.#received)
  }

  /** Handles a frame from another forwarding thread: forwards or sends it. */
  #handlePassedFrame(
    { peer, tag, thread, isReceived, source }: PassedFrame,
    at: number,
    length: number
  ): void {
    const trunk = this.toPeer(peer)
    if (isReceived) this.#events.frame(trunk, tag, at, length)
    else trunk.send(((thread + 1) << 16) | tag, at, length, source)
  }

  /** Reads the socket's error queue. */
  receiveErrors(): void {
    const { errors, fd } = this.wire
    for (let i = 0; i < maxErrors && errors.next(fd); i++) {
      if (errors.error !== errno.ECONNREFUSED) continue
      this.wire.links?.passOnRefusal(errors.ip, errors.port)
      this.#handleRefusal(errors.ip, errors.port)
    }
  }

  #handleRefusal(ip: Ip, port: number): void {
    for (const trunk of this.#all) {
      const path = trunk.paths.current
      if (path === null || path.ip !== ip || (path.port !== port && trunk.dataPort.on(path) !== port))
        continue
      // On an indirect path, the relay refused the datagram, not the peer.
      if (isIndirect(path)) continue
      // Report received datagrams before the ICMP error, whatever the minimum interval. The kernel rate-limits these errors.
      if (trunk.received) this.#reportAlive(trunk)
      trunk.lastContactMs = -Infinity
      this.#events.refused(trunk.peer)
    }
  }

  /** Time of the next {@link tick}, in real time. */
  get deadlineMs(): number {
    if (this.#deadlineMs === -Infinity) {
      let deadline = Infinity
      for (const trunk of this.#all) deadline = Math.min(deadline, trunk.deadlineMs)
      this.#deadlineMs = deadline
    }
    return this.uplink.isWaiting ? Math.min(this.#deadlineMs, this.nowMs + uplinkPollMs) : this.#deadlineMs
  }

  tick(): void {
    if (this.nowMs < this.deadlineMs) return
    for (const trunk of this.#all) {
      if (this.nowMs < trunk.deadlineMs) continue
      trunk.tick()
      this.#neighbours.update(trunk.peer, trunk.directRoundTripMs)
    }
    this.deadlineChanged()
  }

  /** Deadlines may have changed. */
  deadlineChanged(): void {
    this.#deadlineMs = -Infinity
  }

  /** Ends a turn: sends control datagrams first, then data. */
  send(): void {
    if (this.#neighbours.encodeChanges()) this.#reportNeighbours()
    for (const trunk of this.#all) trunk.control.sendQueued()
    this.uplink.release((trunk, tag, start, length) => this.byIndex(trunk).sendNow(tag, start, length))
    this.flushData()
    this.wire.links?.flush()
    this.uplink.endTurn()
  }

  flushData(): void {
    for (const packer of this.#open) packer.flush()
    this.#open.length = 0
    this.wire.flush()
    this.uplink.remeasure()
  }

  // TrunkEnvironment, for the trunks.

  frame(trunk: Trunk, tag: number, at: number, length: number): void {
    if (tag <= 0xffff) this.#events.frame(trunk, tag, at, length)
    else this.wire.links?.passToOwner((tag >>> 16) - 1, { peer: trunk.peer, tag: tag & 0xffff }, at, length)
  }

  changed(trunk: Trunk, up: boolean, fresh: boolean): void {
    this.deadlineChanged()
    this.#neighbours.update(trunk.peer, trunk.directRoundTripMs)
    for (const other of up ? this.#all : []) this.#offerRelay(trunk, other)
    this.#events.changed(trunk, up, fresh)
  }

  searchChanged(trunk: Trunk): void {
    this.#events.searchChanged(trunk)
  }

  answersChanged(trunk: Trunk): void {
    this.#events.answersChanged(trunk)
  }

  delayChanged(trunk: Trunk): void {
    this.#events.delayChanged(trunk)
  }

  sessionNeeded(trunk: Trunk): void {
    this.#events.sessionNeeded(trunk.peer)
  }

  addReceiver(index: number, trunk: Trunk, session: TrunkSession): void {
    this.#byReceiver.set(index, { trunk, session })
  }

  removeReceiver(index: number): void {
    this.#byReceiver.delete(index)
  }

  opened(packer: Packer): void {
    if (!this.#open.includes(packer)) this.#open.push(packer)
  }

  relay(relay: number, to: HostKey, at: number, length: number): void {
    const trunk = this.#all[relay]
    if (trunk !== undefined) sendEnclosed(trunk, to, at, length)
  }

  nextDirect(after: number): number | null {
    const all = this.#all
    for (let step = 1; step <= all.length; step++) {
      const trunk = all[(after + step) % all.length] as Trunk
      if (trunk.up && trunk.direct) return trunk.index
    }
    return null
  }

  isOnBackup(trunk: number): boolean {
    return this.#all[trunk]?.isOnBackup === true
  }

  peerOf(trunk: number): HostKey {
    return this.byIndex(trunk).peer
  }

  neighboursChanged(): void {
    this.#events.neighboursChanged()
  }

  /** Reports changed neighbours to all peers at once. Probes repeat them. */
  #reportNeighbours(): void {
    for (const trunk of this.#all)
      if (trunk.up) trunk.control.queue(controlType.neighbours, 0, this.encodedNeighbours)
    this.#events.neighboursChanged()
  }

  #offerRelay(relay: Trunk, trunk: Trunk): void {
    if (relay !== trunk) trunk.paths.addRelay(relay.index, this.unstalledMs)
  }

  /** Returns the datagrams of a received message. */
  #runOf(slot: number): DatagramRun {
    const { received } = this.wire
    return {
      at: received.at(slot),
      bytes: received.length(slot),
      segment: received.segment(slot),
      ip: received.ip(slot),
      port: received.port(slot)
    }
  }

  /** Adds datagrams: only the control datagrams, which are handled at once, or only all others. */
  #addRun({ at: start, bytes, segment, ip, port }: DatagramRun, control: boolean): void {
    const { bytes: memory } = this.buffers.memory
    const end = start + bytes
    for (let at = start; at < end; at += segment) {
      if ((memory[at] === datagramType.control) !== control || this.wire.links?.isForeign(at) === true)
        continue
      const length = Math.min(segment, end - at)
      if (control) this.#handleSingle(at, length, ip, port)
      else this.#add(this.#received, at, length, ip, port)
    }
  }

  #handleSingle(at: number, length: number, ip: Ip, port: number): void {
    this.#add(this.#single, at, length, ip, port)
    this.#handle(this.#single)
  }

  /** Adds a datagram to a batch, and handles a full batch first. */
  #add(batch: ReceivedDatagrams, at: number, length: number, ip: Ip, port: number): void {
    if (batch.isFull) this.#handle(batch)
    const { view } = this.buffers.memory
    const owner = isDatagram(view, at, length) ? this.#byReceiver.get(view.getUint32(at + 4)) : undefined
    if (owner === undefined) return this.buffers.drops.add(dropReason['no-session'])
    if (!batch.add(owner.trunk, owner.session, at, length, ip, port, this.nowMs)) owner.trunk.reject()
  }

  /** Decrypts and handles the datagrams of a batch. */
  #handle(batch: ReceivedDatagrams): void {
    const count = batch.decrypt()
    for (let index = 0; index < count; index++) {
      const trunk = batch.trunk[index] as Trunk
      if (batch.accept(index, this.nowMs)) this.#handleDatagram(batch, index, trunk)
      else trunk.reject()
    }
  }

  #handleDatagram(batch: ReceivedDatagrams, index: number, trunk: Trunk): void {
    const session = batch.session[index] as TrunkSession
    const at = batch.at[index] as number
    const ip = batch.ip[index] as Ip
    const port = batch.port[index] as number
    const start = plaintextAt(at)
    const bytes = batch.length[index] as number
    const plain = bytes - datagramOverheadBytes
    const type = this.buffers.memory.bytes[at]
    trunk.noteReceived(session, ip, port, type === datagramType.data)
    switch (type) {
      case datagramType.data:
        return trunk.unpack(start, plain)
      case datagramType.control:
        return this.#handleControl(trunk, { session, ip, port, bytes, receivedMs: this.#receivedMs }, start)
      case datagramType.repair:
        return trunk.repair(start, plain)
      case datagramType.relay:
        return this.#forwardRelay(trunk, start, plain)
      default:
        return this.#handleRelayed(trunk, ip, start, plain)
    }
  }

  /** Forwards a datagram that one peer sealed for another peer. */
  #forwardRelay(from: Trunk, at: number, length: number): void {
    if (length <= relayKeyBytes) return this.buffers.drops.add(dropReason['bad-datagram'])
    const to = this.#byPeer.get(readKey(this.buffers.memory.view, at))
    // Both trunks of a relayed path stay open, because answers come the other way.
    if (this.relays && to?.up === true) this.noteUse(from.peer)
    if (this.relays && to !== undefined && to !== from)
      sendEnclosed(to, null, at + relayKeyBytes, length - relayKeyBytes)
    else if (this.buffers.memory.bytes[at + relayKeyBytes] === datagramType.data)
      this.buffers.drops.add(dropReason['no-trunk'])
  }

  /** Handles a datagram that a third host sealed. Nothing is relayed twice. */
  #handleRelayed(relay: Trunk, ip: Ip, at: number, length: number): void {
    const type = this.buffers.memory.bytes[at]
    this.noteUse(relay.peer)
    const isEnclosed = type === datagramType.relay || type === datagramType.relayed
    if (ip !== relayIp && !isEnclosed) this.#handleSingle(at, length, relayIp, relay.index)
    else this.buffers.drops.add(dropReason['bad-datagram'])
  }

  #handleControl(trunk: Trunk, origin: DatagramOrigin, at: number): void {
    const { bytes, view } = this.buffers.memory
    const items = readControlItems(bytes, view, at, origin.bytes - datagramOverheadBytes) ?? []
    this.#hasControl = true
    this.deadlineChanged()
    handleControl(trunk, items, origin, (item) => this.#events.message(trunk.peer, item))
  }

  #reportAllAlive(): void {
    for (const trunk of this.#all)
      if (trunk.received && this.nowMs - trunk.aliveReportedMs >= aliveIntervalMs) this.#reportAlive(trunk)
  }

  #reportAlive(trunk: Trunk): void {
    trunk.received = false
    trunk.aliveReportedMs = this.nowMs
    this.#events.alive(trunk.peer)
  }
}
