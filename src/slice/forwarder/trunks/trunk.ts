/** The trunk to one peer: keeps its sessions and its path, and reports when it can be used. */
import { type ControlItem, controlType, probeBytes, type TrafficCounters } from '#frame/trunk/control.ts'
import { dropReason } from '#frame/drops.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { type FrameSink, Unpacker } from '#frame/trunk/unpacker.ts'
import type { HostKey } from '#core/base/ids.ts'
import { formatEndpoint, type Ip, parseIp } from '#syscalls/sockets/socket-address.ts'
import type { TrunkReport, TrunkSessionParams } from '../base/contract.ts'
import { ControlSender } from './control-sender.ts'
import { DataPort } from '#frame/paths/data-port.ts'
import { PathMtu } from '#frame/paths/path-mtu.ts'
import { FrameSender } from './frame-sender.ts'
import { PathMeasurements } from './path-measurements.ts'
import { SessionSet } from '../crypto/session-set.ts'
import { TagSpace } from './tags.ts'
import type { TrunkContext, TrunkServices } from './trunk-context.ts'
import { TrunkFec } from './trunk-fec.ts'
import { TrunkSession } from '../crypto/trunk-session.ts'
import {
  type PathCandidate,
  isAnswering,
  isIndirect,
  isOwnBackup,
  isEnclosed
} from '#frame/paths/path-candidate.ts'
import { type FoundPath, UnderlayPaths } from '#frame/paths/underlay-paths.ts'
import { randomNonce } from '../crypto/nonce.ts'

/** Interval at which a new session is requested while the trunk has no path. */
export const sessionRetryMs = 5_000
/** Missed probes in a row after which a peer is no longer a neighbour. A single probe may get lost. */
const missedByNeighbours = 2
/** Each datagram for the daemon waits in a queue of the main thread, which a peer must not flood. */
const maxDaemonDatagramsPerSecond = 4_096

/** The services of a worker, and its notifications by trunks. */
export interface TrunkEnvironment extends TrunkServices {
  /** Handles a received frame. */
  frame(trunk: Trunk, tag: number, at: number, length: number): void
  /** A path was found or lost. `fresh`: it belongs to a new session. */
  changed(trunk: Trunk, up: boolean, fresh: boolean): void
  /** {@link Trunk.needsSearch} changed. */
  searchChanged(trunk: Trunk): void
  /** {@link Trunk.isAnswering} or {@link Trunk.isOverdue} changed. */
  answersChanged(trunk: Trunk): void
  /** {@link Trunk.baseRoundTripMs} changed. */
  delayChanged(trunk: Trunk): void
  /** When the stall-compensated clock last left out a stall, by that clock. */
  readonly stalledAtMs: number
  /** The trunk needs a new session. */
  sessionNeeded(trunk: Trunk): void
  /** Adds or removes a receiver index, which assigns received datagrams to their session. */
  addReceiver(index: number, trunk: Trunk, session: TrunkSession): void
  removeReceiver(index: number): void
  /** Returns the next trunk after an index that has a direct path, in a cycle; null: none has. */
  nextDirect(after: number): number | null
  /** Returns {@link Trunk.isOnBackup} of the trunk with an index. */
  isOnBackup(trunk: number): boolean
  /** The neighbours of a peer changed. */
  neighboursChanged(): void
}

export class Trunk implements FrameSink, TrunkContext {
  readonly index: number
  readonly peer: HostKey
  readonly tags: TagSpace
  readonly env: TrunkEnvironment
  readonly sessions: SessionSet
  readonly paths: UnderlayPaths
  readonly control: ControlSender
  readonly measurements: PathMeasurements
  readonly dataPort: DataPort = new DataPort(randomNonce)
  readonly repairs: TrunkFec
  /** When the peer was last reported alive to the elections. */
  aliveReportedMs: number = -Infinity
  /** Whether a datagram arrived since that report. */
  received = false
  /** When the main thread last learnt that the trunk is in use. */
  useReportedMs: number = -Infinity
  /** When the last datagram arrived, on the stall-compensated clock; -Infinity: the peer's kernel refused one since. */
  lastContactMs: number = -Infinity
  /** The hosts at the peer's site; null: the peer has not reported them. */
  neighbours: ReadonlySet<HostKey> | null = null
  up = false
  /** Whether its path has answered the last probe. */
  isAnswering = false
  /** Whether the answer is late to a probe that has followed a frame. */
  isOverdue = false
  /** Whether it has a direct path, without a relay. */
  direct = false
  /** Whether the daemon should look for further paths. */
  needsSearch = true
  /** The shortest recent round trip of the path in use, or of the last one; 0: none is known. */
  baseRoundTripMs = 0

