/**
 * Controls the forwarding threads from the main thread and keeps their configuration: vLANs, ports and captures. Each
 * vLAN belongs to one thread. If a worker throws, a new worker continues with the same socket and TAPs. The trunk
 * sessions are lost and negotiated again.
 */
import { unreachable } from '#core/base/ids.ts'
import type { HostKey, LanKey, Mac } from '#core/base/ids.ts'
import type { Group } from '#core/members/message.ts'
import { flowLeaseMs } from '#core/shortcuts/flow-cache.ts'
import type { PingOutcome } from '#core/status/ping.ts'
import type { Mark } from '#core/trace/packet.ts'
import type { ThreadSockets } from '../contract.ts'
import type { CaptureEvents } from '../captures.ts'
import type {
  Command,
  LanReport,
  PortImpairment,
  PortSource,
  Report,
  SightingReport,
  TrunkSessionParams
} from '../forwarder/base/contract.ts'
import { type ForwarderStatus, mergeStatuses, type WorkerStatus } from './merged-status.ts'
import { Pings } from './pings.ts'
import { ForwarderThreads, sendingThreads } from './threads.ts'
import { deriveThreadSession } from '../trunks/keys.ts'

/**
 * After this many failures of one worker within {@link failureWindowMs}, the slice ends too, because restarting the
 * worker does not help.
 */
const maxFailures = 5
const failureWindowMs = 60_000
/** Time-outs of a status request and of a handoff. */
const statusMs = 1_000
const handoffMs = 15_000
const handoffAgainMs = 250

export type LanSpec = Omit<Extract<Command, { kind: 'lan' }>, 'kind' | 'threads'> & {
  /** Number of its forwarding thread. */
  readonly thread: number
}

export interface ForwarderClientEvents {
  lan(report: LanReport): void
  trunk(peer: HostKey, up: boolean, direct: boolean): void
  sessionNeeded(peer: HostKey): void
  trunkUsed(peer: HostKey): void
  datagram(peer: HostKey, datagram: Uint8Array): void
  groupsChanged?(): void
  /** The result of `electionPeers` changed. */
  peersChanged(): void
  port(port: number, up: boolean, reason: string): void
  carrier(port: number, up: boolean): void
  readersWanted?(ports: readonly number[], isUnknown: boolean): void
  /** The port was closed: another host runs its machine under a higher claim. */
  superseded(port: number, claim: number, by: HostKey): void
  /** The worker was replaced, and the machine of this port cannot connect to the new one. */
  portLost(port: number, reason: string): void
  /** The worker was replaced: all trunk sessions are lost. */
  sessionsLost(): void
  /** The worker failed too often and is not replaced. */
  failed(error: Error): void
}

export interface ForwarderClientOptions {
  readonly self: HostKey
  /** The UDP sockets of each forwarding thread. */
  readonly sockets: readonly ThreadSockets[]
  readonly events: ForwarderClientEvents
  /** Replaces the worker's program, for tests. */
  readonly program?: URL
}

type CaptureCommand = Extract<Command, { kind: 'capture' }>
interface RunningCapture {
  readonly command: CaptureCommand
  readonly events: CaptureEvents
  ending: boolean
}
interface ProbeEvents {
  sighting(report: SightingReport): void
  /** A worker was replaced, so sightings may be missing. */
  failed(): void
}
type PortCommand = Extract<Command, { kind: 'port' }>

export class ForwarderClient {
  readonly #options: ForwarderClientOptions
  readonly #threads: ForwarderThreads
  readonly #lans = new Map<LanKey, Extract<Command, { kind: 'lan' }> & LanSpec>()
  /** The thread of each vLAN. Removed vLANs are kept, for the ends of their ports and captures. */
  readonly #threadOf = new Map<LanKey, number>()
  /** By peer: the state of the trunk of each thread. */
  readonly #trunks = new Map<HostKey, { readonly up: boolean; readonly direct: boolean }[]>()
  readonly #reports = new Map<LanKey, LanReport>()
  readonly #peers = new Map<LanKey, readonly HostKey[]>()
  readonly #ports = new Map<number, PortCommand>()
  readonly #statusRequests = new Map<number, (report: WorkerStatus | null) => void>()
  readonly #barriers = new Map<number, () => void>()
  readonly #watchers = new Set<(report: LanReport) => void>()
  readonly #captures = new Map<number, RunningCapture>()
  readonly #probes = new Map<number, ProbeEvents>()
  readonly #pings = new Pings()
  /** Times of the latest failures, by thread. */
  readonly #failures: readonly number[][]
  /** vLANs that are no longer wanted, but still have the port of a virtual machine. */
  #leaving = new Set<LanKey>()
  #nextPort = 1
  #nextCapture = 1
  #nextStatus = 1
  #relays = true
  #ownGroups: readonly Group[] | null = null
  #backupUplinks: readonly number[] = []
  #stopped = false

