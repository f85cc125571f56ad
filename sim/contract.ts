/**
 * The parts of a simulated world, as they see one another. Faults, invariants and measurements use the same view. Each part
 * is a class `Virtual…` in a file of its own, and imports only the parts that it creates.
 */
import type { MemberMessage } from '#core/members/message.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { Chain } from '#core/admission/chain.ts'
import type { Token } from '#core/admission/token.ts'
import type { HostId, HostKey, Instant, Mac, PublicKey, ViolinId, WallTime } from '#core/base/ids.ts'
import type { Election } from '#core/election/election.ts'
import type { ElectionMessage } from '#core/election/message.ts'
import type { MacOwner } from '#core/election/ports.ts'
import type { TrunkRest } from '#core/election/trunk-rest.ts'
import type { ElectionInput, ForwardingRole, SwitchView } from '#core/election/types.ts'
import type { Liveness } from '#core/liveness/liveness.ts'
import type { Ring } from '#core/liveness/ring.ts'
import type { LocalOwnerKey } from '#core/records/format/bodies.ts'
import type { RecordDraft, SignedRecord } from '#core/records/record.ts'
import type { RecordSet } from '#core/records/set.ts'
import type { MeshView, ViolinView } from '#core/records/view.ts'
import type { LedgerEntry } from '#core/run/claim-ledger.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { Fabric } from '#frame/fabric.ts'
import type { ShortcutMessage } from '#core/shortcuts/message.ts'
import type { Bug } from './bugs.ts'
import type { Clock } from './clock.ts'
import type { Disk } from './disk.ts'
import type { Frame, WorldEvent } from './events.ts'
import type { HostRef } from './faults.ts'
import type { RecordCache, VirtualSigner } from './keys.ts'
import type { Meter } from './meter.ts'
import type { Network, Presence } from './network.ts'
import type { Random } from './random.ts'
import type { SignColumns } from './received-signs.ts'
import type { EntitiesPlan, LanPlan, Scenario } from './scenario.ts'
import type { SharedResults } from './shared-results.ts'
import type { Grant, TagSpace } from './tags.ts'
import type { Thread, ThreadName } from './thread.ts'
import type { TraceEntry } from './trace.ts'

