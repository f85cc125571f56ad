/**
 * Messages between a slice's main thread and its forwarding worker. The main thread posts a {@link Command} and then
 * writes the worker's eventfd, because postMessage does not wake a thread that is blocked in epoll. The worker posts
 * {@link Report}s. Forwarding and elections never wait for the main thread.
 */
import type { ProbeSummary } from '#core/status/unwell-hosts.ts'
import type { LanAccess, PolicyPort } from '#core/access/policy.ts'
import type { PortPaths } from '#core/faults/tables.ts'
import type { Frame, Mark } from '#core/trace/packet.ts'
import type { Place } from '#core/trace/sighting.ts'
import type { MacOwner, SupersededPort } from '#core/election/ports.ts'
import type { HostKey, LanKey, Mac } from '#core/base/ids.ts'
import type { Group } from '#core/members/message.ts'
import type { PingOutcome } from '#core/status/ping.ts'
import type { EndDelays } from '#core/wires/delays.ts'
import type { DropCount } from '#frame/drops.ts'
import type { LinkDirectionName } from '#core/spec/link.ts'
import type { Lateness, QueueReport } from '#frame/links/direction.ts'
import type { LinkImpairment } from '#frame/links/settings.ts'
import type { FoundPath } from '#frame/paths/underlay-paths.ts'
import type { PathKind } from '#frame/paths/path-candidate.ts'
import type { Link } from '#syscalls/jails/rtnetlink.ts'

/** Settings of a worker. The main thread owns the descriptors. */
export interface ForwarderStart {
  readonly self: HostKey
  /** Bound, non-blocking UDP socket for trunks; -1: a fabric without trunks (the lab's underlay). */
  readonly udpFd: number
  /** eventfd that wakes the worker after a posted command. */
  readonly wakeFd: number
  /** Seed for randomised delays of the election. */
  readonly seed: number
  /** Absent: the VIOLIN has only one forwarding thread. */
  readonly threads?: ThreadDescriptors
}

/** Connects a forwarding thread to the others of its slice (thread-links.ts). */
export interface ThreadDescriptors {
  /** Number of this thread. */
  readonly own: number
  /** UDP socket on a port that only this thread has; absent for the first thread. */
  readonly socket?: number
  /** Socket on which it receives from the others. */
  readonly inbox: number
  /** Sockets to the inboxes of all threads, by number. */
  readonly outboxes: readonly number[]
}

/** A veth whose uncached frames pass a TAP (flow-cache/namespace.ts). The worker closes `fd` and the inner socket with the port. */
export interface VethSource {
  readonly kind: 'veth'
  readonly fd: number
  readonly tap: Link
  readonly outer: Link
  /** A socket in the machine's namespace, and the index of the vNIC there. */
  readonly inner: { readonly socket: number; readonly index: number }
  /** Netlink sockets in the namespace of the cache, which all veths of a worker share. */
  readonly sockets: { readonly route: number; readonly netfilter: number; readonly events: number }
}

/** Connection of a port to its machine. */
export type PortSource =
  /** An open TAP descriptor (IFF_TAP | IFF_NO_PI, non-blocking). The worker closes it with the port. */
  | { readonly kind: 'tap'; readonly fd: number }
  | VethSource
  /** A listening AF_UNIX stream socket: one vhost-user front end connects, by default UML's virtio_uml. */
  | {
      readonly kind: 'vhost-user'
      readonly listenFd: number
      readonly mtu: number
      readonly frontEnd?: 'qemu'
      readonly offload?: boolean
    }
  /** A listening AF_UNIX stream socket: the `-netdev stream` of one QEMU connects. */
  | { readonly kind: 'stream'; readonly listenFd: number; readonly mtu: number }

/** Missing impairments are off. A trace is encoded (core/spec/link/trace.ts). */
export type DirectionImpairment = Partial<Omit<LinkImpairment, 'trace'>> & { readonly trace?: string }

/** Impairments of a port's link in both directions, and in each. */
export interface PortImpairment extends DirectionImpairment {
  readonly send?: DirectionImpairment
  readonly receive?: DirectionImpairment
  readonly carrier?: false
  /** Applies before the link, to the frames of some senders. */
  readonly paths?: PortPaths
}

