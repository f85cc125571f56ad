/**
 * The protocol between daemon and slice over `control.sock` in the slice's folder: one JSON object per line. The
 * daemon sends requests, the slice sends replies and events. After the reply to `session`, the connection carries
 * session frames instead (core/base/session.ts).
 *
 * Slices outlive daemons: all requests are idempotent, and `configure` always carries the whole desired state.
 */
import type { FileHistory } from '#core/run/file-history.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import type { ErrorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { CaptureRequest, SessionRequest } from '#core/base/session.ts'
import type { SliceFlags } from '#core/spec/capabilities.ts'
import type { SpecLan } from '#core/spec/spec.ts'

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
  entities: 'entities'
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
  /**
   * Addresses of this socket at the start. Only daemons of release 0.1.0 use them; later daemons set their own
   * addresses in each key share.
   */
  readonly candidates: KeyShare['candidates']
  /** Folder of the daemon's socket for descriptors; absent: the daemon provides no TAPs. */
  readonly daemon?: string
  /**
   * Folder with the changed files of machines that move here, by the entity's name: archives of cpio, compressed. Absent:
   * a daemon of an older release.
   */
  readonly moved?: string
  /** Folder with the files of machines with `keep:`, by `keptName`. Absent: a daemon of an older release. */
  readonly kept?: string
  /** Folder of guest images, read-only. The image `tiny` is `tiny/current/…`; other images are in `HASH/root`. */
  readonly images: string
}

/** Descriptors of the UDP sockets of one forwarding thread. */
export interface ThreadSockets {
  /** On the port that all threads share. */
  readonly shared: number
  /** On a port that only this thread has; absent for the first thread. */
  readonly own?: number
}

/** Returns the name of the archive with an entity's programs in {@link SliceStart.moved}. No entity has such a name. */
export function movedMemoryName(entity: string): string {
  return `.${entity}.memory`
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
    }[]
  })[]
  /** The entities to run; all others stop. */
  readonly entities: readonly SliceEntity[]
  /** Names and their addresses inside the VIOLIN, for /etc/hosts. */
  readonly names: readonly { readonly name: string; readonly ip: string }[]
  /** The host's operator forbids relaying frames between other hosts; absent: it is permitted. */
  readonly relays?: false
  /** Most space for the files of a machine with `keep:` that starts from now on, MiB. */
  readonly keptMiB?: number
  /** Hosts to which this host maintains trunks. */
  readonly peers: readonly HostId[]
}

/** One side's key share of a trunk; the daemons exchange and authenticate it. */
export interface KeyShare {
  /** Ephemeral X25519 public key, 64 hex digits. */
  readonly publicKey: string
  /** The receiver index in datagrams to this side, 1 to 2³²-1. */
  readonly index: number
  /** UDP addresses of this slice's socket, best first. */
  readonly candidates: readonly { readonly ip: string; readonly port: number }[]
  /**
   * ML-KEM-768 in hex: an encapsulation key in an offered key share, a ciphertext in the key share that answers it. Absent: the
   * key agreement uses X25519 alone, as in earlier releases.
   */
  readonly kem?: string
}

/**
 * How datagrams reach a peer. `direct`: from slice to slice. `relayed`: through the daemon or a slice of a third host.
 * `tunnelled`: over the connection between the two daemons.
 */
export type TrunkPathKind = 'direct' | 'relayed' | 'tunnelled'

/** A UDP address by which the daemon reaches a peer's slice. */
export interface TrunkPath {
  readonly kind: TrunkPathKind
  readonly ip: string
  readonly port: number
  /** The member whose daemon relays. */
  readonly relay?: HostId
}

export type EntityState = 'pending' | 'booting' | 'running' | 'stopped' | 'failed'

/** Appended to the reason of a failure if this host will restart the entity. */
export const retryNotice = ' (it is started again soon)'

/** Limits of the warnings in an entity's status: their number, and the characters of each. */
export const maxWarnings = 16
export const maxWarningLength = 500