export interface World {
  readonly scenario: Scenario
  readonly seed: number
  readonly clock: Clock
  readonly random: Streams
  readonly network: Network
  readonly hosts: Host[]
  readonly root: VirtualSigner
  readonly recordCache: RecordCache
  readonly tokens: Token[]
  /** The initial members, as each host's liveness detector knows them. */
  readonly ring: Ring
  /** Signs of life that hosts receive from those members. */
  readonly signs: SignColumns
  /** Keys of hosts that a member admitted. */
  readonly admitted: Set<string>
  /** Fictitious members created by a byzantine admin; bounds on record counts include them. */
  mintedMembers: number
  /** A sample of superseded records, replayed by byzantine hosts. */
  readonly replacedRecords: SignedRecord[]
  readonly sharedResults: SharedResults
  /** Counts the traffic of quiet hosts; null: the scenario has none. */
  readonly meter: Meter | null
  readonly violations: Violation[]
  readonly trace: TraceEntry[]
  /** Whether the trace includes messages. */
  readonly tracesMessages: boolean
  /** Last change of reachability between hosts, or start or stop of one. Weather does not count. */
  topologyChangedAt: number
  /** Stalls of workers caused by weather, the main risk for an active vSwitch. */
  workerStalls: number
  /** Calm time that was skipped instead of simulated. */
  skippedMs: number
  /** The correct wall-clock time. */
  readonly wallNow: WallTime
  readonly gossipEnabled: boolean
  readonly members: Host[]
  readonly hasBugs: boolean
  hasBug(bug: Bug): boolean
  host(hostIndex: number): Host
  hostByKey(key: HostKey): Host
  hostById(id: HostId): Host | undefined
  /** Resolves a reference to the host that plays this role now; null: no host does. */
  resolve(ref: HostRef): Host | null
  trunk(a: Host, b: Host): Trunk | undefined
  trunksOf(host: Host): readonly Trunk[]
  /** Returns the hosts that share a trunk with this host. */
  peersOf(host: Host): Generator<Host>
  /** Creates the trunk between two hosts unless it exists. */
  createTrunk(one: number, other: number): void
  /** Returns the id and the owner's host of a VIOLIN of the scenario. */
  violin(index: number): {
    readonly id: ViolinId
    readonly owner: Host
  }
  /** Returns the plan for a VIOLIN's entities; null: the VIOLIN consists of records only. */
  entitiesPlan(violin: ViolinId): EntitiesPlan | null
  newRecordSet(): RecordSet
  /** Stops gossip delivery until the returned function is called. */
  suspendGossip(): () => void
  /**
   * Returns the phase of a host's periodic timers, 0 to 1, at random. In a large world timers fire in the
   * order of the hosts' memory: processor caches then save a third of the run time.
   */
  timerPhase(hostIndex: number): number
  /** Re-evaluates trunks and connections after a change of reachability of one host, or of all (null). */
  topologyChanged(host: Host | null): void
  subscribe(watcher: (event: WorldEvent) => void): void
  emit(event: WorldEvent): void
  log(text: string, host?: number | null): void
  /** Records the first violation, which ends the run after the current event. */
  violate(invariant: string, what: string): void
  /** Returns the hosts to sample now: all of them, or the next part of a large world. */
  sampledHosts(): readonly Host[]
  /** Admits the initial members and gives each the records of all. */
  bootstrap(): void
  /** Runs the scenario until its end or the first violation. */
  run(check: () => void, lookEveryMs: number): void
  /** End of the last fault. */
  readonly faultsEndAt: number
  readonly endsAt: number
}

export interface Host {
  readonly index: number
  readonly signer: VirtualSigner
  readonly id: HostId
  readonly key: HostKey
  readonly threads: Readonly<Record<ThreadName, Thread>>
  readonly daemon: Daemon
  readonly sent: SentBytes
  /** Error of the wall clock; positive: ahead. */
  clockAheadMs: number
  /** Number of starts. */
  incarnation: number
  slice: Slice
  /** Null: the scenario runs without liveness detection. */
  livenessMonitor: LivenessMonitor | null
  /** Null: the scenario has no entities. */
  entityRunner: EntityRunner | null
  presence: Presence
  /** Whether its processes exist, even if stalled or suspended with the machine. */
  readonly running: boolean
  /** Time shown by its own wall clock. */
  readonly wallNow: WallTime
  /** Whether any of its threads is stalled. */
  readonly stalled: boolean
  start(): void
  /** Kills all processes; `off` cuts the power of the machine as well. */
  stop(presence: 'dead' | 'off'): void
}

