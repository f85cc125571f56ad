/**
 * Results of the methods of the local API. Commands print them with `--json`, so their fields must stay.
 */
import type { PathRule } from '#core/spec/path-rules.ts'
import type { MachineFaults } from '#core/faults/machine-faults.ts'
import type { ProgramStatus } from '#core/status/program.ts'
import type { Check } from '#core/status/problems/check.ts'
import type { Diagnoses } from './diagnoses.ts'
import type { LongLink } from '#core/wires/long-links.ts'
import type { LossyLink, PathLoss } from '#core/wires/lossy-links.ts'
import type { ProbeSummary } from '#core/status/unwell-hosts.ts'
import type { Timing } from '#core/status/timing.ts'
import type { ShareRole } from '#core/records/format/sharing-body.ts'
import type { DriverName } from '#core/spec/drivers.ts'
import type { Jetway } from '#core/spec/spec.ts'
import type { RestartPolicy } from '#core/spec/words.ts'

export interface About {
  readonly id: string
  readonly name: string
  readonly mesh: string
  readonly version: string
  readonly pid: number
  readonly listen: readonly string[]
  /** Absent: this host is not revoked. */
  readonly isRevoked?: true
  /** Every member can run machines here, and the operator has not chosen that. */
  readonly lendsByDefault?: true
}

export interface HostRow {
  readonly id: string
  readonly name: string
  /**
   * `frames-only`: its frames pass, but the daemons have no connection.
   * `displaced`: another host has taken the invite slot of this host. `revoked` and `displaced` occur only for this
   * host itself, which then does not know the states of other hosts.
   */
  readonly state: 'alive' | 'frames-only' | 'suspect' | 'dead' | 'left' | 'revoked' | 'displaced' | 'unknown'
  /** It has joined, but its daemon has never reached the mesh. Its state is `unknown`. */
  readonly hasNotStarted?: true
  readonly self: boolean
  readonly rttMs: number | null
  /**
   * Name of the member that relays the connection to this host; null: the connection is direct, or there is none.
   */
  readonly via: string | null
  /** IP addresses or DNS names: that of the direct connection first, then the announced ones. */
  readonly addresses?: readonly string[]
  /** ISO 8601: when this daemon last received anything from the host. Absent: not since the daemon's start. */
  readonly lastSeenAt?: string
  readonly load: number | null
  readonly memoryMiB: number | null
  readonly entities: number | null
  readonly version: string | null
  /** Such as `amd64`; null: its release does not say. */
  readonly architecture: string | null
  /** How it runs `qemu` machines: with KVM, or emulated; null: it has no QEMU. */
  readonly acceleration: 'kvm' | 'tcg' | null
  /** It can run `netns` machines with `users:` for the host that answers. */
  readonly hasUsers: boolean
  /** It runs `netns` machines only in VIOLINs of which it is the only owner. */
  readonly hasOnlyOwnNetns?: true
  /** The drivers whose machines cannot have `keep:` there. Only the host that answers has this field. */
  readonly cannotKeep?: readonly string[]
  /** The host accepts no new machines and moves its own to other hosts (`violin drain`). */
  readonly draining: boolean
  /**
   * Offset of the host's clock from the clocks of its neighbours; in whole minutes if the host itself published the
   * offset.
   */
  readonly clockAheadMs: number
  readonly role: 'member' | 'admin'
  /** Whether the host has written a recovery file. */
  readonly hasBackup: boolean
  /** Present if the host runs machines without a jail. */
  readonly withoutJail?: true
  /** Present if its daemon, or a VIOLIN that runs there, has a release that does not work with this one. */
  readonly isTooOld?: true
  /** Whether the host has been off for over 30 days. */
  readonly isAbsent: boolean
  /** ISO 8601; a date in 2106 for a permanent membership. */
  readonly membershipEndsAt: string | null
}

export interface CreatedInvite {
  readonly token: string
  readonly expiresAt: string
  /** For an invite to a private network: the other ones that admit every member, as NAME@OWNER. */
  readonly otherOpenNetworks?: readonly string[]
}

