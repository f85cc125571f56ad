/**
 * One VIOLIN's part on this host: its entities, vLANs and trunks, controlled by the daemon. All state is in memory;
 * after a start, the daemon sends it again.
 */
import { releaseNumber } from '#core/spec/capabilities.ts'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import type { LanAccess } from '#core/access/policy.ts'
import { hostKeyOf, lanKeyOf, macOf } from '#core/base/derive.ts'
import { errorFrom, ViolinError } from '#core/base/errors.ts'
import type { HostId, HostKey, LanKey, Mac } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import type { PingOutcome, PingPort } from '#core/status/ping.ts'
import type { DriverName } from '#core/spec/drivers.ts'
import type { WireEnd } from '#core/wires/wired-lans.ts'
import { close } from '#syscalls/libc.ts'
import { boundPort } from '#syscalls/sockets/udp.ts'
import { Veths } from './flow-cache/veths.ts'
import { RecentDatagrams } from './recent-datagrams.ts'
import { TrunkPaths } from './trunks/paths.ts'
import { TrunkSessions } from './trunks/sessions.ts'
import { Captures } from './captures.ts'
import { ProbeWatches } from './forwarder-client/probe-watches.ts'
import { Control, type Handlers } from './control.ts'
import {
  contractVersion,
  sliceFiles,
  type SliceMethods,
  type SliceStart,
  type SliceSpec,
  type ThreadSockets
} from './contract.ts'
import type { SliceCounters, SliceStatus, SwitchStatus, TrunkStatus } from './status.ts'
import { SharedFolders } from './machines/shared-folders.ts'
import { Entities } from './entities.ts'
import type { LanReport, MemberPort } from './forwarder/base/contract.ts'
import type { StartMachine } from './machines/contract.ts'
import { type LanSpec, ForwarderClient } from './forwarder-client/client.ts'
import type { ForwarderStatus } from './forwarder-client/merged-status.ts'
import { TapLeases } from './tap-leases.ts'
import { TapRequests } from './tap-requests.ts'
import { TimingMeter } from './timing-meter.ts'
import { bindsFolder } from './bind-name.ts'