/** Keys and addresses of a trunk session. The main thread derives the keys from the key exchange of both hosts. */
export interface TrunkSessionParams {
  readonly peer: HostKey
  /** Session index that the peer writes into its datagrams to this host. */
  readonly localIndex: number
  readonly remoteIndex: number
  readonly sendKey: Uint8Array
  readonly sendIv: Uint8Array
  readonly receiveKey: Uint8Array
  readonly receiveIv: Uint8Array
  /** Secret that is combined with a new key exchange to derive the keys of the next phase. */
  readonly chainKey: Uint8Array
  /** Whether this host starts key changes. The host with the lower id does. */
  readonly initiator: boolean
  readonly candidates: readonly { readonly ip: string; readonly port: number }[]
  /** The session expires after this time unless it is renewed. */
  readonly authForMs: number
  /** Number of the forwarding thread to which the session belongs; absent: the VIOLIN has only one. */
  readonly thread?: number
}

/** The port of a member or a device of a private network, which the records tie to one host. */
export interface MemberPort {
  readonly mac: Mac
  readonly host: HostKey
  readonly addresses: readonly string[]
}

export type Command =
  | {
      readonly kind: 'lan'
      readonly lan: LanKey
      /** The hosts that may become the vSwitch, in order. */
      readonly candidates: readonly HostKey[]
      readonly connected?: readonly HostKey[]
      readonly lastChoices?: readonly HostKey[]
      readonly members: readonly HostKey[]
      /** MACs and the hosts that may announce them; absent: every member may announce any MAC. */
      readonly owners?: readonly (readonly [Mac, MacOwner])[]
      /** Its access rules; absent: all frames pass. */
      readonly access?: LanAccess<PolicyPort>
      /** Whether its trunks make up for lost datagrams (trunk-fec.ts). */
      readonly usesFec?: boolean
      /** Whether its edges exchange unicast frames directly (core/shortcuts). */
      readonly hasShortcuts?: boolean
      /** Present in a private network, whose members need no vSwitch for unicast frames (core/members). */
      readonly memberPorts?: readonly MemberPort[]
      /** Whether every port receives every frame. */
      readonly isHub?: boolean
      /** Whether its frames name the port that sent them (lans/sender-tags.ts). */
      readonly isPartitioned?: boolean
      /** Whether a port that is down removes the carrier of the other one (ports/carriers.ts). */
      readonly isCable?: boolean
      /** Present if it has no vSwitch (core/wires): its ends, with the delays towards which the path counts. */
      readonly wire?: readonly (EndDelays & { readonly mac: Mac })[]
      /** Whether its hosts stop their beats while it is idle (core/election/rest.ts). */
      readonly mayRest?: boolean
      readonly slowdown?: number
      /** The forwarding threads that send its frames, its own first; absent: only its own. */
      readonly threads?: readonly number[]
    }
  /** Sets the multicast groups that this host gets in a private network; null, as at first: all. */
  | { readonly kind: 'own-groups'; readonly groups: readonly Group[] | null }
  | { readonly kind: 'lan-remove'; readonly lan: LanKey }
  | {
      readonly kind: 'port'
      readonly port: number
      readonly lan: LanKey
      readonly mac: Mac
      readonly source: PortSource
      readonly link: PortImpairment | null
      /** Claim under which its machine runs; null: the port is closed until `port-claim`; absent: 0. */
      readonly claim?: number | null
      /** An earlier worker has had a `port-reader` for it. */
      readonly reportsReaders?: true
    }
  /** Forwards a frame as if the machine of the port had sent it. */
  | { readonly kind: 'port-send'; readonly port: number; readonly frame: Uint8Array }
  /** Opens a closed port, or raises the claim of an open one. */
  | { readonly kind: 'port-claim'; readonly port: number; readonly claim: number }
  /** Changes the impairments of a port's link; null: none. */
  | { readonly kind: 'port-link'; readonly port: number; readonly link: PortImpairment | null }
  /** Sets the state of the interface in a virtual machine, which its port cannot see. */
  | { readonly kind: 'port-interface'; readonly port: number; readonly up: boolean }
  /** Sets whether the machine of a port reads raw frames. From then on, the worker asks again by `readers-wanted`. */
  | { readonly kind: 'port-reader'; readonly port: number; readonly isPresent: boolean }
  /** Sets the only announcements that a port gets on a large vLAN (frame/listeners.ts); null, as at first: all. */
  | { readonly kind: 'port-groups'; readonly port: number; readonly groups: readonly number[] | null }
  | { readonly kind: 'port-remove'; readonly port: number }
  /**
   * Copies frames into a ring (frame/capture-ring.ts): the frames of one vNIC in both directions. If `mac` is null, it
   * copies all frames that enter the vLAN on this host.
   */
  | {
      readonly kind: 'capture'
      readonly id: number
      readonly lan: LanKey
      readonly mac: Mac | null
      readonly memory: SharedArrayBuffer
    }
  | { readonly kind: 'capture-end'; readonly id: number }
  /** Reports the frames of probes with this mark; null: no longer. */
  | { readonly kind: 'probe'; readonly id: number; readonly mark: Mark | null }
  /** Sends one frame of `violin ping` from a local port. */
  | {
      readonly kind: 'ping'
      readonly id: number
      readonly lan: LanKey
      readonly source: Mac
      readonly destination: Mac
      /** If the kernel of this host refuses datagrams, the worker reports `no-reply` instead. */
      readonly peer?: HostKey | undefined
    }
  | { readonly kind: 'trunk'; readonly session: TrunkSessionParams }
  /** Sets whether datagrams of one peer for another are forwarded; at first they are. */
  | { readonly kind: 'relaying'; readonly relays: boolean }
  /** Sets the indexes of the interfaces that trunks try while the default route fails. */
  | { readonly kind: 'backup-uplinks'; readonly uplinks: readonly number[] }
  | { readonly kind: 'trunk-renew'; readonly peer: HostKey; readonly authForMs: number }
  /** Adds paths to the peer, beside the candidates of its session. */
  | {
      readonly kind: 'trunk-paths'
      readonly peer: HostKey
      readonly paths: readonly (FoundPath & { readonly ip: string })[]
    }
  | { readonly kind: 'trunk-remove'; readonly peer: HostKey }
  /** Measures the rate of the path to the peer, for its next reports. */
  | { readonly kind: 'trunk-rate'; readonly peer: HostKey }
  /** Sends a datagram to the peer's daemon, or drops it without a path. */
  | { readonly kind: 'datagram'; readonly peer: HostKey; readonly datagram: Uint8Array }
  /** Asks for shortcuts to these hosts. */
  | { readonly kind: 'shortcuts'; readonly peers: readonly HostKey[] }
  | { readonly kind: 'handoff'; readonly lan: LanKey; readonly to: HostKey | null }
  /** `watchesStalls`: the worker wakes often for some seconds, so that it also notices a stall while it is idle. */
  | { readonly kind: 'status'; readonly id: number; readonly watchesStalls?: boolean }
  /** Is answered when the earlier commands apply to all frames, also to those of cached flows. */
  | { readonly kind: 'barrier'; readonly id: number }
  | { readonly kind: 'stop' }