export interface Daemon {
  /** The membership chain; null: not admitted yet. */
  chain: Chain | null
  set: RecordSet
  readonly disk: Disk
  readonly connections: Connections
  readonly gossip: Gossip
  readonly repair: Repair
  readonly joining: Joining
  readonly owner: ViolinOwner
  /** Whether the host drains: it hands over its entities and accepts no new ones. */
  draining: boolean
  /** The last host record published by this host. */
  published: SignedRecord | null
  readonly wallNow: WallTime
  /** Returns the current view of the records, cached until they change or ten seconds pass. */
  readonly view: MeshView
  /** Whether the record of this host says that it is quiet. */
  readonly isQuiet: boolean
  /** Incremented by every change of the records. */
  readonly revision: number
  /** Returns the known holders of a VIOLIN; empty if this host does not hold it. */
  holdersOf(violin: ViolinId): ReadonlySet<HostId>
  /** Returns the members admitted by an invite, as this host sees them. */
  membersByInvite(token: PublicKey): readonly PublicKey[]
  start(): void
  /** Makes this host an initial member and returns its first host record. */
  becomeFirstMember(chain: Chain): SignedRecord
  /** Starts with the same records as another daemon. */
  copyRecords(other: Daemon): void
  /** Publishes a new version of the host record. */
  publish(): void
  /** Starts or ends draining. */
  setDraining(on: boolean): void
  /** Whether this host knows that a peer is revoked. */
  hasRevoked(peer: Host): boolean
  /** Whether this host knows of its own revocation. */
  readonly isRevoked: boolean
  /** Publishes the revocation of a host or an owner. */
  revoke(target: Chain): void
  /** Signs, stores and gossips a record. */
  publishRecord(signer: VirtualSigner, draft: RecordDraft): SignedRecord
  /** Merges a record and returns it; null: it was known, outdated or invalid. */
  merge(bytes: Uint8Array): SignedRecord | null
  /** Handles added and removed records. */
  recordsChanged(records: readonly SignedRecord[], removed: readonly SignedRecord[]): void
  /** Peers reject records dated in the future: publishes them again once the clock is right. */
  republishAfterSkew(): void
  /** Returns all stored records. */
  backup(): readonly Uint8Array[]
  /** Replaces the contents of the disk; the next start of the daemon reads them. */
  restore(saved: readonly Uint8Array[]): void
}

export interface Connections {
  /** Members to which this host keeps connections. */
  readonly neighbours: Set<number>
  readonly connected: Set<number>
  start(): void
  /** Returns the holders to which a VIOLIN's records are gossiped. */
  topicPeers(violin: ViolinId): readonly number[]
  /** Updates the holders of a VIOLIN; empty: this host no longer holds it. */
  setHolders(violin: ViolinId, holders: ReadonlySet<HostId>): void
  /** Drops connections whose path is closed, and redials reachable neighbours. */
  refresh(): void
  /** Whether a peer is reachable and accepts this host. */
  reaches(index: number): boolean
  /** Connects to a host unless connected, then calls `then`. A failed dial is dropped. */
  dial(index: number, then: () => void): void
  /** Ends a connection, and does not dial it again. */
  close(index: number): void
  /** Runs `serve` in a peer's daemon, and its reply in this one, while both run. */
  call(peer: Host, what: string, serve: (reply: (run: () => void) => void) => void): void
}

export interface Gossip {
  start(): void
  /** Called when a connection opens. */
  peerConnected(): void
  /** Called when a connection closes. */
  peerDisconnected(peer: number): void
  /** Sends a record to the connected subscribers of its topic, except the one it came from. */
  publish(bytes: Uint8Array, from: number | null): void
}

export interface Repair {
  /** Start of the last completed synchronization with each peer since this host started. */
  readonly syncedSince: Map<number, number>
  start(): void
  /**
   * Synchronizes records with a peer; `also` names VIOLINs that the peer held before, so that it receives
   * their new version.
   */
  syncWith(index: number, also?: readonly ViolinId[]): void
}

export interface Joining {
  /** The name that this host asks for, and after its join the one that it got. */
  name: string
  /** Redeems an invite at a member, and retries until admitted or refused. */
  join(token: Token, via: number): void
  /** If another host holds this host's slot by the rules of admission, claims the next free slot. */
  recordReceived(record: SignedRecord): void
}

export interface ViolinOwner {
  /** Returns the entry in the host record for an owner key with copies; null: the key has no copy. */
  readonly copiedKey: LocalOwnerKey | null
  /** Returns the chain from the host to its owner key; null: the host is not a member. */
  readonly chain: Chain | null
  /** Returns the id of this owner's VIOLIN with this index. */
  violinId(index: number): ViolinId
  /** Publishes a version of a VIOLIN with a machine on each of these hosts; none ends the VIOLIN. */
  publishVersion(index: number, hosts: readonly HostId[]): void
  /** Publishes a version with this spec. `isSent` false: no host gets it directly. */
  publishSpec(index: number, spec: Spec, isSent?: boolean): void
  /** Moves an entity to a reachable host that accepts it, as the daemon does. */
  migrate(index: number, entity: number, to: Host): void
  /** Stops or starts an entity, as the daemon does. */
  setPower(index: number, entity: number, on: boolean): void
  /** Whether an entity is stopped, as far as this owner knows. */
  isStopped(index: number, entity: number): boolean
  /** Signs records again that were dated by a clock ahead of time, as the daemon does. */
  renewSignatures(): void
}