/** One start of a machine. */
export interface EntityRun {
  /** Random, 16 hex digits. */
  readonly id: string
  /** History of the archive with which the machine started; null: it started without one. */
  readonly origin: FileHistory | null
  /** The kept files that it uses; absent: none. */
  readonly keptSince?: number
}

export interface EntityStatus {
  readonly name: string
  readonly state: EntityState
  /** Why the entity failed or waits, in one line; the last lines of the console if it did not boot. */
  readonly reason: string
  /** The claim under which the entity runs on this host. */
  readonly claim: number
  /** A higher claim of another host; because of it, the entity's ports on this host are closed. */
  readonly superseded: { readonly claim: number; readonly by: HostId } | null
  /** Whether this host will restart the entity after a pause. */
  readonly again: boolean
  /** Its first process, in the slice's PID namespace; absent: its memory cannot be saved. */
  readonly firstProcess?: number
  /** Absent: it has no machine now, or the slice is of an older release. Other hosts do not get it. */
  readonly run?: EntityRun
  readonly bootMs: number | null
  /** Problems of an entity that runs, one line each; absent: none. */
  readonly warnings?: readonly string[]
  readonly nics: readonly {
    readonly name: string
    readonly lan: string
    readonly mac: string
    readonly up: boolean
    /** Addresses assigned at run time, in addition to those in the record; absent: none. */
    readonly given?: readonly string[]
  }[]
}

export interface SwitchStatus {
  readonly lan: string
  readonly active: HostId | null
  readonly standby: HostId | null
  readonly term: number
}

export interface TrunkStatus {
  readonly peer: HostId
  readonly up: boolean
  readonly rttMs: number | null
  /** Smoothed deviation of the round trip; null without a path; absent from a slice of an older release. */
  readonly jitterMs?: number | null
  /** Share of the peer's datagrams that the path loses; null: too few have arrived; absent as `jitterMs`. */
  readonly loss?: number | null
  /** Rate of the path to the peer in bits per second; null: not measured; absent from a slice of an older release. */
  readonly rate?: number | null
  /** The peer's current address, `ip:port`; null without a path. */
  readonly address: string | null
  /** The host that relays datagrams to the peer; absent: no host relays them. */
  readonly relay?: HostId
  /** Absent without a path, and from a slice of release 0.1.0. */
  readonly path?: TrunkPathKind
  /** Longest datagram that the path carries; absent if `path` is absent. */
  readonly datagramBytes?: number
  readonly rxFrames: number
  readonly txFrames: number
  readonly rxBytes: number
  readonly txBytes: number
  /** Rejected datagrams: forged, replayed, or of an expired session. */
  readonly rejected: number
}

export interface DropStatus {
  /** Not a closed union: a slice of another release may report other reasons. */
  readonly reason: string
  readonly frames: number
}

/** Counters since the start of the forwarder. A vNIC's counters restart at 0 when its machine restarts. */
export interface SliceCounters {
  /** `rx`: frames to the entity, `tx`: frames from it. */
  readonly nics: readonly {
    readonly entity: string
    readonly nic: string
    readonly lan: string
    readonly rxFrames: number
    readonly txFrames: number
    readonly rxBytes: number
    readonly txBytes: number
    readonly drops: readonly DropStatus[]
  }[]
  readonly lans: readonly { readonly lan: string; readonly drops: readonly DropStatus[] }[]
  readonly trunks: readonly TrunkStatus[]
  /** Processor time of each forwarding thread since its start; absent: a slice of an older release. */
  readonly threadsCpuMs?: readonly number[]
}

