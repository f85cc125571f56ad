/**
 * The protocol between daemon and slice over `control.sock` in the slice's folder: one JSON object per line. The
 * daemon sends requests, the slice sends replies and events. After the reply to `session`, the connection carries
 * session frames instead (core/base/session.ts).
 *
 * Slices outlive daemons: all requests are idempotent, and `configure` always carries the whole desired state.
 */
import type { PortPaths } from '#core/faults/tables.ts'
import type { DiskRule } from '#core/files/kept-files.ts'
import type { LanAccess } from '#core/access/policy.ts'
import type { RouteGraph } from '#core/layout/shortest-paths.ts'
import type { Endpoint } from '#core/routing/reachable-names.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import type { FaultRequest } from '#core/faults/machine-faults.ts'
import type { PingOutcome, PingRoute } from '#core/status/ping.ts'
import type { ErrorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type {
  ClientSessionRequest,
  CopyRequest,
  PauseRequest,
  ProbeWatchRequest
} from '#core/base/session.ts'
import type { Acceleration } from '#core/spec/drivers.ts'
import type { SpecLan } from '#core/spec/spec.ts'
import type { WireEnd } from '#core/wires/wired-lans.ts'
import type { KeyShare, SliceCounters, SliceEvent, SliceStatus, TrunkPathKind } from './status.ts'
import type { ServiceName } from '#core/routing/service-names.ts'

/** Version of this protocol; a slice refuses any other. */
export const contractVersion = 1

/** Files in a slice's folder. */
export const sliceFiles = {
  control: 'control.sock',
  /**
   * AF_UNIX datagram socket for file descriptors (SCM_RIGHTS); the datagram's text names the descriptor. The daemon
   * has a socket of the same name for each slice, in the folder {@link SliceStart.daemon}.
   */
  descriptors: 'fd.sock',
  log: 'slice.log',
  /** Runtime folders of entities: consoles, mconsole, sockets of vNICs. */
  entities: 'entities',
  /** The folders of `shared:`, if the slice has no folder for kept files. */
  shared: 'shared'
} as const

/**
 * Start parameters of the slice's program, as JSON in the environment variable VIOLIN_SLICE. Paths are those inside its
 * jail.
 */
export interface SliceStart {
  readonly violin: ViolinId
  readonly self: HostId
  /** The slice's own folder. */
  readonly folder: string
  /** Inherited descriptor of the UDP socket for its trunks. The slice cannot open one: it has no network. */
  readonly socket: number
  /** The sockets of each forwarding thread but the first. */
  readonly threadSockets?: readonly ThreadSockets[]
  /** Folder of the daemon's socket for descriptors. */
  readonly daemon: string
  /** Folder with the changed files of machines that move here, by the entity's name (copies/archive.ts). */
  readonly moved: string
  /** Folder with the stored files of each entity, as ENTITY/HASH. */
  readonly contents: string
  /** Folder with the files of machines with `keep:`, by `keptName`. Absent: the slice runs no such machines. */
  readonly kept?: string
  /** Folder for the logs of machines (logs/log-format.ts). Absent: their output is not stored. */
  readonly logs?: string
  /** Folder of guest images, read-only. The image `tiny` is `tiny/current/…`; other images are in `HASH`. */
  readonly images: string
  /** With `kvm`, the jail gets that device with its first `qemu` machine. */
  readonly acceleration: Acceleration
  /** Whether `netns` machines may use the flow cache. */
  readonly hasFlowCache: boolean
  /** Present if the slice has no jail. It then starts as its daemon's user, and becomes `user` unless that is null. */
  readonly withoutJail?: { readonly user: number | null }
}

/** Descriptors of the UDP sockets of one forwarding thread. */
export interface ThreadSockets {
  /** On the port that all threads share. */
  readonly shared: number
  /** On a port that only this thread has; absent for the first thread. */
  readonly own?: number
}

/** In a request for a TAP, this name stands for the /sys of the namespace (syscalls/jails/enter.ts). No interface can have it. */
export const sysfsRequest = '/sys'

/**
 * Maximum number of frames that wait in the kernel for the forwarder. It is low, so that further frames wait in managed
 * queues.
 */
export const txQueueLength = 500

/** Returns the name of the archive with an entity's programs in {@link SliceStart.moved}. No entity has such a name. */
export function movedMemoryName(entity: string): string {
  return `.${entity}.memory`
}

/** Returns the second name that an entity's archive in {@link SliceStart.moved} has if it can be older than the topology. */
export function copyName(entity: string): string {
  return `.${entity}.copy`
}

/** An entity to run, under a claim of this host; its ports are closed while another host has a higher claim. */
export interface SliceEntity extends MachineSpec {
  readonly claim: number
}

/** The desired state of this host's part of one VIOLIN. */
export interface SliceSpec {
  readonly name: string
  /** Version of the VIOLIN's record. */
  readonly version: number
  /** The vLANs on which this host has a port or is a candidate for the vSwitch. */
  readonly lans: readonly (SpecLan & {
    /** Hosts with a port or a candidacy; absent: the candidates, the peers and this host. */
    readonly members?: readonly HostId[]
    /** All hosts that may become the vSwitch, if `hosts` has only the first of them. */
    readonly eligible?: readonly HostId[]
    /** Those of `hosts` whose daemons are connected to this one, if `eligible` is given. */
    readonly connected?: readonly HostId[]
    /** As in core/records/vswitch-order.ts. */
    readonly lastChoices?: readonly HostId[]
    /**
     * All vNICs of the vLAN with the hosts that may run their entity, in order: only these may announce its MAC.
     * Absent: all members may announce any MAC.
     */
    readonly ports?: readonly {
      readonly entity: string
      readonly nic: string
      readonly hosts: readonly HostId[]
      /** Highest valid claim. Higher claims belong to an unknown generation and are ignored. Absent: no limit. */
      readonly maxClaim?: number
      /** Present for a member or a device that has only one host. */
      readonly addresses?: readonly string[]
    }[]
    /** It is the vLAN of a private network, whose members need no vSwitch for unicast frames (core/members). */
    readonly isPrivate?: true
    /** Absent: all frames pass. */
    readonly access?: LanAccess
    /** Its ports must know the port that sent each frame. */
    readonly isPartitioned?: true
    /** Its ends; absent: it has a vSwitch. */
    readonly wire?: readonly WireEnd[]
  })[]
  /** The entities to run; all others stop. */
  readonly entities: readonly SliceEntity[]
  /** Names and their addresses inside the VIOLIN, for /etc/hosts. */
  readonly names: readonly { readonly name: string; readonly ip: string }[]
  /** The entities whose names have other addresses for some machines; absent: none. */
  readonly multihomed?: readonly Endpoint[]
  /** Absent: the VIOLIN has no services of Compose. */
  readonly serviceNames?: readonly ServiceName[]
  /** The graph for the entities with `computesRoutes`; absent: there are none. */
  readonly routeGraph?: RouteGraph
  /** The partitions and delays at each port, by `entity:nic`; absent: none. */
  readonly paths?: Readonly<Record<string, PortPaths>>
  /** Its vLANs stop their beats while they are idle; absent: they never do. */
  readonly mayRest?: true
  /** Factor for the times of all elections (core/election/slow-clock.ts); absent: 1. */
  readonly slowdown?: number
  /** The host's operator forbids relaying frames between other hosts; absent: it is permitted. */
  readonly relays?: false
  /** The programs of a machine with the folders of a lab wait for a pass of the mirror. Absent: its owners make none at a start. */
  readonly waitsForMirror?: true
  /** Most space for the files of a machine with `keep:` that starts from now on, MiB. */
  readonly keptMiB?: number
  /** Absent: unchanged. */
  readonly diskRule?: DiskRule
  /** Hosts to which this host always maintains trunks. Elections and shortcuts add others. */
  readonly peers: readonly HostId[]
}

interface Uplinks {
  /** Indexes of the interfaces that all trunks try while the default route fails; absent: unchanged. */
  readonly backupUplinks?: readonly number[]
}

/** A UDP address by which the daemon reaches a peer's slice. */
export interface TrunkPath {
  readonly kind: TrunkPathKind
  readonly ip: string
  readonly port: number
  /** The member whose daemon relays. */
  readonly relay?: HostId
  /** Whether the TCP connection of a tunnel leaves through a further uplink. */
  readonly isOnBackup?: boolean
}

/**
 * A checkpoint begins with `pause`, which holds and pauses the machines with kept files or memory. `save` writes their memory
 * among the kept files (`stagedName`), and `check` fails if one of them has ended. A rollback begins with `hold`.
 */
export type HoldStep = 'pause' | 'save' | 'check' | 'hold' | 'renew' | 'release'

/** The sessions that a slice serves, also for the daemons of other hosts. */
export type SliceSessionRequest = ClientSessionRequest | FaultRequest | ProbeWatchRequest

/** Requests: each method with its parameters and its result. */
export interface SliceMethods {
  /** The first request of a connection. A slice refuses generations below the highest that connected. */
  hello: [{ readonly contract: number; readonly generation: number; readonly violin: ViolinId }, SliceStatus]
  /** Sets the desired state. Replies when the links have their conditions; events report the progress. */
  configure: [SliceSpec, Record<string, never>]
  status: [Record<string, never>, SliceStatus]
  counters: [Record<string, never>, SliceCounters]
  /**
   * Creates this side's key share of a new session with `peer`. The key share expires after 30 s without `trunkJoin`. `answers`
   * is the peer's key share if the new key share replies to one, otherwise null. The daemon adds the `candidates`.
   */
  trunkOffer: [{ readonly peer: HostId; readonly answers: KeyShare | null }, KeyShare]
  /**
   * Completes a session from this side's key share, which has the index `ownIndex`, and the peer's key share. Replaces an older
   * session. `authUntilMs` is the time from now after which the session expires unless `trunkRenew` extends it.
   */
  trunkJoin: [
    {
      readonly peer: HostId
      readonly ownIndex: number
      readonly half: KeyShare
      readonly authUntilMs: number
    } & Uplinks,
    Record<string, never>
  ]
  /**
   * Extends the session with `peer` to `authForMs` from now; 0 ends the session. The daemon has checked the peer's
   * membership before. Also adds `paths` to the peer.
   */
  trunkRenew: [
    { readonly peer: HostId; readonly authForMs: number; readonly paths?: readonly TrunkPath[] } & Uplinks,
    Record<string, never>
  ]
  /** Measures the rate of the path to `peer`; statuses contain it after three seconds. */
  measureRate: [{ readonly peer: HostId }, Record<string, never>]
  /** Sends a datagram to the daemon of `peer`, unless the trunk is down. */
  sendDatagram: [{ readonly peer: HostId; readonly datagram: Uint8Array }, Record<string, never>]
  /** Asks for shortcuts to these hosts, as frames to them would. */
  tryShortcuts: [{ readonly peers: readonly HostId[] }, Record<string, never>]
  /** Sets the MACs of the multicast groups that this host gets in a private network; null: all. Release 0.6.0 lacks this request. */
  setGroups: [{ readonly groups: readonly number[] | null }, Record<string, never>]
  /** Sends frames from a local port to another one until a reply arrives, or `peer` refuses them. */
  ping: [PingRoute & { readonly timeoutMs: number; readonly peer?: HostId }, PingOutcome]
  /** Hands the vSwitch of `lan` over to `to`, or to the next candidate. Replies when the new term is active. */
  handoff: [
    { readonly lan: string; readonly to: HostId | null },
    { readonly active: HostId; readonly term: number }
  ]
  /**
   * Answers the event `tap-wanted`: the daemon has sent the TAP's descriptor to `fd.sock`, in a datagram with the text
   * `tap VIOLIN ENTITY NIC`. For a door with a lease, `lease VIOLIN ENTITY NIC` with a pipe comes first (tap-leases.ts).
   */
  tapReady: [{ readonly entity: string; readonly nic: string }, Record<string, never>]
  /** Answers `tap-wanted` with an error. The entity then fails with this error. */
  tapRefused: [
    { readonly entity: string; readonly nic: string; readonly error: ErrorData },
    Record<string, never>
  ]
  /**
   * Runs a step of a checkpoint or a rollback, and renews the lease of its hold. The daemon repeats the request until the
   * step is done.
   */
  hold: [{ readonly id: string; readonly step: HoldStep }, { readonly isDone: boolean }]
  /** Continues a machine whose move has failed, if it still has this freeze. */
  thaw: [{ readonly entity: string; readonly freeze: string }, Record<string, never>]
  /** Replies when the changed files of the machines that are ending have been saved. Release 0.6.0 lacks this request. */
  awaitRoots: [Record<string, never>, Record<string, never>]
  /** Shuts down all entities, then the slice. Saves the changed files of machines without `keep:` only with `savesRoots`. */
  stop: [{ readonly savesRoots?: boolean }, Record<string, never>]
  session: [SliceSessionRequest | CopyRequest | PauseRequest, Record<string, never>]
}

export type SliceRequestLine = {
  [M in keyof SliceMethods]: { readonly id: number; readonly method: M; readonly params: SliceMethods[M][0] }
}[keyof SliceMethods]
export type SliceReplyLine =
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly error: ErrorData }
  | { readonly event: SliceEvent }

/** Maximum length of a line. Byte arrays are encoded as `{"$base64": "…"}` (json-lines.ts). */
export const maxLineBytes: number = 32 * 1024 * 1024

/** Below this folder of its jail, a slice sees its own folder again, read-only. */
export const readOnlyView = '/read-only'
/** Mount point of the host's unpacked layers in the jail of a slice (images/layers/unpacked.ts). It can be empty. */
export const unpackedMount = '/unpacked'

/** The arguments of bubblewrap that pass /dev/net/tun to a slice, and on to its `netns` machines. */
export const tunMount: readonly string[] = [
  '--dir',
  '/dev/net',
  '--dev-bind-try',
  '/dev/net/tun',
  '/dev/net/tun'
]

/** The remedy for a `run:` script that does not end. */
export const scriptRemedy = 'start a server with `command:` instead of `run:`'