export interface LivenessMonitor {
  readonly liveness: Liveness
  /** Starts the periodic tasks, and gossip links once all hosts exist. */
  start(): void
  /** Counts data from a peer as a sign of life. Only quiet hosts have too few others. */
  noteContact(peer: Host): void
}

export interface EntityRunner {
  /** Publishes the current state first: what an earlier incarnation published is outdated. */
  start(): void
  /** Schedules one reconciliation for all changes at this instant. */
  reconcileSoon(): void
  /** Renews runs records before they expire, and after the clock was wrong. */
  republish(): void
  trunkChanged(peer: HostId, up: boolean): void
  /** The worker closed an entity's port because another host has a higher claim. */
  portSuperseded(mac: Mac, claim: number, by: Host): void
  /** Supersedes a runs record of this host that an earlier incarnation published. */
  ownRecordReceived(): void
  /** Returns the state of an entity on this host; null: it has none. */
  stateOf(violin: ViolinId, name: string): Readonly<LedgerEntry> | null
  /** Returns the host that holds an entity's claim, as this host sees it. */
  claimHolder(violin: ViolinView, entity: SpecEntity): HostId | null
}

export interface Slice {
  readonly lans: Map<number, Lan>
  /** Joins the host's vLANs. */
  start(): void
  /** Offset of the stall-compensated clock, which stalls reduce. */
  readonly clockMs: number
  /** Time of the stall-compensated clock. */
  readonly now: Instant
  tagsOf(peer: Host): TagSpace
  trunkChanged(peer: Host, up: boolean, fresh: boolean): void
  /** When a datagram of a peer last arrived; -Infinity: the peer's kernel refused one since. */
  lastContactAt(peer: Host): number
  noteContact(peer: Host): void
  peerRefused(peer: Host): void
  handoff(index: number, to: HostKey | null): void
  readonly trunkRest: TrunkRest
  /** Lets the probes of the trunk to a peer follow a frame. */
  noteFrame(peer: Host): void
  /** Applies its decisions to the trunks, if that is due. */
  updateRest(): void
  /** Updates the participants of all vLANs, after a revocation. */
  reconfigure(): void
  /**
   * Ends a stall of the worker. The stall-compensated clock leaves out the delay of the next tick, and queued
   * input is read before any timeout is judged, so an active beats immediately (as in the slice's forwarder).
   */
  resumed(stalledMs: number, readWaiting: () => void): void
  /** Sends a frame under a tag. The receiver sends it on to `neighbours`, under this host's tags for them. */
  sendFrame(
    to: Host,
    tag: number,
    frame: Frame,
    path: readonly number[],
    neighbours?: readonly {
      readonly host: Host
      readonly tag: number
    }[]
  ): void
}