/** An invite of this host with which further hosts can join. */
export interface InviteRow {
  /** Public key of the invite. The daemon does not store the token. */
  readonly id: string
  /** Null: an earlier release created the invite, and only its token can cancel it. */
  readonly role: 'member' | 'admin' | null
  readonly uses: number
  readonly used: number
  readonly expiresAt: string
}

export type AdminRow = Pick<HostRow, 'id' | 'name' | 'self' | 'state'>

export interface HostPing {
  readonly id: string
  readonly name: string
  /** The connection of the two daemons. Frames can pass without one. */
  readonly path: 'direct' | 'relayed' | 'none'
  /** Name of the relaying member. */
  readonly via: string | null
  readonly rttMs: number | null
  /** Why there is no connection. */
  readonly reason: string | null
  /** Paths of the frames of each VIOLIN that runs on both hosts. */
  readonly frames: readonly (FrameWay & {
    readonly violin: string
    readonly ping: FramePing
  })[]
}

/** The test of a path with a frame from `from` on this host to `to`. Each is a machine or a door. */
export type FramePing =
  | {
      readonly result: 'passed'
      readonly lan: string
      readonly from: string
      readonly to: string
      readonly rttMs: number
    }
  | {
      readonly result: 'failed'
      readonly lan: string
      readonly from: string
      readonly to: string
      /** The first step that failed. */
      readonly step: 'own-port' | 'vswitch' | 'path' | 'other-port' | 'access-rule'
      readonly reason: string
      readonly remedy: string
    }
  /** No frame was sent. */
  | { readonly result: 'untested'; readonly reason: string }

export interface FrameWay extends Omit<ShowPath, 'hosts'> {
  /** The third host whose vSwitch the frames pass. The path then leads to that host. Null: they pass none. */
  readonly vswitch?: string | null
}

/** Something that came from a revoked host or key, and outlasts it. */
export interface LeftBehind {
  /** Name and id of the VIOLIN. */
  readonly violin: string
  readonly id: string
  readonly kind: 'violin' | 'role' | 'device' | 'offer' | 'route'
  readonly text: string
  /** How to remove it without ending the VIOLIN. */
  readonly remedy?: string
}

export interface Revoked {
  readonly id: string
  readonly name: string
  /**
   * False: this host has never seen the membership of the revoked host. The revocation then applies when that host
   * connects.
   */
  readonly isKnown: boolean
  /** Members that are also revoked, because the revoked host admitted them or countersigned their joins. */
  readonly others: readonly { readonly id: string; readonly name: string }[]
  /** What ends with the host, and what the revocation cannot achieve; absent: nothing. */
  readonly warnings?: readonly string[]
  readonly leftBehind?: readonly LeftBehind[]
}

export interface PlanStep {
  readonly kind: 'add' | 'change' | 'restart' | 'remove' | 'keep'
  readonly what: 'violin' | 'lan' | 'entity'
  /** The entity is a door, such as a jetway; absent: it is a machine. */
  readonly isDoor?: true
  readonly name: string
  /** Names of its hosts, in order of preference. */
  readonly hosts: readonly string[]
  /** Reason for the placement or the change. */
  readonly why: string
  /** Old and new values of a changed object; null: none. */
  readonly values?: readonly {
    readonly of: string
    readonly from: string | null
    readonly to: string | null
  }[]
  /** What a restart or removal does to the files of a machine that has had `keep:`. `kept` also with `snapshot:`. */
  readonly keptFiles?: 'kept' | 'renewed' | 'deleted'
}

export interface Plan {
  readonly name: string
  readonly steps: readonly PlanStep[]
  /**
   * Delays and unequal loads caused by the places of the new machines, in ms over all vNICs, and a lower bound for any
   * places. If they are equal, no better places exist. Absent without such machines.
   */
  readonly placement?: { readonly costMs: number; readonly boundMs: number }
  /** Hosts that get machines although the owner has not chosen them, each as a sentence; absent: none. */
  readonly unchosen?: readonly string[]
  /** Machines of other VIOLINs that their hosts stop to make room, as sentences; absent: none. */
  readonly displaced?: readonly string[]
  /** Remarks on machines, such as converted line ends, each as a sentence; absent: none. */
  readonly notes?: readonly string[]
  /** The other folder whose lab has this name and would be replaced; absent: none. */
  readonly replacesLab?: string
  /** A lab would replace all machines of a VIOLIN that this host applied from no lab's folder. */
  readonly replacesViolin?: true
  /** Set if a host would refuse a machine because of its limits; `apply` would then fail with this error. */
  readonly refused?: { readonly message: string; readonly remedy: string }
}