  constructor(options: ForwarderClientOptions) {
    this.#options = options
    const { self, sockets, program } = options
    this.#threads = new ForwarderThreads({
      self,
      sockets,
      onReport: (thread, report) => this.#handleReport(thread, report),
      onFailed: (thread, error) => this.#replaceWorker(thread, error),
      ...(program === undefined ? {} : { program })
    })
    this.#failures = sockets.map(() => [])
  }

  /** Sets the complete list of vLANs. Adds, changes and removes vLANs in the worker accordingly. */
  setLans(specs: readonly LanSpec[]): void {
    const names = new Set(specs.map(({ lan }) => lan))
    this.#leaving = new Set([...this.#lans.keys()].filter((lan) => !names.has(lan)))
    this.#removeUnusedLans()
    const senders = sendingThreads(specs, this.#threads.count)
    for (const spec of specs) {
      const threads = senders.get(spec.lan) ?? []
      const command = { kind: 'lan' as const, ...spec, ...(threads.length > 1 ? { threads } : {}) }
      if (JSON.stringify(this.#lans.get(spec.lan)) === JSON.stringify(command)) continue
      const thread = spec.thread % this.#threads.count
      if (this.#lans.has(spec.lan) && this.#threadOf.get(spec.lan) !== thread) this.#leaveThread(spec.lan)
      this.#lans.set(spec.lan, command)
      this.#threadOf.set(spec.lan, thread)
      this.#post(spec.lan, command)
    }
  }

  /** Removing a vLAN closes its ports, and a guest cannot unplug a device whose port has closed. */
  #removeUnusedLans(): void {
    const used = new Set<LanKey>()
    for (const { lan, source } of this.#ports.values()) if ('listenFd' in source) used.add(lan)
    for (const lan of this.#leaving) {
      if (used.has(lan)) continue
      this.#leaving.delete(lan)
      this.#lans.delete(lan)
      this.#reports.delete(lan)
      this.#peers.delete(lan)
      this.#post(lan, { kind: 'lan-remove', lan })
    }
  }

  /** Sets whether this host relays datagrams between its peers. */
  setRelaying(relays: boolean): void {
    if (relays !== this.#relays) this.#threads.postAll({ kind: 'relaying', relays })
    this.#relays = relays
  }

  /** Sets the multicast groups that this host gets in a private network; null: all. */
  setOwnGroups(groups: readonly Group[] | null): void {
    if (groups?.join() !== this.#ownGroups?.join()) this.#threads.postAll({ kind: 'own-groups', groups })
    this.#ownGroups = groups
  }

  setBackupUplinks(uplinks: readonly number[]): void {
    if (uplinks.join() !== this.#backupUplinks.join())
      this.#threads.postAll({ kind: 'backup-uplinks', uplinks })
    this.#backupUplinks = uplinks
  }

  /** Adds a machine's vNIC to a vLAN and returns the port's number. Without a claim, the port is closed. */
  addPort(
    lan: LanKey,
    mac: Mac,
    source: PortSource,
    claim: number | null,
    link: PortImpairment | null
  ): number {
    const command: PortCommand = { kind: 'port', port: this.#nextPort++, lan, mac, source, link, claim }
    this.#ports.set(command.port, command)
    this.#post(lan, command)
    return command.port
  }

  /** Opens a port under a claim. */
  claimPort(port: number, claim: number): void {
    const command = this.#ports.get(port)
    if (command === undefined || command.claim === claim) return
    this.#ports.set(port, { ...command, claim })
    this.#post(command.lan, { kind: 'port-claim', port, claim })
  }

  /** Forwards a frame as if the machine of a port had sent it. */
  sendFromPort(port: number, frame: Uint8Array): void {
    const command = this.#ports.get(port)
    if (command !== undefined) this.#post(command.lan, { kind: 'port-send', port, frame })
  }

  /** Changes the impairments of a port's link. */
  setImpairment(port: number, link: PortImpairment | null): void {
    const command = this.#ports.get(port)
    if (command === undefined || JSON.stringify(command.link) === JSON.stringify(link)) return
    this.#ports.set(port, { ...command, link })
    this.#post(command.lan, { kind: 'port-link', port, link })
  }

  /** Sets the state that a virtual machine reports for the interface of a port. */
  setInterfaceState(port: number, up: boolean): void {
    const command = this.#ports.get(port)
    if (command !== undefined) this.#post(command.lan, { kind: 'port-interface', port, up })
  }

  setRawReader(port: number, isPresent: boolean): void {
    const command = this.#ports.get(port)
    if (command === undefined) return
    this.#ports.set(port, { ...command, reportsReaders: true })
    this.#post(command.lan, { kind: 'port-reader', port, isPresent })
  }

  /** A worker that replaces a failed one does not get the groups, and floods to the port. */
  setGroups(port: number, groups: readonly number[] | null): void {
    const command = this.#ports.get(port)
    if (command !== undefined) this.#post(command.lan, { kind: 'port-groups', port, groups })
  }

  removePort(port: number): void {
    const command = this.#ports.get(port)
    if (command === undefined) return
    this.#ports.delete(port)
    this.#post(command.lan, { kind: 'port-remove', port })
    if (this.#leaving.has(command.lan)) this.#removeUnusedLans()
  }

  setTrunk(session: TrunkSessionParams): void {
    if (this.#threads.count === 1) return this.#threads.postAll({ kind: 'trunk', session })
    for (let thread = 0; thread < this.#threads.count; thread++)
      this.#threads.post(thread, { kind: 'trunk', session: deriveThreadSession(session, thread) })
  }

  addTrunkPaths(peer: HostKey, paths: Extract<Command, { kind: 'trunk-paths' }>['paths']): void {
    this.#threads.postAll({ kind: 'trunk-paths', peer, paths })
  }

  renewTrunk(peer: HostKey, authForMs: number): void {
    this.#threads.postAll({ kind: 'trunk-renew', peer, authForMs })
  }

  /** Measures the rate of the path to a peer, which later statuses contain. */
  measureRate(peer: HostKey): void {
    this.#threads.post(0, { kind: 'trunk-rate', peer })
  }

  sendDatagram(peer: HostKey, datagram: Uint8Array): void {
    this.#threads.post(0, { kind: 'datagram', peer, datagram })
  }

  tryShortcuts(peers: readonly HostKey[]): void {
    this.#threads.postAll({ kind: 'shortcuts', peers })
  }

  removeTrunk(peer: HostKey): void {
    this.#trunks.delete(peer)
    this.#threads.postAll({ kind: 'trunk-remove', peer })
  }

  /** Copies frames to a capture's ring until `end` is called. */
  capture(
    what: { readonly lan: LanKey; readonly mac: Mac | null },
    memory: SharedArrayBuffer,
    events: CaptureEvents
  ): { end(): void } {
    const id = this.#nextCapture++
    const command: CaptureCommand = { kind: 'capture', id, ...what, memory }
    const running: RunningCapture = { command, events, ending: false }
    this.#captures.set(id, running)
    this.#post(what.lan, command)
    return {
      end: () => {
        if (!this.#captures.has(id) || running.ending) return
        running.ending = true
        this.#post(what.lan, { kind: 'capture-end', id })
      }
    }
  }

  /** Reports the frames of probes with a mark until `end` is called. */
  watchProbe(mark: Mark, events: ProbeEvents): { end(): void } {
    const id = this.#nextCapture++
    this.#probes.set(id, events)
    this.#threads.postAll({ kind: 'probe', id, mark })
    return {
      end: () => {
        this.#probes.delete(id)
        if (!this.#stopped) this.#threads.postAll({ kind: 'probe', id, mark: null })
      }
    }
  }

  /**
   * Pings a port from a local one, until the time is over or the kernel of `peer` refuses datagrams. One request is always
   * sent, because frames can take another way than the refused one.
   */
  ping(lan: LanKey, source: Mac, destination: Mac, timeoutMs: number, peer?: HostKey): Promise<PingOutcome> {
    return this.#pings.run(timeoutMs, (id, isRepeated) => {
      if (!this.#stopped)
        this.#post(lan, { kind: 'ping', id, lan, source, destination, ...(isRepeated && { peer }) })
    })
  }

  /** Returns the vSwitch of a vLAN; null before the first result of its election. */
  lanReport(lan: LanKey): LanReport | null {
    return this.#reports.get(lan) ?? null
  }

  /** Returns the hosts to which the elections need trunks. */
  electionPeers(): HostKey[] {
    return [...this.#peers.values()].flat()
  }

  /** Hands over the vSwitch; resolves with the report of the new term, or null after a time-out. */
  async handoff(lan: LanKey, to: HostKey | null): Promise<LanReport | null> {
    const before = this.#reports.get(lan)
    const { promise, resolve } = Promise.withResolvers<LanReport | null>()
    const watch = (report: LanReport): void => {
      const moved = report.active !== null && report.active !== before?.active
      if (report.lan === lan && moved && report.term > (before?.term ?? 0)) resolve(report)
    }
    const timer = setTimeout(() => resolve(null), handoffMs)
    this.#watchers.add(watch)
    const request = (): void => this.#post(lan, { kind: 'handoff', lan, to })
    // The election ignores the request while the successor does not follow, as a new candidate whose slice still starts.
    const repetition = setInterval(request, handoffAgainMs)
    request()
    return promise.finally(() => {
      clearInterval(repetition)
      clearTimeout(timer)
      this.#watchers.delete(watch)
    })
  }

  /** Keeps the active vSwitch on this host, however badly its edges hear it. */
  pinSwitch(lan: LanKey, self: HostKey): void {
    this.#post(lan, { kind: 'handoff', lan, to: self })
  }

  /** Returns the counters of all threads, or null if a worker does not answer in time. */
  async status({ watchesStalls = false } = {}): Promise<ForwarderStatus | null> {
    const threads = Array.from({ length: this.#threads.count }, (_, thread) =>
      this.#statusOf(thread, watchesStalls)
    )
    const statuses = (await Promise.all(threads)).filter((status) => status !== null)
    const [first, ...others] = statuses
    return first === undefined || statuses.length < threads.length ? null : mergeStatuses([first, ...others])
  }

  async #statusOf(thread: number, watchesStalls: boolean): Promise<WorkerStatus | null> {
    const id = this.#nextStatus++
    const { promise, resolve } = Promise.withResolvers<WorkerStatus | null>()
    const timer = setTimeout(() => resolve(null), statusMs)
    this.#statusRequests.set(id, resolve)
    this.#threads.post(thread, { kind: 'status', id, watchesStalls })
    const report = await promise
    clearTimeout(timer)
    this.#statusRequests.delete(id)
    return report
  }

  /**
   * Resolves when the earlier commands apply to all frames. A worker runs commands before it reads frames, so only cached
   * flows need this. Those of a worker that does not answer end with their lease.
   */
  async applied(): Promise<void> {
    const veths = [...this.#ports.values()].filter(({ source }) => source.kind === 'veth')
    const threads = new Set(this.#stopped ? [] : veths.map(({ lan }) => this.#threadOf.get(lan) ?? 0))
    await Promise.all(Array.from(threads, (thread) => this.#barrierOf(thread)))
  }

  async #barrierOf(thread: number): Promise<void> {
    const id = this.#nextStatus++
    const { promise, resolve } = Promise.withResolvers<void>()
    using _timer = setTimeout(resolve, flowLeaseMs)
    this.#barriers.set(id, resolve)
    this.#threads.post(thread, { kind: 'barrier', id })
    await promise
    this.#barriers.delete(id)
  }

  async stop(): Promise<void> {
    this.#stopped = true
    for (const probe of this.#probes.values()) probe.failed()
    await this.#threads.stop()
  }

  /**
   * Removes a vLAN from its thread, with its ports and captures, because it now belongs to another one. This happens if
   * the vLAN was deleted and added again while this host was out of reach.
   */
  #leaveThread(lan: LanKey): void {
    for (const [id, capture] of this.#captures) {
      if (capture.command.lan !== lan || capture.ending) continue
      capture.ending = true
      this.#post(lan, { kind: 'capture-end', id })
    }
    this.#post(lan, { kind: 'lan-remove', lan })
    for (const command of this.#ports.values()) {
      if (command.lan !== lan) continue
      this.#ports.delete(command.port)
      this.#options.events.portLost(command.port, 'its vLAN belongs to another forwarding thread now')
    }
  }

  /** Posts a command to the thread of a vLAN. */
  #post(lan: LanKey, command: Command): void {
    this.#threads.post(this.#threadOf.get(lan) ?? 0, command)
  }

  #handleReport(thread: number, report: Report): void {
    const { events } = this.#options
    switch (report.kind) {
      case 'ready':
        return
      case 'lan':
        if (!this.#lans.has(report.report.lan)) return
        this.#reports.set(report.report.lan, report.report)
        for (const watch of this.#watchers) watch(report.report)
        return this.#leaving.has(report.report.lan) ? undefined : events.lan(report.report)
      case 'trunk':
        return this.#handleTrunk(thread, report)
      case 'peers':
        if (this.#lans.has(report.lan)) this.#peers.set(report.lan, report.peers)
        return events.peersChanged()
      case 'trunk-wanted':
        return events.sessionNeeded(report.peer)
      case 'trunk-used':
        return events.trunkUsed(report.peer)
      case 'datagram':
        return events.datagram(report.peer, report.datagram)
      case 'groups-changed':
        return events.groupsChanged?.()
      case 'port':
        return events.port(report.port, report.up, report.reason)
      case 'carrier':
        return events.carrier(report.port, report.up)
      case 'readers-wanted':
        return events.readersWanted?.(report.ports, report.isUnknown)
      case 'superseded':
        return this.#superseded(report)
      case 'captured':
        return this.#captures.get(report.id)?.events.available()
      case 'capture-ended': {
        const capture = this.#captures.get(report.id)
        this.#captures.delete(report.id)
        return capture?.events.ended()
      }
      case 'sighting':
        return this.#probes.get(report.id)?.sighting(report)
      case 'ping':
        return this.#pings.finish(report.id, report.outcome)
      case 'status':
        return this.#statusRequests.get(report.id)?.(report)
      case 'barrier':
        return this.#barriers.get(report.id)?.()
      case 'failed':
        return this.#replaceWorker(thread, new Error(report.message))
      default:
        return unreachable(report)
    }
  }

  /** A trunk is up, or direct, if that of each thread is. */
  #handleTrunk(thread: number, { peer, up, direct }: Extract<Report, { kind: 'trunk' }>): void {
    const down = { up: false, direct: false }
    const states = this.#trunks.get(peer) ?? Array.from({ length: this.#threads.count }, () => down)
    states[thread] = { up, direct }
    this.#trunks.set(peer, states)
    this.#options.events.trunk(
      peer,
      states.every((state) => state.up),
      states.every((state) => state.direct)
    )
  }

  #superseded({ port, claim, by }: Extract<Report, { kind: 'superseded' }>): void {
    const command = this.#ports.get(port)
    if (command === undefined) return
    // If the worker is replaced, the new worker must keep the port closed.
    this.#ports.set(port, { ...command, claim: null })
    this.#options.events.superseded(port, claim, by)
  }

  #replaceWorker(thread: number, error: Error): void {
    if (this.#stopped) return
    const now = performance.now()
    const failures = this.#failures[thread] as number[]
    failures.push(now)
    if (failures.length > maxFailures) failures.shift()
    if (failures.length === maxFailures && now - (failures[0] as number) < failureWindowMs) {
      this.#stopped = true
      return this.#options.events.failed(error)
    }
    this.#threads.replace(thread)
    for (const [peer, states] of this.#trunks)
      if (states[thread]?.up === true)
        this.#handleTrunk(thread, { kind: 'trunk', peer, up: false, direct: false })
    const isOwn = ({ lan }: { readonly lan: LanKey }): boolean => this.#threadOf.get(lan) === thread
    const post = (command: Command): void => this.#threads.post(thread, command)
    if (!this.#relays) post({ kind: 'relaying', relays: false })
    if (this.#ownGroups !== null) post({ kind: 'own-groups', groups: this.#ownGroups })
    if (this.#backupUplinks.length > 0) post({ kind: 'backup-uplinks', uplinks: this.#backupUplinks })
    for (const command of [...this.#lans.values()].filter(isOwn)) post(command)
    for (const command of [...this.#ports.values()].filter(isOwn)) {
      if ('fd' in command.source) post(command)
      // UML's vhost-user driver cannot reconnect: the machine must be restarted.
      else this.#options.events.portLost(command.port, `the forwarding worker failed: ${error.message}`)
    }
    for (const { command, events, ending } of this.#captures.values()) {
      if (!isOwn(command)) continue
      post(ending ? { kind: 'capture-end', id: command.id } : command)
      // The failed worker may not have notified the reader.
      events.available()
    }
    for (const probe of this.#probes.values()) probe.failed()
    this.#options.events.sessionsLost()
  }
}