  readonly #frames: FrameSender
  readonly #unpacker: Unpacker
  #requestAtMs = Infinity
  #rxFrames = 0
  #rxBytes = 0
  #rejected = 0
  #daemonDatagrams = { second: 0, count: 0 }

  constructor(index: number, self: HostKey, peer: HostKey, env: TrunkEnvironment) {
    this.index = index
    this.peer = peer
    this.tags = new TagSpace(self, peer, env.random)
    this.env = env
    this.sessions = new SessionSet(({ localIndex }) => env.removeReceiver(localIndex))
    this.paths = new UnderlayPaths(
      env.random,
      randomNonce,
      (after) => env.nextDirect(after),
      (relay) => env.isOnBackup(relay)
    )
    const mtu = new PathMtu(randomNonce)
    this.control = new ControlSender(this, mtu)
    this.measurements = new PathMeasurements(this.control, mtu)
    this.repairs = new TrunkFec(env.buffers.memory)
    this.#frames = new FrameSender(this, mtu, this.repairs)
    const { bytes, view } = env.buffers.memory
    this.#unpacker = new Unpacker(bytes, view, env.pool, env.buffers.assemblyAt, this, env.buffers.drops)
  }

  /** Whether the trunk has a current or a pending session. */
  get hasSession(): boolean {
    return !this.sessions.isEmpty
  }

  /** Whether the frames leave this host through a further uplink. */
  get isOnBackup(): boolean {
    return this.paths.current !== null && isOwnBackup(this.paths.current)
  }