/** Progress of a long operation; the last row has kind `done`. */
export type Progress =
  | { readonly kind: 'plan'; readonly plan: Plan }
  /** `running`: the name of the machine whose start the step reports. */
  | { readonly kind: 'step'; readonly text: string; readonly running?: string }
  /** Replaces the previous `waiting` row; an empty text removes it. */
  | { readonly kind: 'waiting'; readonly text: string }
  | { readonly kind: 'warning'; readonly text: string }
  | { readonly kind: 'done'; readonly text: string }

/** A checkpoint of a VIOLIN. */
export interface CheckpointRow {
  readonly name: string
  /** ISO 8601. */
  readonly at: string
  /** Its size on all hosts together. */
  readonly bytes: number
  readonly hosts: readonly string[]
  /** The machines whose files or memory it has. */
  readonly machines: readonly string[]
}

/** This host on a vLAN. */
export interface AttachedRow {
  readonly kind: 'attached'
  readonly violin: string
  readonly lan: string
  /** Name of this host inside the VIOLIN. */
  readonly entity: string
  /** Network interface on this host. */
  readonly device: string
  readonly ips: readonly string[]
}

/** Rows of `attach`; the stream ends when the host is detached. */
export type AttachRow = Progress | AttachedRow

/** A private network, as `violin network list` prints it. */
export interface NetworkRow {
  readonly name: string
  readonly id: string
  readonly owner: string
  readonly subnet: string | null
  /** Address of this host; null: this host is not a member. */
  readonly address: string | null
  /** Why this member is not attached, so that its address does not work; null: it is attached, or no member. */
  readonly detached: string | null
  /** Why no broadcast frames pass between this host and the others, with the remedy; absent: its vSwitch works. */
  readonly trouble?: string
  /** The names, routes, filters and routers that fail for this host, each as `problem; remedy`; absent: none. */
  readonly failures?: readonly string[]
  /** The accepted routes that hide a way of this host, each as `problem; remedy`; absent: none. */
  readonly routeWarnings?: readonly string[]
  readonly diagnoses?: Diagnoses
  /** Number of members; null: unknown, because this host is not a member. */
  readonly members: number | null
  /** Whether this host can join by itself. */
  readonly open: boolean
  /** This host has asked to join, and joins by itself when an owner approves. */
  readonly awaitsApproval?: true
  /** The hosts that wait for the approval of this owner; absent: none. */
  readonly requests?: readonly JoinRequestRow[]
}

/** A host that asks to join a private network. */
export interface JoinRequestRow {
  readonly name: string
  /** The id of the host, which is its public key. */
  readonly id: string
  /** The vLAN whose offer approves the host. */
  readonly lan: string
  /** ISO 8601. */
  readonly expiresAt: string
}

export interface NetworkMember {
  /** Name inside the network. */
  readonly name: string
  /** Name of the host. */
  readonly host: string
  readonly self: boolean
  readonly address: string | null
  /** Its IPv6 address; absent: the network has no IPv6, or the host has disabled it. */
  readonly ipv6?: string
  /** Path of the frames to this member; null: it is this host. */
  readonly path: ShowPath['path'] | null
  /** Name of the relaying member. */
  readonly via: string | null
  /** The third member whose vSwitch the frames pass; `path` then leads to it. Null: they pass none. */
  readonly vswitch?: string | null
  readonly rttMs: number | null
  /** Its frames pass, but the daemons have no connection. */
  readonly framesOnly?: true
  /** Networks at its site to which it routes packets of the other members. */
  readonly routes: readonly string[]
}