const hash = { sha256: (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest() }

export interface SliceParts {
  readonly start: SliceStart
  readonly machines: Partial<Record<DriverName, StartMachine>>
  /** Replaces the forwarding worker's program, for tests. */
  readonly program?: URL
  readonly log: Log
  /** The slice stopped, by a request or by an error; called once. */
  readonly ended: (error: Error | null) => void
  /** A daemon connected, or the last one disconnected. */
  readonly daemonConnected: (connected: boolean) => void
}

export class Slice {
  readonly #parts: SliceParts
  readonly #self: HostKey
  readonly #forwarder: ForwarderClient
  readonly #trunks: TrunkSessions
  readonly #recentDatagrams = new RecentDatagrams()
  readonly #trunkPaths = new TrunkPaths()
  readonly #tapRequests: TapRequests
  readonly #veths: Veths
  readonly #tapLeases = new TapLeases((entity) => {
    this.#entities.handleLeaseEnd(entity)
    this.#stopIfUnused()
  })
  readonly #entities: Entities
  readonly #captures: Captures
  readonly #probes: ProbeWatches
  readonly #control: Control
  readonly #timing = new TimingMeter()
  /** Hosts by the keys that the worker uses for them. Former peers are kept. */
  readonly #hosts = new Map<HostKey, HostId>()
  readonly #lanNames = new Map<LanKey, string>()
  /** Each report of a machine has its MACs, which are hashes. */
  readonly #macs = new Map<string, Mac>()
  #spec: SliceSpec | null = null
  #stopping: Promise<void> | null = null
  #hasDaemon = false
  /** False while the forwarder loads its code. It has nothing to report then, and machines can already boot. */
  #hasForwarder = false
  #peersUpdate: NodeJS.Immediate | undefined

  /** Starts serving the control socket. */
  constructor(parts: SliceParts) {
    this.#parts = parts
    const { start } = parts
    this.#self = this.#keyOf(start.self)
    this.#trunks = new TrunkSessions({
      violin: start.violin,
      self: start.self,
      keyOf: (host) => this.#keyOf(host),
      request: (peer) => this.#control.emit({ kind: 'trunk-wanted', peer }),
      removeTrunk: (peer) => this.#forwarder.removeTrunk(this.#keyOf(peer))
    })
    this.#tapRequests = new TapRequests({
      violin: start.violin,
      folder: start.folder,
      daemon: start.daemon,
      onLease: (entity, fd) => this.#tapLeases.add(entity, fd),
      emit: (event) => this.#control.emit(event)
    })
    this.#veths = new Veths({
      isEnabled: start.hasFlowCache,
      threads: this.#sockets.length,
      tap: (request) => this.#tapRequests.request(request),
      log: parts.log
    })
    this.#forwarder = this.#startForwarder()
    void this.#forwarder.status().then(() => (this.#hasForwarder = true))
    this.#entities = this.#makeEntities()
    this.#captures = new Captures({
      source: this.#forwarder,
      lanKey: (lan) => this.#lanKey(lan),
      macOf: (entity, nic) => this.#macOf(entity, nic),
      spec: () => this.#spec
    })
    this.#probes = new ProbeWatches({
      forwarder: this.#forwarder,
      lanName: (lan) => this.#lanNames.get(lan),
      hostOf: (key) => this.#hosts.get(key)
    })
    this.#control = new Control(join(start.folder, sliceFiles.control), this.#handlers(), {
      daemonConnected: () => this.#handleDaemonConnected(true),
      daemonsGone: () => this.#handleDaemonConnected(false)
    })
  }

  /** Resolves when daemons can connect. */
  async listening(): Promise<void> {
    await this.#control.listening()
  }

  /** Shuts down all entities, then everything else. */
  stop(error: Error | null = null, savesRoots: boolean = false): Promise<void> {
    this.#stopping ??= this.#stop(error, savesRoots)
    return this.#stopping
  }

  async #stop(error: Error | null, savesRoots: boolean): Promise<void> {
    this.#trunks.close()
    this.#captures.end()
    await this.#entities.stop(savesRoots)
    await this.#forwarder.stop()
    await this.#veths.close()
    for (const { shared, own } of this.#sockets) {
      close(shared)
      if (own !== undefined) close(own)
    }
    this.#tapRequests.close()
    await this.#control.close()
    this.#parts.ended(error)
  }

  /** The sockets for trunks, by forwarding thread. */
  get #sockets(): readonly ThreadSockets[] {
    const { socket, threadSockets = [] } = this.#parts.start
    return [{ shared: socket }, ...threadSockets]
  }

  #startForwarder(): ForwarderClient {
    const { program } = this.#parts
    return new ForwarderClient({
      self: this.#self,
      sockets: this.#sockets,
      ...(program === undefined ? {} : { program }),
      events: {
        lan: (report) => this.#control.emit({ kind: 'switch', status: this.#switchStatus(report) }),
        trunk: (key, up, direct) => {
          const peer = this.#hosts.get(key)
          if (peer !== undefined) this.#control.emit({ kind: 'trunk', peer, up, direct })
        },
        sessionNeeded: (key) => {
          const peer = this.#hosts.get(key)
          if (peer !== undefined) this.#trunks.request(peer)
        },
        trunkUsed: (key) => {
          const peer = this.#hosts.get(key)
          if (peer !== undefined) this.#trunks.use(peer)
        },
        datagram: (key, datagram) => this.#receiveDatagram(key, datagram),
        groupsChanged: () => this.#control.emit({ kind: 'groups-changed' }),
        peersChanged: () => this.#schedulePeersUpdate(),
        port: (port, up, reason) => this.#entities.handlePortState(port, up, reason),
        carrier: (port, up) => this.#entities.handleCarrier(port, up),
        readersWanted: (ports, isUnknown) => this.#entities.checkRawReaders(ports, isUnknown),
        superseded: (port, claim, key) => {
          const by = this.#hosts.get(key)
          if (by !== undefined) this.#entities.handleHigherClaim(port, { claim, by })
        },
        portLost: (port, reason) => this.#entities.handlePortLoss(port, reason),
        sessionsLost: () => {
          this.#parts.log.debug('forwarding worker replaced')
          this.#trunks.requestAll()
        },
        failed: (error) => void this.stop(error)
      }
    })
  }

  #makeEntities(): Entities {
    const { start, machines, log } = this.#parts
    return new Entities({
      violin: start.violin,
      folder: join(start.folder, sliceFiles.entities),
      images: start.images,
      acceleration: start.acceleration,
      moved: start.moved,
      kept: start.kept ?? null,
      logs: start.logs ?? null,
      contents: start.contents,
      binds: join(start.daemon, bindsFolder),
      shared: new SharedFolders(start.kept ?? join(start.folder, sliceFiles.shared)),
      machines,
      log,
      macOf: (entity, nic): Mac => this.#macOf(entity, nic),
      addPort: (lan, mac, source, link) =>
        this.#forwarder.addPort(this.#lanKey(lan), mac, source, null, link),
      setLink: (port, link) => this.#forwarder.setImpairment(port, link),
      setInterfaceState: (port, up) => this.#forwarder.setInterfaceState(port, up),
      setRawReader: (port, isPresent) => this.#forwarder.setRawReader(port, isPresent),
      setGroups: (port, groups) => this.#forwarder.setGroups(port, groups),
      claimPort: (port, claim) => this.#forwarder.claimPort(port, claim),
      sendFromPort: (port, frame) => this.#forwarder.sendFromPort(port, frame),
      removePort: (port) => this.#forwarder.removePort(port),
      tap: (request) => this.#tapRequests.request(request),
      veths: this.#veths,
      sysfs: (entity, namespaceFd) => this.#tapRequests.requestSysfs(entity, namespaceFd),
      cancelTaps: (entity) => {
        this.#tapRequests.cancel(entity)
        // The loss of the TAP can arrive before the end of its lease.
        if (this.#tapLeases.delete(entity)) this.#stopIfUnused()
      },
      hasLease: (entity) => this.#tapLeases.has(entity),
      onChange: (entity) => this.#control.emit({ kind: 'entity', entity }),
      onRootSaved: (entity, problem) =>
        this.#control.emit({ kind: 'former-root', entity, ...(problem !== undefined && { problem }) })
    })
  }

  #handlers(): Handlers {
    const none = {} as Record<string, never>
    const applied = <T>(result: T): Promise<T> => this.#forwarder.applied().then(() => result)
    return {
      hello: ({ violin }) => {
        if (violin !== this.#parts.start.violin)
          throw new ViolinError('refused', 'this is the slice of another VIOLIN', 'remove its folder')
        return this.#status()
      },
      status: () => this.#status(),
      counters: () => this.#counters(),
      configure: (spec) => {
        this.#configure(spec)
        return applied(none)
      },
      trunkOffer: ({ peer, answers }) => this.#trunks.createHalf(peer, answers),
      trunkJoin: ({ peer, ownIndex, half, authUntilMs, backupUplinks }) => {
        if (backupUplinks !== undefined) this.#forwarder.setBackupUplinks(backupUplinks)
        this.#forwarder.setTrunk(this.#trunks.completeSession(peer, ownIndex, half, authUntilMs))
        return none
      },
      trunkRenew: ({ peer, authForMs, paths = [], backupUplinks }) => {
        if (backupUplinks !== undefined) this.#forwarder.setBackupUplinks(backupUplinks)
        this.#forwarder.renewTrunk(this.#keyOf(peer), authForMs)
        if (paths.length > 0)
          this.#forwarder.addTrunkPaths(this.#keyOf(peer), this.#trunkPaths.add(peer, paths))
        return none
      },
      measureRate: ({ peer }) => {
        this.#forwarder.measureRate(this.#keyOf(peer))
        return none
      },
      sendDatagram: ({ peer, datagram }) => {
        this.#forwarder.sendDatagram(this.#keyOf(peer), datagram)
        return none
      },
      tryShortcuts: ({ peers }) => {
        this.#forwarder.tryShortcuts(peers.map((peer) => this.#keyOf(peer)))
        return none
      },
      setGroups: ({ groups }) => {
        this.#forwarder.setOwnGroups(groups)
        return none
      },
      ping: (request) => this.#ping(request),
      handoff: ({ lan, to }) => this.#handoff(lan, to),
      tapReady: ({ entity, nic }) => {
        this.#tapRequests.handleReady(entity, nic)
        return none
      },
      tapRefused: ({ entity, nic, error }) => {
        this.#tapRequests.handleRefusal(entity, nic, errorFrom(error))
        return none
      },
      hold: async ({ id, step }) => applied({ isDone: await this.#entities.hold.step(id, step) }),
      thaw: ({ entity, freeze }) => {
        this.#entities.copies.thaw(entity, freeze)
        return none
      },
      awaitRoots: () => this.#entities.formerRoots.settled().then(() => none),
      stop: ({ savesRoots }) => {
        // Stop only after the reply was sent, because stopping closes the connection.
        setImmediate(() => void this.stop(null, savesRoots))
        return none
      },
      session: (request) => this.#openSession(request)
    }
  }

  #openSession(request: SliceMethods['session'][0]): ReturnType<Handlers['session']> {
    if (request.violin !== this.#parts.start.violin)
      throw new ViolinError('unknown-violin', 'the session is for another VIOLIN', 'try again')
    if ('copyOf' in request) return this.#entities.copies.open(request)
    if ('pauseOf' in request) return this.#entities.pause(request)
    if ('probeMark' in request) return this.#probes.open(request)
    return 'capture' in request ? this.#captures.open(request) : this.#entities.session(request)
  }

  #configure(spec: SliceSpec): void {
    if (this.#stopping !== null) throw new ViolinError('refused', 'the slice is stopping', 'start it again')
    this.#spec = spec
    this.#macs.clear()
    this.#forwarder.setLans(spec.lans.map((lan) => this.#lanSpec(spec, lan)))
    this.#forwarder.setRelaying(spec.relays !== false)
    this.#updatePeers()
    this.#veths.configure(spec)
    this.#entities.configure(spec)
  }

  /** Many vLANs report their peers at once. */
  #schedulePeersUpdate(): void {
    clearImmediate(this.#peersUpdate)
    this.#peersUpdate = setImmediate(() => this.#updatePeers())
  }

  #updatePeers(): void {
    if (this.#spec === null || this.#stopping !== null) return
    const { lans, peers } = this.#spec
    const members = new Set(lans.flatMap((lan) => lan.members ?? []))
    const elected = this.#forwarder.electionPeers().flatMap((key) => this.#hosts.get(key) ?? [])
    this.#trunks.setPeers(new Set([...peers, ...elected.filter((host) => members.has(host))]), members)
  }

  #lanSpec(spec: SliceSpec, lan: SliceSpec['lans'][number]): LanSpec {
    const members = new Set(lan.members ?? [...lan.hosts, ...spec.peers, this.#parts.start.self])
    return {
      lan: this.#lanKey(lan.name),
      candidates: (lan.eligible ?? lan.hosts).map((host) => this.#keyOf(host)),
      ...(lan.connected && { connected: lan.connected.map((host) => this.#keyOf(host)) }),
      ...(lan.lastChoices && { lastChoices: lan.lastChoices.map((host) => this.#keyOf(host)) }),
      members: Array.from(members, (host) => this.#keyOf(host)),
      ...(lan.ports === undefined ? {} : { owners: this.#owners(lan.ports) }),
      ...(lan.access === undefined ? {} : { access: this.#access(lan.access) }),
      ...(lan.isPrivate === true && { memberPorts: this.#memberPorts(lan.ports ?? []) }),
      ...(lan.wire === undefined ? {} : { wire: this.#wireEnds(lan.wire) }),
      usesFec: lan.reliability === 'fec',
      hasShortcuts: lan.switching === undefined,
      isCable: lan.cable === true,
      isHub: lan.switching === 'hub',
      isPartitioned: lan.isPartitioned === true,
      mayRest: spec.mayRest === true,
      slowdown: spec.slowdown ?? 1,
      thread: lan.thread ?? 0
    }
  }

  #macOf(entity: string, nic: string): Mac {
    const { violin } = this.#parts.start
    return this.#macs.getOrInsertComputed(`${entity}:${nic}`, () => macOf(hash, violin, entity, nic))
  }

  #owners(ports: NonNullable<SliceSpec['lans'][number]['ports']>): NonNullable<LanSpec['owners']> {
    return ports.map(({ entity, nic, hosts, maxClaim }) => [
      this.#macOf(entity, nic),
      { hosts: hosts.map((host) => this.#keyOf(host)), maxClaim: maxClaim ?? Infinity }
    ])
  }

  /** A member can search for a name with the MAC of another port. As under access rules, the earlier port keeps the MAC. */
  #memberPorts(ports: NonNullable<SliceSpec['lans'][number]['ports']>): MemberPort[] {
    const byMac = Map.groupBy(ports, ({ entity, nic }) => this.#macOf(entity, nic))
    return [...byMac].flatMap(([mac, [port]]) => {
      const { hosts: [host] = [], addresses } = port ?? {}
      return host === undefined || addresses === undefined
        ? []
        : [{ mac, host: this.#keyOf(host), addresses }]
    })
  }

  #wireEnds(ends: readonly WireEnd[]): NonNullable<LanSpec['wire']> {
    return ends.map(({ entity, nic, ...delays }) => ({ mac: this.#macOf(entity, nic), ...delays }))
  }

  #access({ ports, ...rules }: LanAccess): NonNullable<LanSpec['access']> {
    return {
      ...rules,
      ports: ports.map(({ entity, nic, hosts, ...port }) => ({
        ...port,
        mac: Number.parseInt(this.#macOf(entity, nic).replaceAll(':', ''), 16),
        hosts: hosts.map((host) => this.#keyOf(host))
      }))
    }
  }

  #ping({ lan, source, destination, timeoutMs, peer }: SliceMethods['ping'][0]): Promise<PingOutcome> {
    const mac = ({ entity, nic }: PingPort): Mac => macOf(hash, this.#parts.start.violin, entity, nic)
    return this.#forwarder.ping(
      this.#lanKey(lan),
      mac(source),
      mac(destination),
      timeoutMs,
      peer && this.#keyOf(peer)
    )
  }

  async #handoff(lan: string, to: HostId | null): Promise<{ active: HostId; term: number }> {
    const key = this.#lanKey(lan)
    const before = this.#forwarder.lanReport(key)
    if (before === null || !this.#spec?.lans.some(({ name }) => name === lan))
      throw new ViolinError('unknown-lan', `this host has no vLAN ${lan}`, 'list the vLANs: violin show NAME')
    if (before.active !== this.#self)
      throw new ViolinError(
        'refused',
        `this host is not the active vSwitch of ${lan}`,
        'run the command on the host that is: violin show NAME'
      )
    if (to !== null && this.#keyOf(to) === this.#self) {
      this.#forwarder.pinSwitch(key, this.#self)
      return { active: to, term: before.term }
    }
    const after = await this.#forwarder.handoff(key, to === null ? null : this.#keyOf(to))
    const active = after?.active == null ? undefined : this.#hosts.get(after.active)
    if (after === null || active === undefined)
      throw new ViolinError(
        'timeout',
        `no candidate took over the vSwitch of ${lan}`,
        'check that another candidate is reachable: violin show NAME'
      )
    return { active, term: after.term }
  }

  async #status(): Promise<SliceStatus> {
    // Wait first: the answer must not undo an event that is sent meanwhile.
    const worker = this.#hasForwarder ? await this.#forwarder.status() : null
    const switches = (this.#spec?.lans ?? []).flatMap((lan) => {
      const report = this.#forwarder.lanReport(this.#lanKey(lan.name))
      return report === null ? [] : [this.#switchStatus(report)]
    })
    return {
      contract: contractVersion,
      release: releaseNumber,
      keepsBinds: this.#parts.start.kept !== undefined,
      pid: process.pid,
      version: this.#spec?.version ?? 0,
      port: boundPort(this.#parts.start.socket),
      memoryBytes: process.memoryUsage.rss(),
      entities: this.#entities.statuses(),
      switches,
      trunks: this.#trunkStatuses(worker),
      ...(worker === null ? {} : { drops: worker.drops })
    }
  }

  async #counters(): Promise<SliceCounters> {
    // A caller that then reads the events finds each end of a program until now.
    this.#entities.reportPrograms()
    const worker = await this.#forwarder.status({ watchesStalls: true })
    const names = new Map(
      (this.#spec?.entities ?? []).flatMap(({ name: entity, nics }) =>
        nics.map(({ name: nic }) => [this.#macOf(entity, nic), { entity, nic }] as const)
      )
    )
    const trunks = this.#trunkStatuses(worker)
    return {
      nics: (worker?.ports ?? []).flatMap(({ mac, lan, ...counters }) => {
        const name = names.get(mac)
        return name === undefined ? [] : [{ ...name, lan: this.#lanNames.get(lan) ?? '', ...counters }]
      }),
      lans: (worker?.lanDrops ?? []).map(({ lan, ...counters }) => ({
        lan: this.#lanNames.get(lan) ?? '',
        ...counters,
        ...(this.#forwarder.lanReport(lan)?.role === 'active' && { isActive: true as const })
      })),
      trunks,
      recentDatagrams: this.#recentDatagrams.read(trunks, performance.now()),
      threadsCpuMs: worker?.threadsCpuMs ?? [],
      ...this.#timing.read(worker, performance.now())
    }
  }

  #trunkStatuses(worker: ForwarderStatus | null): TrunkStatus[] {
    const lansByPeer = Map.groupBy(worker?.shortcuts ?? [], ({ peer }) => peer)
    return (worker?.trunks ?? []).flatMap((report) => {
      const peer = this.#hosts.get(report.peer)
      const shortcuts = (lansByPeer.get(report.peer) ?? []).flatMap(
        ({ lan }) => this.#lanNames.get(lan) ?? []
      )
      // Shortcuts and elections try further trunks, whose failure is no fault.
      return peer === undefined || (!report.up && this.#spec?.peers.includes(peer) === false)
        ? []
        : [{ ...this.#trunkPaths.statusOf(peer, report, this.#hosts), shortcuts }]
    })
  }

  #switchStatus(report: LanReport): SwitchStatus {
    const hostOf = (key: HostKey | null): HostId | null =>
      key === null ? null : (this.#hosts.get(key) ?? null)
    return {
      lan: this.#lanNames.get(report.lan) ?? '',
      active: hostOf(report.active),
      standby: hostOf(report.standby),
      term: report.term,
      ...(report.isWire && { isWire: true })
    }
  }

  /** Ends a slice without a daemon and a lease. It would remain the vSwitch, although no host can open a trunk to it. */
  #stopIfUnused(): void {
    if (this.#stopping !== null || !this.#entities.needsDaemon()) return
    this.#parts.log.info('the lease has ended, and no machine runs here')
    void this.stop()
  }

  /** Passes a datagram to the daemon. Without one, the sender gets an empty datagram, and need not wait for a time-out. */
  #receiveDatagram(key: HostKey, datagram: Uint8Array): void {
    const peer = this.#hosts.get(key)
    if (this.#hasDaemon && peer !== undefined) this.#control.emit({ kind: 'datagram', peer, datagram })
    else if (datagram.length > 0) this.#forwarder.sendDatagram(key, new Uint8Array())
  }

  #handleDaemonConnected(connected: boolean): void {
    this.#hasDaemon = connected
    this.#parts.daemonConnected(connected)
    this.#entities.setDaemonConnected(connected)
    // Only a daemon can read which groups the kernel joins.
    if (!connected) return this.#forwarder.setOwnGroups(null)
    this.#tapRequests.resend()
    this.#trunks.retryNow()
  }

  #keyOf(host: HostId): HostKey {
    const key = hostKeyOf(hash, host)
    this.#hosts.set(key, host)
    return key
  }

  #lanKey(lan: string): LanKey {
    const key = lanKeyOf(hash, lan)
    this.#lanNames.set(key, lan)
    return key
  }
}