export interface LanReport {
  readonly lan: LanKey
  readonly active: HostKey | null
  readonly standby: HostKey | null
  readonly term: number
  readonly role: 'active' | 'standby' | 'edge'
  /** It has no vSwitch. Each of its hosts names itself as the active when it is ready. */
  readonly isWire?: true
}

export interface TrunkReport {
  readonly peer: HostKey
  readonly up: boolean
  readonly rttMs: number | null
  /** Round trips of the path (frame/paths/path-delay.ts); absent: none is known. */
  readonly delay?: { readonly baseMs: number; readonly recentMs: number }
  readonly jitterMs: number | null
  /** Share of the peer's datagrams that the path loses; null: too few have arrived. */
  readonly loss: number | null
  /** Absent: there is no path. */
  readonly probes?: ProbeSummary
  /** Present while the frames leave this host through a further uplink. */
  readonly isOnBackup?: true
  /** Rate of the path to the peer in bits per second; null: not measured. */
  readonly rate: number | null
  /** Kind of the path in use; null: there is none. */
  readonly kind: PathKind | null
  /** Longest datagram that the path carries. */
  readonly datagramBytes: number | null
  /** Its endpoint, such as `192.0.2.1:4790`; null without a path, and if a third host relays. */
  readonly address: string | null
  /** The host that relays, or null. */
  readonly relay: HostKey | null
  /** The datagrams with frames from the peer, since the start. */
  readonly datagrams: { readonly received: number; readonly lost: number }
  readonly rxFrames: number
  readonly txFrames: number
  readonly rxBytes: number
  readonly txBytes: number
  readonly rejected: number
}

