/**
 * A whole mesh in one process: its hosts, the network between them and the checkers that observe both. The
 * same scenario and seed give the same run, bit for bit. Faults: inject-fault.ts; initial state:
 * bootstrap.ts.
 */
import type { Token } from '#core/admission/token.ts'
import type { HostId, HostKey, ViolinId, WallTime } from '#core/base/ids.ts'
import { Ring } from '#core/liveness/ring.ts'
import { type InvalidRecord, type SignedRecord, maxVersion } from '#core/records/record.ts'
import { RecordSet, type RecordSetOptions } from '#core/records/set.ts'
import { nodeCache } from '#core/records/tree.ts'
import { admitInitialMembers } from './bootstrap.ts'
import { injectFault } from './inject-fault.ts'
import type { Bug } from './bugs.ts'
import { Clock } from './clock.ts'
import { firstRunner } from './entity-runner.ts'
import { stepEndsAt, type HostRef } from './faults.ts'
import { SharedResults } from './shared-results.ts'
import type { Host, Streams, Trunk, Violation, World } from './contract.ts'
import { RecordCache, type VirtualSigner, unverifiedCrypto, signerNamed, virtualCrypto } from './keys.ts'
import { Meter } from './meter.ts'
import { Network } from './network.ts'
import { Random } from './random.ts'
import { SignColumns } from './received-signs.ts'
import type { EntitiesPlan, Scenario, ViolinPlan } from './scenario.ts'
import type { WorldEvent } from './events.ts'
import type { TraceEntry } from './trace.ts'
import { startFlows } from './flows.ts'
import { startTraffic } from './traffic.ts'
import { startWeather } from './weather.ts'
import { VirtualHost } from './host.ts'
import { VirtualTrunk } from './trunk.ts'

/** Wall-clock time at which every world starts. */
const worldEpochMs = 1_800_000_000_000
/** Time for all hosts to connect before the first fault. */
export const settleMs = 5_000
/** Bound of the cache of Merkle tree nodes that record sets share: a few states of 10,000 hosts. */
const sharedTreeNodes = 262_144
/**
 * A sample covers at least this many hosts, or this fraction of them: each host is sampled every two seconds.
 */
const minSampledHosts = 128
const samplesPerRound = 8
/** From this size on, the order in which hosts' timers fire changes the run time of a simulation. */
const manyHosts = 1_000
/** Bound of the trace, without and with messages. */
const maxTraceEntries = 400
const maxTraceEntriesWithMessages = 20_000

export interface WorldOptions {
  readonly seed: number
  readonly bugs?: ReadonlySet<Bug>
  readonly traceMessages?: boolean
}

export class VirtualWorld implements World {
  readonly scenario: Scenario
  readonly seed: number
  readonly clock: Clock = new Clock()
  readonly random: Streams
  readonly network: Network
  readonly hosts: Host[] = []
  readonly root: VirtualSigner = signerNamed('root')
  readonly recordCache: RecordCache
  readonly tokens: Token[] = []
  readonly ring: Ring
  readonly signs: SignColumns
  readonly admitted: Set<string> = new Set()
  mintedMembers = 0
  readonly replacedRecords: SignedRecord[] = []
  readonly sharedResults: SharedResults = new SharedResults()
  readonly meter: Meter | null
  readonly violations: Violation[] = []
  readonly trace: TraceEntry[] = []
  readonly tracesMessages: boolean
  topologyChangedAt = 0
  workerStalls = 0
  skippedMs = 0
  readonly #bugs: ReadonlySet<Bug>
  readonly #byKey = new Map<HostKey, Host>()
  readonly #byId = new Map<HostId, Host>()
  readonly #trunks = new Map<number, Trunk>()
  readonly #trunksOf: Trunk[][] = []
  readonly #listeners: ((event: WorldEvent) => void)[] = []
  /** Sets with equal records share their trees. */
  readonly #recordSetOptions: RecordSetOptions
  #entitiesPlans: ReadonlyMap<ViolinId, EntitiesPlan | null> | null = null
  #gossipSuspensions = 0
  #sampledFrom = 0