/** The use of an exit by this host. */
export interface ExitUse {
  /** Name of the private network. */
  readonly network: string
  /** The member that carries the traffic; null: traffic to the Internet is blocked. */
  readonly through: string | null
  /** Why traffic is blocked; null: it passes. */
  readonly blocked: string | null
}

/** An exit of a private network. */
export interface ExitRow {
  /** Name of the member. */
  readonly name: string
  readonly self: boolean
  /** Why it carries no traffic of this host, or as this host none of others; null: it works. */
  readonly problem: string | null
}

/** A route of this host into a private network. */
export interface InstalledRoute {
  readonly to: string
  /** Null: it is a subnet of the network itself. */
  readonly via: string | null
}

/** A private network with its members. */
export interface NetworkShow extends Omit<NetworkRow, 'members'> {
  /** Its IPv6 prefix; absent: it has none. */
  readonly ipv6?: string
  readonly members: readonly NetworkMember[]
  /** Whether this host uses the routes that other members offer. */
  readonly acceptsRoutes: boolean
  /** The routes that this host has installed, apart from those of exits. */
  readonly installedRoutes: readonly InstalledRoute[]
  /** Its exits, and this host if it offers to be one; absent: none. */
  readonly exits?: readonly ExitRow[]
  /** Absent: this host uses no exit of this network. */
  readonly exitUse?: ExitUse
  /** What threatens it or this host's part in it, each with its remedy; absent: nothing. */
  readonly warnings?: readonly string[]
}

export interface ListRow {
  readonly name: string
  readonly id: string
  readonly owner: string
  readonly state: ViolinState
  readonly entities: number
  readonly running: number
  /** The owner key of this host may change the VIOLIN. */
  readonly mine: boolean
  /** The role of this host; null: none. */
  readonly role: ShareRole | null
  /** Whether this host has not accepted its role yet. */
  readonly isPending: boolean
  /** This host has applied it from the folder of a lab. */
  readonly isLab?: true
  /** This host blocks its owner, so its plain name does not find it. */
  readonly isBlocked?: true
}

/** The owner of a VIOLIN, and the role of this host in it. */
export type Ownership = Pick<ListRow, 'name' | 'owner' | 'mine' | 'role' | 'isPending'> & {
  /** NAME@OWNER. */
  readonly fullName: string
}

/** A host with a role in a VIOLIN. */
export interface RoleRow {
  readonly host: string
  readonly id: string
  readonly role: ShareRole
  /** The owner that gave the role; null: the host has the key that created the VIOLIN. */
  readonly by: string | null
  readonly state: 'reachable' | 'frames-only' | 'unreachable' | 'left' | 'revoked'
  /** Whether the host has not accepted the role yet. */
  readonly isPending: boolean
}

export type ViolinState = 'starting' | 'running' | 'degraded' | 'stopping' | 'gone'

export interface ShowLan {
  readonly name: string
  /** IPv4 and IPv6 network. */
  readonly subnet: string | null
  readonly ipv6: string | null
  /** All frames between hosts pass the vSwitch; absent: unicast frames can take shortcuts. */
  readonly switching?: 'central' | 'hub'
  /** It has two ends and no vSwitch, as a cable. `vswitch.active` then names the host of its first running end. */
  readonly isWire?: true
  readonly vswitch: {
    readonly active: string | null
    readonly standby: string | null
    readonly term: number | null
  }
  readonly ports: readonly {
    readonly entity: string
    readonly nic: string
    readonly mac: string
    readonly host: string | null
  }[]
}