  /** Counts a datagram for the daemon, and returns whether it is within the limit. */
  admitsDaemonDatagram(): boolean {
    const second = Math.floor(this.env.nowMs / 1_000)
    if (second !== this.#daemonDatagrams.second) this.#daemonDatagrams = { second, count: 0 }
    return ++this.#daemonDatagrams.count <= maxDaemonDatagramsPerSecond
  }

  /** Adds a new session, which replaces the current one when the peer uses it. */
  addSession(keys: TrunkSessionParams): void {
    const { nowMs, unstalledMs } = this.env
    const session = new TrunkSession(this.env.buffers.memory, keys, nowMs)
    this.sessions.add(session)
    this.env.addReceiver(session.localIndex, this, session)
    this.#requestAtMs = nowMs + sessionRetryMs
    const addresses = []
    for (const candidate of keys.candidates) {
      const ip = parseIp(candidate.ip)
      if (ip !== null && !isEnclosed({ ip }) && candidate.port > 0 && candidate.port < 65_536)
        addresses.push({ ip, port: candidate.port })
    }
    this.paths.setAnnounced(addresses, unstalledMs)
  }

  /**
   * Extends the time for which the daemons authorise the session. 0 ends the session at once, before another datagram
   * is sent.
   */
  renew(authForMs: number): void {
    if (authForMs === 0 && this.hasSession) return this.expire(false)
    this.sessions.renew(this.env.nowMs + authForMs)
  }

  setResting(isResting: boolean): void {
    this.paths.setResting(isResting, this.env.unstalledMs)
    this.measurements.mtu.isResting = isResting
  }

  /** Adds paths that the daemon found. */
  addPaths(paths: readonly (FoundPath & { readonly ip: string })[]): void {
    for (const path of paths) {
      const address = parseIp(path.ip)
      if (address !== null && !isEnclosed({ ip: address }))
        this.paths.addPath({ ...path, ip: address }, this.env.unstalledMs)
    }
    this.#refresh()
  }

  /** Ends all sessions; `notifyPeer` sends a close first. */
  close(notifyPeer: boolean): void {
    if (notifyPeer && this.sessions.current !== null && this.paths.current !== null) {
      this.control.queue(controlType.close, 0, new Uint8Array(0))
      this.control.sendQueued()
    }
    this.sessions.endAll()
    this.#requestAtMs = Infinity
    this.#unpacker.close()
    this.repairs.reset()
    this.setNeighbours(null)
    this.measurements.stopRate()
    this.paths.current = null
    this.#reportUp(false, false)
  }

  /** Ends all sessions and requests a new one. */
  expire(notifyPeer: boolean): void {
    this.close(notifyPeer)
    this.#requestSession()
  }

  /**
   * Sends a frame, or queues it while the uplink is busy. The offload header is before `at`. `source` is the port or
   * trunk that the frame comes from, numbered as in the fabric.
   */
  send(tag: number, at: number, length: number, source: number): void {
    const start = at - offloadHeaderBytes
    const whole = length + offloadHeaderBytes
    if (!this.up || this.#frames.hasRoom(whole)) this.sendNow(tag, start, whole)
    else this.env.uplink.push(source, this.index, tag, start, whole)
  }

  /** Sends the frame whose offload header is at `start` in this turn, or drops it if there is no path. */
  sendNow(tag: number, start: number, length: number): void {
    if (this.up) this.#frames.send(tag, start, length)
    else this.env.buffers.drops.add(dropReason['no-trunk'])
  }

  // Receiving.

  /** Counts a forged or repeated datagram. */
  reject(): void {
    this.#rejected++
    this.env.buffers.drops.add(dropReason.rejected)
  }

  /** Records the source of an authentic datagram of one of this trunk's sessions. */
  noteReceived(session: TrunkSession, ip: Ip, port: number, isData: boolean): void {
    if (session === this.sessions.pending) this.#promote()
    this.received = true
    this.lastContactMs = this.env.unstalledMs
    this.paths.noteSource(ip, port, this.env.unstalledMs, isData)
  }

  notePeerCounters(counters: TrafficCounters | null): void {
    if (counters !== null) this.paths.noteOutgoing(counters, this.env.unstalledMs)
  }

  /** Unpacks the plaintext of a data datagram. */
  unpack(at: number, length: number): void {
    this.#rxBytes += length
    if (this.repairs.keep(at, length)) this.#unpacker.accept(at, length)
  }

  /** Unpacks lost datagrams that a repair makes known. */
  repair(at: number, length: number): void {
    this.repairs.repair(at, length, (plain) => this.#unpacker.accept(at, plain))
  }

  frame(tag: number, at: number, length: number): void {
    this.#rxFrames++
    this.env.frame(this, tag, at, length)
  }

  /** Measures the rate of the path for the next {@link report}s. */
  measureRate(): void {
    if (this.up) this.measurements.startRate(this.env.nowMs)
  }

  setNeighbours(keys: readonly HostKey[] | null): void {
    const before = this.neighbours
    if (
      keys === null ? before === null : before?.size === keys.length && keys.every((key) => before.has(key))
    )
      return
    this.neighbours = keys === null ? null : new Set(keys)
    this.env.neighboursChanged()
  }

  /** Returns a probe's body to its source. */
  answerProbe(session: TrunkSession, body: Uint8Array, ip: Ip, port: number): void {
    if (body.length !== probeBytes) return
    this.paths.notePeerProbe(ip, port, this.env.unstalledMs)
    const answer = { type: controlType.answer, lan: 0, body }
    const path = this.paths.candidates.find((one) => one.ip === ip && one.port === port)
    for (const uplink of this.paths.uplinksForAnswer(ip, this.env.unstalledMs)) {
      const isBackup = uplink !== 0 || path?.isCarriedOnBackup === true
      this.control.send(session, [...this.#uplinkItems(isBackup), answer], { ip, port, uplink })
    }
  }

  handleAnswer(body: Uint8Array): void {
    const { unstalledMs } = this.env
    if (this.measurements.mtu.handleAnswer(body, unstalledMs)) return
    if (this.dataPort.handleAnswer(body, unstalledMs)) return
    if (this.paths.handleAnswer(body, unstalledMs, this.env.stalledAtMs)) this.#refresh()
  }

  handleRekey(session: TrunkSession, body: Uint8Array): void {
    const answer = session.handleRekey(body, this.env.nowMs)
    if (answer !== null && session === this.sessions.current) this.control.queue(controlType.rekey, 0, answer)
  }

  /** Handles that the peer has ended a session. */
  handleClose(session: TrunkSession): void {
    if (session !== this.sessions.current) return
    this.sessions.endCurrent()
    this.paths.current = null
    this.#reportUp(false, false)
    this.#requestSession()
  }

  // Deadlines.

  /** Time of the next {@link tick}, in real time. */
  get deadlineMs(): number {
    const deadline = Math.min(this.#requestAtMs, this.sessions.deadlineMs)
    if (!this.hasSession) return deadline
    const { stallMs } = this.env
    return Math.min(
      deadline,
      this.repairs.deadlineMs,
      this.measurements.rateDeadlineMs,
      this.paths.deadlineMs + stallMs,
      this.dataPort.deadlineMs + stallMs,
      this.measurements.mtu.deadlineMs + stallMs
    )
  }

  tick(): void {
    const { nowMs, unstalledMs } = this.env
    this.sessions.deleteExpired(nowMs)
    if (!this.hasSession) {
      if (nowMs >= this.#requestAtMs) this.#requestSession()
      return
    }
    const session = this.sessions.current
    if (session?.hasEnded(nowMs) === true) return this.expire(true)
    const body = session?.rekey(nowMs) ?? null
    if (body !== null) this.control.queue(controlType.rekey, 0, body)
    this.paths.sendProbes(unstalledMs, (candidate, probe) => this.#probe(candidate, probe))
    this.#refresh()
    this.measurements.probeSize(unstalledMs)
    this.#probeDataPort()
    if (nowMs >= this.repairs.deadlineMs) this.#frames.sendRepairs()
    this.measurements.continueRate(nowMs, this.up)
    if (nowMs >= this.#requestAtMs) this.#requestSession()
  }

  /** Round trip of a direct path that answers; null: there is none. */
  get directRoundTripMs(): number | null {
    const path = this.paths.current
    return this.direct && path !== null && path.missed < missedByNeighbours ? path.rttMs : null
  }

  report(): TrunkReport {
    const path = this.paths.current
    const drops = this.measurements.traffic.drops(this.env.nowMs)
    const { recentMs = null, formerBaseMs = null } = path?.delay ?? {}
    const shortening = formerBaseMs === null ? {} : { formerBaseMs }
    return {
      peer: this.peer,
      up: this.up,
      rttMs: path?.rttMs ?? null,
      ...(recentMs === null ? {} : { delay: { baseMs: this.baseRoundTripMs, recentMs, ...shortening } }),
      jitterMs: path?.jitterMs ?? null,
      loss: this.measurements.lossShare,
      ...(path === null ? {} : { probes: { ...path.history.summary, ...(drops !== null && { drops }) } }),
      ...(this.isOnBackup && { isOnBackup: true }),
      rate: path === null ? null : this.measurements.rate,
      kind: path?.kind ?? null,
      datagramBytes: path === null ? null : this.measurements.mtu.bytes,
      address: path === null || isEnclosed(path) ? null : formatEndpoint(path.ip, path.port),
      relay: path === null || !isEnclosed(path) ? null : this.env.peerOf(path.port),
      datagrams: this.#unpacker.totals,
      rxFrames: this.#rxFrames,
      txFrames: this.#frames.frames,
      rxBytes: this.#rxBytes,
      txBytes: this.#frames.bytes,
      rejected: this.#rejected
    }
  }

  #probe(candidate: PathCandidate, body: Uint8Array): void {
    const { current, pending } = this.sessions
    const type = candidate.learned && !candidate.isReachable ? controlType.challenge : controlType.probe
    const items = [
      ...this.#uplinkItems(isOwnBackup(candidate)),
      { type, lan: 0, body },
      ...(candidate === this.paths.rival ? [] : this.#reportItems())
    ]
    // The peer may not have the new session yet, so send probes under the old session too.
    for (const session of [pending, current])
      if (session !== null) this.control.send(session, items, candidate)
  }

  /** Reads the counters of the data, and returns the items that accompany a probe. */
  #reportItems(): ControlItem[] {
    const { paths, env } = this
    const counters = { received: this.#unpacker.received, lost: this.#unpacker.missing, bytes: this.#rxBytes }
    paths.noteIncoming(counters, env.unstalledMs)
    return [
      ...this.measurements.trafficReport(counters, this.repairs.recovered, env.nowMs),
      // Only frames need the neighbours, which are most of the bytes.
      ...(paths.isResting || paths.rival !== null
        ? []
        : [{ type: controlType.neighbours, lan: 0, body: env.encodedNeighbours }]),
      ...env.ownDataPort
    ]
  }

  /** Returns the item by which the peer avoids this host's further uplinks, too. */
  #uplinkItems(isBackup: boolean): ControlItem[] {
    const item = { type: controlType.uplink, lan: 0, body: Uint8Array.of(Number(isBackup)) }
    return this.paths.namesUplinks ? [item] : []
  }

  #probeDataPort(): void {
    const probe = this.dataPort.nextProbe(this.env.unstalledMs)
    const session = this.sessions.current
    const path = this.paths.current
    if (probe === null || session === null || path === null) return
    const item = { type: controlType.probe, lan: 0, body: probe.body }
    this.control.send(session, [item], { ...path, port: probe.port })
  }

  /** Starts to use the new session, because the peer uses it too. */
  #promote(): void {
    this.sessions.promote(this.env.nowMs)
    // The peer may have restarted, so its reports are outdated.
    this.setNeighbours(null)
    this.#unpacker.close()
    this.repairs.reset()
    if (this.up) this.env.changed(this, true, true)
    else this.#refresh()
  }

  /** Applies and reports a change of the path. */
  #refresh(): void {
    const { nowMs, unstalledMs } = this.env
    const path = this.paths.current
    this.measurements.setPath(path, unstalledMs)
    this.dataPort.setPath(path, unstalledMs)
    const up = this.sessions.current !== null && path !== null
    if (!up && this.#requestAtMs === Infinity && this.hasSession) this.#requestAtMs = nowMs + sessionRetryMs
    if (up && this.sessions.pending === null) this.#requestAtMs = Infinity
    this.#reportUp(up, up)
    const baseMs = path?.delay.baseMs ?? this.baseRoundTripMs
    if (baseMs === this.baseRoundTripMs) return
    this.baseRoundTripMs = baseMs
    this.env.delayChanged(this)
  }

  #reportUp(up: boolean, fresh: boolean): void {
    this.direct = up && this.paths.current !== null && !isIndirect(this.paths.current)
    const neededSearch = this.needsSearch
    this.needsSearch = !up || this.paths.needsSearch
    const { isAnswering: wasAnswering, isOverdue: wasOverdue } = this
    this.isAnswering = up && isAnswering(this.paths.current)
    this.isOverdue = up && this.paths.isCheckOverdue
    if (up === this.up) {
      if (this.needsSearch !== neededSearch) this.env.searchChanged(this)
      if (this.isAnswering !== wasAnswering || this.isOverdue !== wasOverdue) this.env.answersChanged(this)
      return
    }
    this.up = up
    this.env.changed(this, up, fresh)
  }

  /** Requests a new session. The request is repeated until there is a session or the trunk is removed. */
  #requestSession(): void {
    this.#requestAtMs = this.env.nowMs + sessionRetryMs
    this.env.sessionNeeded(this)
  }
}