/** Counters of a port: `rx` to its machine, `tx` from it. */
export interface PortReport {
  readonly mac: Mac
  readonly lan: LanKey
  readonly rxFrames: number
  readonly txFrames: number
  readonly rxBytes: number
  readonly txBytes: number
  readonly drops: readonly DropCount[]
  /** Absent: its link has held no frame. */
  readonly lateness?: Lateness
  /** Absent: no direction of its link has a rate. */
  readonly queues?: readonly (QueueReport & { readonly direction: LinkDirectionName })[]
}

/** Frames to the local ports of a vLAN with access rules. */
export interface AccessReport {
  /** By the rule that allowed or denied them. */
  readonly rules: readonly number[]
  readonly unmatched: number
  readonly forged: number
  readonly unsupported: number
}

export interface LanDrops {
  readonly lan: LanKey
  readonly drops: readonly DropCount[]
  readonly access?: AccessReport
}

export type Report =
  | { readonly kind: 'ready' }
  | { readonly kind: 'lan'; readonly report: LanReport }
  /** `direct`: the trunk has a direct path that needs no replacement. */
  | { readonly kind: 'trunk'; readonly peer: HostKey; readonly up: boolean; readonly direct: boolean }
  /** A new session is needed: the last one expired, was closed or is exhausted, or the peer does not answer. */
  | { readonly kind: 'trunk-wanted'; readonly peer: HostKey }
  /** All hosts to which the election of a vLAN needs a trunk. */
  | { readonly kind: 'peers'; readonly lan: LanKey; readonly peers: readonly HostKey[] }
  /** A shortcut or a relayed path needs a trunk to this peer. Repeated while it does. */
  | { readonly kind: 'trunk-used'; readonly peer: HostKey }
  /** The kernel of this host has joined or left a multicast group in a private network. */
  | { readonly kind: 'groups-changed' }
  /** A datagram for this host's daemon. */
  | { readonly kind: 'datagram'; readonly peer: HostKey; readonly datagram: Uint8Array }
  /** The machine of a port connected or disconnected. */
  | { readonly kind: 'port'; readonly port: number; readonly up: boolean; readonly reason: string }
  /** The carrier of a port has changed, and only the driver of its machine can show that. */
  | { readonly kind: 'carrier'; readonly port: number; readonly up: boolean }
  /** Asks for a `port-reader` for each of these ports where the answer has changed, or in any case if it `isUnknown`. */
  | { readonly kind: 'readers-wanted'; readonly ports: readonly number[]; readonly isUnknown: boolean }
  /** A port was closed: another host runs its machine under a higher claim. */
  | ({ readonly kind: 'superseded'; readonly port: number } & SupersededPort)
  /**
   * A capture's ring has frames. Reported once, and again only after the ring's reader has rearmed the notification.
   */
  | { readonly kind: 'captured'; readonly id: number }
  /** A capture adds no more frames. */
  | { readonly kind: 'capture-ended'; readonly id: number }
  | { readonly kind: 'barrier'; readonly id: number }
  | SightingReport
  | { readonly kind: 'ping'; readonly id: number; readonly outcome: PingOutcome }
  | {
      readonly kind: 'status'
      readonly id: number
      readonly lans: readonly LanReport[]
      readonly trunks: readonly TrunkReport[]
      /** The shortcuts on which frames go now. */
      readonly shortcuts: readonly { readonly lan: LanKey; readonly peer: HostKey }[]
      readonly drops: readonly DropCount[]
      readonly ports: readonly PortReport[]
      /** Frames dropped by the fabric of each vLAN. */
      readonly lanDrops: readonly LanDrops[]
      /** Processor time of the thread since its start. */
      readonly cpuMs: number
      /** Time that the stall-compensated clock has excluded since the start. */
      readonly stalledMs: number
    }
  | { readonly kind: 'failed'; readonly message: string }

/** A frame of a probe at a port or a trunk. */
export interface SightingReport {
  readonly kind: 'sighting'
  readonly id: number
  readonly lan: LanKey
  readonly place: Place<HostKey>
  readonly frame: Frame
  readonly atMs: number
}