export interface ShowEntity {
  readonly name: string
  readonly kind: 'host' | 'router'
  /** `tap`: an attached host. */
  readonly driver: DriverName
  /** Name of its image. */
  readonly image: string
  readonly host: string | null
  readonly hostId: string | null
  /** Hosts that may run it, in order. */
  readonly hosts: readonly string[]
  readonly restart: RestartPolicy
  /** Its files are stored on the disk of its host; absent: they are in memory. */
  readonly keep?: true
  /** Host of the other owner, if the machine or door is on an offered vLAN. */
  readonly by: string | null
  readonly state: 'pending' | 'booting' | 'running' | 'stopped' | 'failed' | 'refused' | 'unreachable'
  readonly reason: string
  /** Its script has failed, but its machine accepts `exec`, `console` and `cp`. */
  readonly canEnter?: true
  /** Id of the host on which its start waits for the files of the lab's folder. During a move, that is the new host. */
  readonly waitsForMirrorOn?: string
  readonly bootMs: number | null
  /** Its `memory:`. */
  readonly memoryMiB?: number
  /** The words of its `entrypoint:` and `command:`; absent: it has neither. */
  readonly command?: readonly string[]
  /** The program of its `command:` or its container image; absent: it has none, or its host has reported none. */
  readonly program?: ProgramStatus
  /** The volumes that it mounts; absent: none. */
  readonly volumes?: readonly { readonly name: string; readonly path: string }[]
  /** Its faults from `violin fault`; absent: none. */
  readonly faults?: MachineFaults
  /** It has run out of space for its files. */
  readonly isDiskFull?: true
  /** Problems of a running machine; absent: none. */
  readonly warnings?: readonly string[]
  readonly nics: readonly {
    readonly name: string
    readonly lan: string
    readonly mac: string
    readonly ips: readonly string[]
    /** The port is connected to a running machine and its link is not down. */
    readonly up: boolean
    /** Impairments of its link, as in the topology file. */
    readonly link: Readonly<Record<string, string>>
  }[]
}

export interface ShowJetway {
  readonly name: string
  readonly lan: string
  readonly mode: Jetway['mode']
  /** Its `bridge:` or its `interface:`. */
  readonly bridge: string | null
  /** Ports of the host that lead to machines, such as `8080:web:80`; absent in other modes. */
  readonly ports?: readonly string[]
  readonly host: string
  readonly hostId: string
  /** Its address on the vLAN; null in mode bridge. */
  readonly ip: string | null
  /** Whether the owner enabled it. */
  readonly enabled: boolean
  readonly state: 'shut' | 'opening' | 'open' | 'refused' | 'failed' | 'unreachable'
  readonly reason: string
}

export interface Show {
  readonly name: string
  readonly id: string
  readonly owner: string
  /** Hosts that store its records. Other members learn only these. */
  readonly hosts: readonly string[]
  /** Key that signed the record. */
  readonly ownerKey: string
  readonly state: ViolinState
  readonly version: number
  /** End of the record (ISO 8601); a date in 2106 if its owner is a permanent member. */
  readonly expiresAt: string
  /** Describes a version from this host that a concurrent change replaced, and the remedy; null: none. */
  readonly lost: string | null
  readonly lans: readonly ShowLan[]
  readonly entities: readonly ShowEntity[]
  readonly jetways: readonly ShowJetway[]
  /** vLANs offered to the owners of other hosts. */
  readonly offers: readonly { readonly lan: string; readonly to: string }[]
  /** `delays:` of its topology; absent: none. */
  readonly delays?: readonly PathRule[]
  /** Its active partitions and delays; absent: none. */
  readonly faults?: readonly PathRule[]
  /** Absent on hosts that do not store the records. */
  readonly roles?: readonly RoleRow[]
  /** Hosts that did not answer; fields known only to them are null. */
  readonly stale: readonly string[]
  /** Only with `brief`: the hosts whose paths and counters are left out. Their slices may merely be busy. */
  readonly late?: readonly string[]
  /**
   * Those of `stale` whose frames pass. Their machines have the state that they last published. Absent like `roles`.
   */
  readonly framesOnly?: readonly string[]
  /** What hosts of an older release prevent, each with its remedy; absent: nothing. */
  readonly restrictions?: readonly string[]
  /** Upgraded hosts on which it still runs with the previous release; absent: none. */
  readonly olderSlices?: readonly string[]
  /** How hosts have recently fallen behind their links, each with its remedy; absent: none reports that. */
  readonly behind?: readonly string[]
  /** As in {@link Stats}. */
  readonly longLinks?: readonly LongLink[]
  /** As in {@link Stats}. */
  readonly lossyLinks?: readonly LossyLink[]
  /** Frames dropped since the slices started; absent like `roles`. */
  readonly drops?: readonly ShowDrops[]
  /** Absent like `roles`. */
  readonly paths?: readonly ShowPath[]
  /** What threatens this host's membership or its mesh, each with its remedy; absent like `roles`. */
  readonly warnings?: readonly string[]
  /** Why the VIOLIN is degraded, apart from the state of its machines; otherwise absent. */
  readonly trouble?: string
  readonly diagnoses?: Diagnoses
}