  constructor(scenario: Scenario, options: WorldOptions) {
    this.scenario = scenario
    this.seed = options.seed
    this.#bugs = options.bugs ?? new Set()
    this.tracesMessages = options.traceMessages === true
    this.random = streamsOf(options.seed)
    this.recordCache = new RecordCache(
      this.root.publicKey,
      this.hasBug('signatures-unchecked') ? unverifiedCrypto : virtualCrypto
    )
    this.#recordSetOptions = {
      root: this.root.publicKey,
      crypto: virtualCrypto,
      verify: (bytes) => this.#openRecord(bytes),
      share: nodeCache(sharedTreeNodes)
    }
    const places = scenario.hosts + scenario.newcomers
    this.meter = scenario.quiet === true ? new Meter(places) : null
    this.network = new Network(scenario.network, this.clock, this.random.network, places)
    if (this.tracesMessages) {
      this.network.onSend = (message) =>
        this.#addToTrace({ kind: 'message', atMs: this.clock.now, ...message })
    }
    for (let hostIndex = 0; hostIndex < places; hostIndex++) {
      const host = new VirtualHost(this, hostIndex)
      this.hosts.push(host)
      this.#byKey.set(host.key, host)
      this.#byId.set(host.id, host)
      this.#trunksOf.push([])
    }
    this.signs = new SignColumns(places)
    this.ring = new Ring(this.root.publicKey, virtualCrypto)
    if (scenario.liveness) for (const host of this.hosts.slice(0, scenario.hosts)) this.ring.add(host.id)
  }

  get wallNow(): WallTime {
    return Math.floor(worldEpochMs + this.clock.now) as WallTime
  }

  get gossipEnabled(): boolean {
    return this.#gossipSuspensions === 0
  }

  get members(): Host[] {
    return this.hosts.filter((host) => host.daemon.chain !== null)
  }

  get hasBugs(): boolean {
    return this.#bugs.size > 0
  }

  hasBug(bug: Bug): boolean {
    return this.#bugs.size > 0 && this.#bugs.has(bug)
  }

  host(hostIndex: number): Host {
    return this.hosts[hostIndex] as Host
  }

  hostByKey(key: HostKey): Host {
    return this.#byKey.get(key) as Host
  }

  hostById(id: HostId): Host | undefined {
    return this.#byId.get(id)
  }

  resolve(ref: HostRef): Host | null {
    if (typeof ref === 'number') return this.host(ref)
    if (ref === 'runner') return firstRunner(this)
    for (const host of this.hosts) {
      const view = host.running ? host.slice.lans.get(0)?.view : undefined
      if (view?.role !== 'active') continue
      if (ref === 'active') return host
      return view.standby === null ? null : this.hostByKey(view.standby)
    }
    return null
  }

  trunk(a: Host, b: Host): Trunk | undefined {
    return this.#trunks.get(Math.min(a.index, b.index) * 65_536 + Math.max(a.index, b.index))
  }

  trunksOf(host: Host): readonly Trunk[] {
    return this.#trunksOf[host.index] as Trunk[]
  }

  *peersOf(host: Host): Generator<Host> {
    for (const trunk of this.trunksOf(host)) yield trunk.other(host)
  }

  createTrunk(one: number, other: number): void {
    const a = Math.min(one, other)
    const b = Math.max(one, other)
    if (this.#trunks.has(a * 65_536 + b)) return
    const trunk = new VirtualTrunk(this, this.host(a), this.host(b))
    this.#trunks.set(a * 65_536 + b, trunk)
    ;(this.#trunksOf[a] as Trunk[]).push(trunk)
    ;(this.#trunksOf[b] as Trunk[]).push(trunk)
  }

  violin(index: number): { readonly id: ViolinId; readonly owner: Host } {
    const owner = this.host((this.scenario.violins[index] as ViolinPlan).owner)
    return { id: owner.daemon.owner.violinId(index), owner }
  }

  entitiesPlan(violin: ViolinId): EntitiesPlan | null {
    this.#entitiesPlans ??= new Map(
      this.scenario.violins.map(({ entities }, index) => [this.violin(index).id, entities ?? null])
    )
    return this.#entitiesPlans.get(violin) ?? null
  }

  newRecordSet(): RecordSet {
    return new RecordSet(this.#recordSetOptions)
  }

  /** The planted bug `lower-version-wins` inverts versions. */
  #openRecord(bytes: Uint8Array): SignedRecord | InvalidRecord {
    const record = this.recordCache.open(bytes)
    if (!this.hasBug('lower-version-wins') || 'reason' in record) return record
    return { ...record, version: maxVersion - record.version }
  }

  suspendGossip(): () => void {
    this.#gossipSuspensions++
    return () => this.#gossipSuspensions--
  }

  timerPhase(hostIndex: number): number {
    const chance = this.random.mesh.next()
    return this.hosts.length < manyHosts ? chance : (hostIndex + chance) / this.hosts.length
  }

  topologyChanged(host: Host | null): void {
    this.topologyChangedAt = this.clock.now
    // While paths are cut, other hosts may use this one as a relay.
    const trunks = host === null || this.network.hasBrokenPaths ? this.#trunks.values() : this.trunksOf(host)
    for (const trunk of trunks) trunk.refresh()
    if (!this.scenario.records) return
    if (host === null) for (const one of this.hosts) one.daemon.connections.refresh()
    else {
      const { connections } = host.daemon
      connections.refresh()
      for (const hostIndex of connections.neighbours) this.host(hostIndex).daemon.connections.refresh()
    }
  }

  // Events and trace.

  subscribe(watcher: (event: WorldEvent) => void): void {
    this.#listeners.push(watcher)
  }

  emit(event: WorldEvent): void {
    for (const watcher of this.#listeners) watcher(event)
  }

  log(text: string, host: number | null = null): void {
    const atMs = this.clock.now
    this.#addToTrace(host === null ? { kind: 'world', atMs, text } : { kind: 'note', atMs, host, text })
  }

  #addToTrace(line: TraceEntry): void {
    const most = this.tracesMessages ? maxTraceEntriesWithMessages : maxTraceEntries
    if (this.trace.length >= 2 * most) this.trace.splice(0, most)
    this.trace.push(line)
  }

  violate(invariant: string, what: string): void {
    if (this.violations.length > 0) return
    this.violations.push({ invariant, atMs: this.clock.now, what })
    this.log(`VIOLATED ${invariant}: ${what}`)
  }

  sampledHosts(): readonly Host[] {
    const size = Math.max(minSampledHosts, Math.ceil(this.hosts.length / samplesPerRound))
    if (this.#sampledFrom >= this.hosts.length) this.#sampledFrom = 0
    return this.hosts.slice(this.#sampledFrom, this.#sampledFrom + size)
  }

  // Run.

  bootstrap(): void {
    admitInitialMembers(this)
  }

  run(check: () => void, lookEveryMs: number): void {
    for (const host of this.hosts) host.start()
    this.topologyChanged(null)
    startTraffic(this)
    startFlows(this)
    startWeather(this)
    for (const { atMs, fault } of this.scenario.steps)
      this.clock.at(settleMs + atMs, () => injectFault(this, fault))
    const turn = (): void => {
      check()
      this.#sampledFrom += this.sampledHosts().length
      this.clock.after(lookEveryMs, turn)
    }
    this.clock.after(lookEveryMs, turn)
    this.clock.run(this.endsAt, () => this.violations.length > 0)
  }

  get faultsEndAt(): number {
    return settleMs + Math.max(0, ...this.scenario.steps.map(stepEndsAt))
  }

  get endsAt(): number {
    return this.faultsEndAt + this.scenario.restMs
  }
}

function streamsOf(seed: number): Streams {
  const stream = (label: string): Random => new Random(seed, label)
  return {
    hosts: stream('hosts'),
    trunks: stream('trunks'),
    network: stream('network'),
    mesh: stream('mesh'),
    traffic: stream('traffic'),
    weather: stream('weather'),
    election: (hostIndex, incarnation, lan) => stream(`election ${hostIndex} ${incarnation} ${lan}`),
    boot: (hostIndex, incarnation, what) => stream(`boot ${hostIndex} ${incarnation} ${what}`),
    fault: (name) => stream(`fault ${name}`)
  }
}