export interface Lan {
  readonly index: number
  readonly plan: LanPlan
  readonly election: Election
  readonly fabric: Fabric
  /** Open ports and their claims. Port 0 belongs to the host's own machine, the others to entities. */
  readonly ports: Map<Mac, OpenPort>
  /** Hosts that may run each entity, by VIOLIN and MAC. */
  readonly owners: Map<ViolinId, ReadonlyMap<Mac, MacOwner>>
  /** Time at which the election last received the owners. */
  ownersSetAt: number
  readonly startedAt: number
  /** The hosts to which the election needs a trunk. */
  readonly trunkPeers: ReadonlySet<HostKey>
  role: ForwardingRole
  view: SwitchView
  /** Joins the vLAN, and opens the port of the host's own machine. */
  start(): void
  /** Opens an entity's port, or changes its claim. */
  openPort(mac: Mac, claim: number): void
  closePort(mac: Mac): void
  /** Sets which hosts may run the entities of a VIOLIN. */
  setOwners(violin: ViolinId, owners: ReadonlyMap<Mac, MacOwner>): void
  /** Passes the hosts that take part to the election, without revoked ones. */
  configure(): void
  /** Byzantine: claims the ports of all other hosts, and keeps its own. */
  claimAllPorts(): void
  /** Sends a frame from the machine at this host's port. */
  sendFromPort(frame: Frame, port?: number): void
  /** Sends a frame on each shortcut, whatever its source. */
  forge(frame: Frame): void
  receiveDirectly(from: Host, frame: Frame): void
  receiveShortcutMessage(from: Host, message: ShortcutMessage): void
  receiveMemberMessage(from: Host, message: MemberMessage): void
  trunkChanged(peer: Host, isFresh: boolean): void
  /** Handles that the trunk to a peer answers again, or no longer. */
  answersChanged(peer: Host, isOverdue: boolean): void
  /** Switches a frame that arrived under a tag. `up`: this host gave out the tag. */
  receiveFrame(from: Host, up: boolean, frame: Frame, path: readonly number[]): void
  /** Passes an input to the election, and carries out its effects. */
  handle(input: ElectionInput<ElectionMessage>): void
  /** Handles a message of an election, unless a planted bug ignores it. */
  receiveMessage(from: Host, message: ElectionMessage, grant: Grant | null): void
}

export interface Trunk {
  readonly hosts: readonly [Host, Host]
  other(host: Host): Host
  isUp(host: Host): boolean
  /** Whether the path of a host has answered its last probe. */
  isAnswering(host: Host): boolean
  /** Probes the path of a host unless it has delivered something within `silenceMs`. */
  check(host: Host, silenceMs: number): void
  /** As a host has measured it; null: it has no path. */
  roundTripMs(host: Host): number | null
  /** Whether a host sends without a relay. */
  isDirect(host: Host): boolean
  /** Time since which both ends have a path; Infinity: one of them has none. */
  readonly upSince: number
  /** Whether both ends have had a path for at least this long, and the direct one works. */
  stableFor(ms: number): boolean
  /** Whether frames can pass, directly or through a relay. */
  readonly isLinked: boolean
  /** Whether one of its hosts requests it. */
  readonly isNeeded: boolean
  /** Handles that a vLAN begins or ceases to need it. */
  needChanged(): void
  noteUse(): void
  /** Handles a change of reachability. */
  refresh(): void
  /** Tells the end of a host that its slice began or ended to rest. */
  restChanged(host: Host): void
  /** Tells the end of a host that its trunk to another host has come up. */
  offerRelay(host: Host, relay: Host): void
  /** Sends a sealed message on the path that a host has chosen. */
  send(from: Host, what: string, arrive: () => void): void
  /** Closes the trunk at this end because the other host is revoked. */
  close(host: Host): void
  /** Sends the datagram of another trunk. Nothing is relayed twice. */
  enclose(from: Host, what: string, arrive: () => void): void
}

export interface Violation {
  readonly invariant: string
  readonly atMs: number
  readonly what: string
}

export interface Streams {
  readonly hosts: Random
  readonly trunks: Random
  readonly network: Random
  readonly mesh: Random
  readonly traffic: Random
  readonly weather: Random
  /** One stream per election: a restarted host draws new numbers. */
  election(hostIndex: number, incarnation: number, lan: number): Random
  /** One stream per boot of a machine. */
  boot(hostIndex: number, incarnation: number, what: string): Random
  /** One stream per fault: removing a fault leaves the randomness of the others unchanged. */
  fault(name: string): Random
}

/** Traffic sent by one host. */
export interface SentBytes {
  /** Extrapolated from the messages that are really encoded. */
  trunkBytes: number
  messages: number
  gossipBytes: number
  syncBytes: number
  livenessBytes: number
}

export interface OpenPort {
  readonly port: number
  readonly claim: number
  readonly openedAt: number
}
