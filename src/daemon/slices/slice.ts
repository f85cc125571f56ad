/** Controls one slice from the daemon: the process of its jail, the connection and the folder. */
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { defaultDiskRule, type DiskRule } from '#core/files/kept-files.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { hungAfterMs } from '#core/run/slice-silence.ts'
import { discardGuestFiles } from '#process/trees/guest-files.ts'
import { contractVersion, type SliceMethods, type SliceSpec } from '#slice/contract.ts'
import type { SliceEvent, SliceStatus, KeyShare } from '#slice/status.ts'
import { openSession, SliceConnection, type SliceMessage } from './connection.ts'
import { openKeptFolder } from './kept-folder.ts'
import { keepTinyLinks, linkQemuKernel } from '#images/tiny.ts'
import { isAlive, kill, killProcess, type ProcessId, waitForExit } from '#process/process-id.ts'
import {
  contentsFolder,
  type JailRecord,
  makeFolders,
  movedFolder,
  pathsOf,
  readJail,
  type SliceOptions,
  spawnJail
} from './start.ts'
import { TapMaker } from './taps.ts'
import { localCandidates } from './trunk-socket.ts'
import { allocateUser } from '#process/ids/jail-user.ts'
import { addImages } from './unjailed-images.ts'
import { provideUnpacked } from './unpacked-layers.ts'
import { hideView, showView } from './views.ts'
import { type Haste, silenceError, Watchdog } from './watchdog.ts'
import { provideBinds } from './bind-mounts.ts'

/** Time limit for a regular stop, which takes as long as its slowest machine. */
const stopTimeoutMs = 30_000
/** Number and interval of attempts to reconnect while the process is alive. */
const maxReconnects = 5
const reconnectAfterMs = 500
/** Time for which a starting daemon waits for a slice. It adopts a slower one later. */
const adoptWithinMs = 3_000
const awaitedEvidence = 'it has been silent since the daemon started'
/** The requests of reports, which do not wait for a slice that does not answer. */
const reportMethods: ReadonlySet<keyof SliceMethods> = new Set(['status', 'counters', 'ping', 'tryShortcuts'])

export interface SliceListener {
  /** `evidence` null: the slice answers again. */
  silence(evidence: string | null): void
  /** An awaited slice has answered. */
  adopted(status: SliceStatus): void
  event(event: SliceMessage): void
  died(reason: string): void
}

export class Slice {
  readonly violin: ViolinId
  /** Its user id on the host; null: the daemon's own. */
  readonly user: number | null
  readonly isUnjailed: boolean
  readonly #hasUnpacked: boolean
  readonly #options: SliceOptions
  readonly #process: ProcessId
  readonly #taps: TapMaker
  readonly #watchdog: Watchdog
  #wasHung = false
  #isAwaited = false
  #connection: SliceConnection | null = null
  #listener: SliceListener | null = null
  /** Events that arrived before the first listener, or while the slice was awaited. */
  #buffered: SliceEvent[] = []
  #hello: SliceStatus | null = null
  /** The peers whose trunks are up. */
  #peers = new Set<HostId>()
  #isEnding = false
  /** The last desired state that this daemon has sent. */
  #spec: SliceSpec | null = null
  /** The rule that the slice has; null: unknown. */
  #diskRule: DiskRule | null = null