export interface SliceStatus extends SliceFlags {
  readonly contract: number
  /** Process id in the slice's own PID namespace. */
  readonly pid: number
  readonly version: number
  readonly port: number
  /** Resident memory of the slice's process, without its machines. */
  readonly memoryBytes: number
  readonly entities: readonly EntityStatus[]
  readonly switches: readonly SwitchStatus[]
  readonly trunks: readonly TrunkStatus[]
  /**
   * Dropped frames by reason (frame/drops.ts); absent: a slice of release 0.1.0, or the forwarder did not answer in
   * time.
   */
  readonly drops?: readonly DropStatus[]
}

/** Requests: each method with its parameters and its result. */
export interface SliceMethods {
  /** The first request of a connection. A slice refuses generations below the highest that connected. */
  hello: [{ readonly contract: number; readonly generation: number; readonly violin: ViolinId }, SliceStatus]
  /** Sets the desired state. Replies at once; events report the progress. */
  configure: [SliceSpec, Record<string, never>]
  status: [Record<string, never>, SliceStatus]
  /** Needs the capability `counters`. */
  counters: [Record<string, never>, SliceCounters]
  /**
   * Creates this side's key share of a new session with `peer`. The key share expires after 30 s without `trunkJoin`. `answers`
   * is the peer's key share if the new key share replies to one, otherwise null. If `answers` is absent (a daemon of release
   * 0.1.0), the new key share has no `kem`.
   */
  trunkOffer: [{ readonly peer: HostId; readonly answers?: KeyShare | null }, KeyShare]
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
    },
    Record<string, never>
  ]
  /**
   * Extends the session with `peer` to `authForMs` from now; 0 ends the session. The daemon has checked the peer's
   * membership before. Also adds `paths` to the peer; slices of release 0.1.0 ignore them.
   */
  trunkRenew: [
    { readonly peer: HostId; readonly authForMs: number; readonly paths?: readonly TrunkPath[] },
    Record<string, never>
  ]
  /**
   * Measures the rate of the path to `peer`; statuses contain it after three seconds. Needs the capability
   * `measureRate`.
   */
  measureRate: [{ readonly peer: HostId }, Record<string, never>]
  /** Hands the vSwitch of `lan` over to `to`, or to the next candidate. Replies when the new term is active. */
  handoff: [
    { readonly lan: string; readonly to: HostId | null },
    { readonly active: HostId; readonly term: number }
  ]
  /**
   * Answers the event `tap-wanted`: the daemon has sent the TAP's descriptor to `fd.sock`, in a datagram with the text
   * `tap VIOLIN ENTITY NIC`.
   */
  tapReady: [{ readonly entity: string; readonly nic: string }, Record<string, never>]
  /** Answers `tap-wanted` with an error. The entity then fails with this error. */
  tapRefused: [
    { readonly entity: string; readonly nic: string; readonly error: ErrorData },
    Record<string, never>
  ]
  /** Shuts down all entities, then the slice. */
  stop: [Record<string, never>, Record<string, never>]
  session: [SessionRequest | CaptureRequest, Record<string, never>]
}

/** Events, sent to every connection that said hello. */
export type SliceEvent =
  | { readonly kind: 'entity'; readonly entity: EntityStatus }
  | { readonly kind: 'switch'; readonly status: SwitchStatus }
  /** `direct`: no third host and no daemon forwards the datagrams; absent: a slice of release 0.1.0. */
  | { readonly kind: 'trunk'; readonly peer: HostId; readonly up: boolean; readonly direct?: boolean }
  /** The slice needs a new session with a peer. */
  | { readonly kind: 'trunk-wanted'; readonly peer: HostId }
  /**
   * An entity needs a TAP, which only a root daemon can create. For a netns entity, the slice has sent the network
   * namespace to the daemon's `fd.sock` with the text `netns VIOLIN ENTITY`. A daemon that connects later gets the
   * event again.
   */
  | {
      readonly kind: 'tap-wanted'
      readonly entity: string
      readonly nic: string
      readonly mac: string
      readonly mtu: number
      /** Whether the slice accepts frames with offload; absent: a slice of an older release, which does not. */
      readonly offload?: boolean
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