/** How the frames of a VIOLIN pass between two of its hosts. */
export interface ShowPath {
  readonly hosts: readonly [string, string]
  /** The vLANs whose unicast frames bypass the vSwitch on this path now. */
  readonly shortcuts?: readonly string[]
  /** A third host whose vSwitch the frames of a common vLAN pass instead of this path. */
  readonly vswitch?: string | null
  /** `relayed`: by another member; `tunnelled`: over TCP, by the daemons; `none`: no frame passes. */
  readonly path: 'direct' | 'relayed' | 'tunnelled' | 'none'
  /** Name of the relaying member. */
  readonly via: string | null
  readonly rttMs: number | null
  /** Longest datagram that the path carries. */
  readonly datagramBytes: number | null
  /** Deviation of the round trip; null or absent: unknown. */
  readonly jitterMs?: number | null
  /** Share of lost datagrams in the worse direction; null or absent: too few were sent. */
  readonly loss?: number | null
  /** The latest probes of both hosts; absent: unknown. */
  readonly probes?: ProbeSummary
  /** The hosts whose frames leave through a further uplink on this path; absent: none. */
  readonly onBackupUplink?: readonly string[]
  /** Measured rate in bits per second, of the slower direction; null or absent: unknown. */
  readonly rate?: number | null
}

/** Frames dropped on one host for one of the reasons in docs/reference/drops.md. */
export interface ShowDrops {
  readonly host: string
  readonly reason: string
  readonly frames: number
}

/** A change of a VIOLIN. It is derived from the answers of all its hosts, so it is reported once. */
export interface ChangeEvent {
  /**
   * Names what changed. `vswitch`: the host of the active vSwitch of `lan`. `entity`: the state of `entity`. `move`:
   * the host of `entity`. `link`: the impairments of `nic`. `fault`: a partition or delay begins (`to`)
   * or ends (`from`). `host`: whether `host` answers. `version`, `state`: the
   * version or state of the whole VIOLIN.
   */
  readonly kind: 'vswitch' | 'entity' | 'move' | 'link' | 'fault' | 'host' | 'version' | 'state'
  readonly lan?: string
  readonly entity?: string
  readonly nic?: string
  readonly host?: string
  /** Null: none, or unknown. */
  readonly from: string | null
  readonly to: string | null
  readonly term?: number
  readonly reason?: string
}

/** A row of `watch` (src/api/changes.ts applies it). */
export type WatchRow = {
  /** ISO 8601. */
  readonly at: string
  readonly events: readonly ChangeEvent[]
} & (
  | { readonly kind: 'state'; readonly show: Show }
  /** Has only the fields that changed, and only the items of `lans` and `entities` that changed. */
  | { readonly kind: 'change'; readonly show: Partial<Show> & Pick<Show, 'lans' | 'entities'> }
)

/** Totals since the port or trunk was opened. A restart of the machine or host resets them to 0. */
export interface Traffic {
  readonly rxFrames: number
  readonly txFrames: number
  readonly rxBytes: number
  readonly txBytes: number
}

export interface DroppedFrames {
  /** One of the reasons in docs/reference/drops.md. */
  readonly reason: string
  readonly frames: number
}

/** The present length of the queue of a link, and its counters since the machine started. */
export interface QueueCounters {
  /** `send`: frames from the machine. */
  readonly direction: 'send' | 'receive'
  readonly frames: number
  readonly bytes: number
  /** Frames that left the queue for transmission, and the sum of their times in it. */
  readonly sentFrames: number
  readonly sentBytes: number
  readonly sojournUs: number
  readonly drops: number
  /** Frames that were marked with ECN. */
  readonly marks: number
}