  constructor(options: SliceOptions, jail: JailRecord) {
    this.violin = options.violin
    this.user = jail.user
    this.isUnjailed = jail.isUnjailed === true
    this.#hasUnpacked = jail.hasUnpacked === true
    this.#options = options
    this.#process = { pid: jail.pid, startTicks: jail.startTicks }
    const { home, run } = pathsOf(options)
    this.#taps = new TapMaker({
      violin: options.violin,
      user: jail.user ?? (process.getuid?.() as number),
      folder: join(home, 'daemon'),
      sliceFolder: run
    })
    this.#watchdog = new Watchdog({
      pid: jail.pid,
      // No machine has this freeze, so the request does nothing.
      probe: () => void this.#request('thaw', { entity: '', freeze: '' }).catch(() => undefined),
      onChange: () => this.#listener?.silence(this.#watchdog.evidence),
      onHung: () => {
        this.#wasHung = true
        kill(this.#process, 'SIGKILL')
      }
    })
  }

  /** Id of the jail's first process. When this process ends, the whole slice ends. */
  get pid(): number {
    return this.#process.pid
  }

  /** Folder from which the machines of the slice read stored files. */
  get contentsFolder(): string {
    return join(pathsOf(this.#options).home, 'daemon', contentsFolder)
  }

  /** Folder from which the slice reads the files of machines that move here. */
  get movedFolder(): string {
    return join(pathsOf(this.#options).home, 'daemon', movedFolder)
  }

  /** Returns whether the slice's trunk to a host is up. */
  hasTrunkTo(peer: HostId): boolean {
    return this.#peers.has(peer)
  }

  /** Whether the slice is being removed, or its connection is closed for good. */
  get isEnding(): boolean {
    return this.#isEnding
  }

  /** Whether an earlier daemon started the slice, and it has not answered this one. Its machines may run. */
  get isAwaited(): boolean {
    return this.#isAwaited
  }

  get hasMachines(): boolean {
    return this.#spec?.entities.some(isMachine) === true
  }

  /** The slice's answer to this daemon's hello. */
  get hello(): SliceStatus {
    if (this.#hello === null) throw new Error('this slice has not sent its first message')
    return this.#hello
  }

  /**
   * Starts a slice with its forwarding threads in a new folder. Throws ViolinError `boot-failed`, or `too-large` for a
   * path that is too long.
   */
  static async start(
    options: SliceOptions,
    threads: number,
    takenUsers: ReadonlySet<number>
  ): Promise<Slice> {
    await Slice.removeLeftovers(options)
    const owner = options.kept === undefined ? null : openKeptFolder(options.kept, options.violin, takenUsers)
    const user = owner ?? (process.getuid?.() === 0 ? allocateUser(takenUsers) : null)
    await makeFolders(options, user)
    const jail = await spawnJail(options, threads, user)
    const slice = new Slice(options, jail)
    slice.#diskRule = defaultDiskRule
    try {
      await slice.#connect()
      return slice
    } catch (error: unknown) {
      await slice.remove()
      throw error
    }
  }

  /**
   * Connects to a slice that an earlier daemon started; a silent one {@link isAwaited}. If the slice is dead, removes its
   * folder and returns null.
   */
  static async adopt(options: SliceOptions): Promise<Slice | null> {
    const jail = await readJail(pathsOf(options).home)
    if (jail === null || !isAlive(jail)) {
      await Slice.removeLeftovers(options)
      return null
    }
    const slice = new Slice(options, jail)
    try {
      const connected = slice.#connect({ isPatient: true })
      await Promise.race([connected, setTimeout(adoptWithinMs, null, { ref: false })])
      if (slice.#hello === null) void slice.#adoptLater(connected)
      return slice
    } catch (error: unknown) {
      slice.close()
      // A slice that refuses obeys a newer daemon and must keep running.
      if (error instanceof ViolinError && error.code === 'refused') throw error
      options.log.warn('slice does not answer', { violin: options.violin, error: errorData(error).message })
      await Slice.removeLeftovers(options)
      return null
    }
  }

  /** Kills the process of a slice that has no connection, and removes its folder and control groups. */
  static async removeLeftovers(options: SliceOptions): Promise<void> {
    const jail = await readJail(pathsOf(options).home)
    if (jail !== null && !(await killProcess(jail)))
      throw new ViolinError('internal', `process ${jail.pid} of a slice cannot be killed`, 'reboot this host')
    await discardGuestFiles(pathsOf(options).home)
    await options.groups?.remove(options.violin)
  }

  /** Passes all events to the listener, first those that arrived earlier. */
  listen(listener: SliceListener): void {
    this.#listener = listener
    if (this.#isAwaited) return listener.silence(awaitedEvidence)
    for (const event of this.#buffered.splice(0)) listener.event(event)
  }

  /** Sends a request. Throws ViolinError: the slice's refusal, `timeout`, or that it ended. */
  call<M extends Exclude<keyof SliceMethods, 'session' | 'hello' | 'configure'>>(
    method: M,
    params: SliceMethods[M][0]
  ): Promise<SliceMethods[M][1]> {
    if (this.#isAwaited) return Promise.reject(silenceError(awaitedEvidence))
    const request = (): Promise<SliceMethods[M][1]> => this.#request(method, params)
    return reportMethods.has(method) ? this.#watchdog.unlessSilent(request) : request()
  }

  /** Runs the requests of a report that can do without this slice. Throws as {@link Watchdog.unlessLate} does. */
  unlessLate<T>(requests: () => Promise<T>, haste?: Haste): Promise<T> {
    return this.#watchdog.unlessLate(requests, haste)
  }

  #request<M extends Exclude<keyof SliceMethods, 'session' | 'hello'>>(
    method: M,
    params: SliceMethods[M][0]
  ): Promise<SliceMethods[M][1]> {
    if (this.#connection === null)
      return Promise.reject(
        new ViolinError('refused', 'the slice ended', 'it restarts automatically: try again in a moment')
      )
    return this.#connection.call(method, params)
  }

  /** Sends the desired state. Throws as {@link call} does. */
  async configure(spec: SliceSpec): Promise<void> {
    const { home } = pathsOf(this.#options)
    const setView = spec.entities.some(({ usr }) => usr === 'host') ? showView : hideView
    setView(join(home, 'daemon'), 'usr')
    if (spec.entities.some(({ driver }) => driver === 'qemu')) {
      showView(join(home, 'daemon'), 'qemu')
      linkQemuKernel(join(this.#options.images, 'tiny'), join(home, 'tiny'))
    }
    if (this.isUnjailed) await addImages({ home, user: this.user }, this.#options.images, spec.entities)
    if (this.#hasUnpacked) await provideUnpacked(this.#options, spec.entities)
    const { log } = this.#options
    await provideBinds({ pid: this.pid, user: this.user, daemon: join(home, 'daemon'), log }, spec.entities)
    this.#spec = spec
    await this.#request('configure', spec)
  }

  /** Sends a rule if it has changed. It is part of the desired state. */
  setDiskRule(diskRule: DiskRule): void {
    if (this.#spec === null || !this.hasMachines || isDeepEqual(diskRule, this.#diskRule)) return
    this.#diskRule = diskRule
    this.#request('configure', { ...this.#spec, diskRule }).catch(() => (this.#diskRule = null))
  }

  /**
   * Creates a key share of a trunk, with the current addresses of this host. Throws as {@link call} does.
   */
  async createKeyShare(peer: HostId, answers: KeyShare | null): Promise<KeyShare> {
    const half = await this.call('trunkOffer', { peer, answers })
    // Peers send to these addresses, so a hijacked slice must not choose them.
    return { ...half, candidates: localCandidates(this.hello.port, this.#options.ports.ip) }
  }

  /** Opens a session; the stream carries session frames (core/base/session.ts). Throws ViolinError. */
  async session(request: SliceMethods['session'][0]): Promise<Duplex> {
    this.#watchdog.assertAnswers()
    if (this.#isAwaited) throw silenceError(awaitedEvidence)
    return openSession(pathsOf(this.#options).control, request)
  }

  /** Stops the slice, by force after a time limit, and removes its folder. Throws ViolinError if it does not end. */
  async remove(savesRoots: boolean = false): Promise<void> {
    this.#isEnding = true
    // A slice that no longer answers is killed below.
    await this.#connection?.call('stop', { savesRoots }).catch(() => undefined)
    const hasEnded = await waitForExit([this.#process], stopTimeoutMs)
    this.close()
    if (hasEnded && !this.isUnjailed)
      keepTinyLinks(join(this.#options.images, 'tiny'), join(pathsOf(this.#options).home, 'tiny'))
    await Slice.removeLeftovers(this.#options)
  }

  /** Closes the connection; the slice keeps running. */
  close(): void {
    this.#isEnding = true
    this.#connection?.close()
    this.#connection = null
    this.#taps.close()
    this.#watchdog.close()
  }

  /** Waits until the slice answers or the watchdog has ended it. Its machines may have files in memory. */
  async #adoptLater(connected: Promise<void>): Promise<void> {
    this.#isAwaited = true
    try {
      await connected
    } catch {
      return this.#reportEnd()
    }
    this.#isAwaited = false
    if (this.#isEnding || this.#listener === null) return
    this.#listener.silence(null)
    this.#listener.adopted(this.hello)
    this.listen(this.#listener)
  }

  async #connect(patience: { readonly isPatient?: boolean } = {}): Promise<void> {
    const { control } = pathsOf(this.#options)
    const connection = await SliceConnection.open(control, this.pid, {
      event: (event) => this.#receive(event),
      heard: () => this.#watchdog.heard(),
      closed: () => {
        // The slice may be alive when a replaced connection ends.
        if (this.#connection === connection) void this.#closed()
      }
    })
    this.#connection = connection
    const { generation, violin } = this.#options
    try {
      this.#hello = await connection.call(
        'hello',
        { contract: contractVersion, generation, violin },
        patience
      )
    } catch (error: unknown) {
      this.#connection = null
      connection.close()
      throw error
    }
  }

  #receive(event: SliceMessage): void {
    if (event.kind === 'tap-wanted') return this.#makeTap(event)
    if (event.kind === 'status')
      this.#peers = new Set(event.status.trunks.flatMap(({ peer, up }) => (up ? peer : [])))
    else if (event.kind === 'trunk') this.#peers[event.up ? 'add' : 'delete'](event.peer)
    if (this.#listener !== null && !this.#isAwaited) this.#listener.event(event)
    // The answer to the first hello is kept for {@link hello}.
    else if (event.kind !== 'status') this.#buffered.push(event)
  }

  #makeTap(event: Extract<SliceEvent, { kind: 'tap-wanted' }>): void {
    const { entity, nic } = event
    const answer = async (): Promise<unknown> => {
      try {
        const door = this.#options.door(event)
        if (door === null) this.#taps.make(event)
        else this.#taps.send(entity, nic, await door)
        return await this.#request('tapReady', { entity, nic })
      } catch (error: unknown) {
        return this.#request('tapRefused', { entity, nic, error: errorData(error) })
      }
    }
    answer().catch((error: unknown) => {
      this.#options.log.debug('tap', { violin: this.violin, entity, nic, error: errorData(error).message })
    })
  }

  /**
   * Handles the end of the connection. Usually the slice ended. If it was only disconnected for an invalid message,
   * reconnects.
   */
  async #closed(): Promise<void> {
    this.#connection = null
    if (this.#isEnding || this.#hello === null) return
    for (let attempt = 0; attempt < maxReconnects; attempt++) {
      if ((await waitForExit([this.#process], reconnectAfterMs)) || this.#isEnding) break
      if (await this.#reconnect()) return
    }
    this.#reportEnd()
  }

  #reportEnd(): void {
    if (this.#isEnding) return
    this.close()
    this.#listener?.died(this.#causeOfEnd())
  }

  #causeOfEnd(): string {
    if (this.#wasHung)
      return `it was ended after ${hungAfterMs / 1_000} s of silence: ${this.#watchdog.evidence}`
    return isAlive(this.#process) ? 'its connection broke' : 'its process exited'
  }

  async #reconnect(): Promise<boolean> {
    this.#hello = null
    try {
      await this.#connect()
    } catch (error: unknown) {
      this.#options.log.debug('slice not reached', { violin: this.violin, error: errorData(error).message })
      return false
    }
    return true
  }
}