/** Counters of a VIOLIN. Hosts that do not answer are missing. */
export interface Stats {
  /** ISO 8601. */
  readonly at: string
  /** `rx`: frames to the machine, `tx`: frames from it. */
  readonly nics: readonly (Traffic & {
    readonly entity: string
    readonly nic: string
    readonly lan: string
    readonly host: string
    readonly drops: readonly DroppedFrames[]
    /** Absent: no direction of its link has a rate. */
    readonly queues?: readonly QueueCounters[]
  })[]
  /** Frames that the vNICs sent into each vLAN, and those that its vSwitches dropped. */
  readonly lans: readonly {
    readonly lan: string
    readonly frames: number
    readonly bytes: number
    readonly drops: readonly DroppedFrames[]
  }[]
  /** Encrypted traffic between two hosts, as `host` counts it. */
  readonly trunks: readonly (Traffic & {
    readonly host: string
    readonly peer: string
    readonly up: boolean
    readonly rttMs: number | null
    /** The vLANs whose unicast frames bypass the vSwitch on this trunk now; absent: none. */
    readonly shortcuts?: readonly string[]
    /** Rejected datagrams. */
    readonly rejected: number
  })[]
  /** The totals of each host; null: unknown. Absent in the pages of a class. */
  readonly hosts?: readonly { readonly host: string; readonly timing: Timing | null }[]
  /** As in {@link Show}. */
  readonly behind?: readonly string[]
  /** The links whose round trip the path between two hosts lengthens now; absent: none. */
  readonly longLinks?: readonly LongLink[]
  /** The links to which the path between two hosts has recently added loss; absent: none. */
  readonly lossyLinks?: readonly LossyLink[]
  /** The totals of the paths that links with conditions use; absent: none. */
  readonly pathLosses?: readonly PathLoss[]
  /** The cables that were too fast a moment ago, because the path between their hosts became shorter; absent: none. */
  readonly shortCables?: readonly string[]
  readonly diagnoses?: Diagnoses
}

/** Configuration of the services of a machine: generated files, or its own. */
export interface EntityConfig {
  readonly entity: string
  readonly files: readonly { readonly path: string; readonly text: string }[]
  /** Script that starts the services; empty: none. */
  readonly start: string
  /** Those that the topology sets; absent: none. */
  readonly routes?: readonly { readonly to: string; readonly via: string }[]
}

/** A line that a machine has printed. */
export interface LogLine {
  /** ISO 8601 with microseconds, by the clock of the machine's host. */
  readonly at: string
  readonly machine: string
  /** Without its line end. */
  readonly text: string
}

export interface LogLines {
  readonly lines: readonly LogLine[]
}

export interface EventRow {
  /** ISO 8601. */
  readonly at: string
  readonly kind: string
  readonly violin: string | null
  readonly text: string
  /** Host of the event; absent: the host of this daemon. */
  readonly host?: string
}

/** An image on this host, or one that it is downloading. */
export interface ImageRow {
  readonly hash: string
  /** Names of the image on this host. */
  readonly names: readonly string[]
  /** Size of its files; null: not downloaded yet. */
  readonly bytes: number | null
  readonly files: number | null
  /** Format of a disk image; absent: a tree of files. */
  readonly disk?: 'qcow2' | 'raw'
  /** VIOLINs known to this host with machines that use the image. */
  readonly usedBy: readonly string[]
  /** Why the image is incomplete; empty: the image is complete. */
  readonly reason: string
}

export interface RemovedImage {
  readonly hash: string
  /** The names that it had on this host. */
  readonly names: readonly string[]
}

/** The hosts that currently run the requested machines. */
export interface CaptureHostsRow {
  readonly hosts: readonly { readonly id: string; readonly name: string }[]
}

export interface FolderState {
  /** Name of its host; null: it has no readable identity. */
  readonly name: string | null
  /** Number of VIOLINs with a running slice. */
  readonly slices: number
  readonly checks: readonly Check[]
}

export type { Check }
