/**
 * Defines the desired state of a VIOLIN in two forms. A {@link Topology} is written by a person, with host names and
 * optional addresses. A {@link Spec} is the resolved form, which the owner's host puts into the signed record.
 */
import type { UnknownFields } from '../base/cbor.ts'
import type { ContainerSettings } from './container.ts'
import type { DriverName } from './drivers.ts'
import type { HostId } from '../base/ids.ts'
import type { ImageHash, ImageRef } from './image.ts'
import type { LinkSettings } from './link.ts'

export type EntityKind = 'host' | 'router' | 'jetway'
/**
 * What happens to an entity whose machine or host fails: it starts on another host, again on the same host, or never.
 */
export const restartPolicies = ['failover', 'on-failure', 'never'] as const
export type RestartPolicy = (typeof restartPolicies)[number]

/** Returns the policy of an entity without `restart:`. A host that is lost has the only copy of kept files. */
export function defaultRestart(isPinned: boolean, keepsFiles: boolean): RestartPolicy {
  return isPinned || keepsFiles ? 'on-failure' : 'failover'
}

/** How a vRouter learns its routes: not at all, from the topology, or by a routing protocol. */
export const routingModes = ['none', 'static', 'ospf', 'bgp', 'rip', 'isis'] as const
export type RoutingMode = (typeof routingModes)[number]
/** Services that one entity of a vLAN provides to the others: addresses, names, router advertisements. */
export const lanServices = ['dhcp', 'dns', 'ra'] as const
export type LanService = (typeof lanServices)[number]

/**
 * Stands for an IPv4 address that an attached host requests by DHCP. The record then has no IPv4 address for that host.
 */
export const byDhcp = 'dhcp'

/** Address translation, membership in a bridge of the host, or ports of the host that lead to machines. */
export const jetwayModes = ['nat', 'bridge', 'ports'] as const

/** A connection between a vLAN and the real network of an overlay host. */
export interface Jetway {
  readonly mode: (typeof jetwayModes)[number]
  /** The host's bridge that the jetway joins; empty for the other modes. */
  readonly bridge: string
  /** For mode `ports`: each as in published-port.ts. */
  readonly ports?: readonly string[]
  /** Whether the owner wants the jetway open. */
  readonly enabled: boolean
}

/** Protocols that a {@link RoutingRule} can match. */
export const ruleProtocols = ['tcp', 'udp', 'icmp'] as const

/** Overrides the route of packets that match all of its conditions. */
export interface RoutingRule {
  /** CIDR, or a vLAN, which stands for its networks; absent: any. */
  readonly from?: string
  readonly to?: string
  readonly proto?: (typeof ruleProtocols)[number]
  /** Destination port, for tcp or udp. */
  readonly port?: number
  /** The next hop: an address, or an entity on a vLAN of the router. */
  readonly via: string
}

/** A vLAN to which another owner, identified by its host, can add entities. */
export interface Offer {
  readonly lan: string
  readonly to: HostId
}

/** A file that is written into an entity before it starts. */
export interface EntityFile {
  /** Absolute path inside the entity. */
  readonly path: string
  /** Permission bits, such as 0o644. */
  readonly mode: number
  readonly data: Uint8Array
}

export interface TopologyNic {
  /** Default: eth0, eth1… in the file's order. */
  readonly name: string
  readonly lan: string
  /** An IPv4 address of the vLAN's subnet without prefix length, or {@link byDhcp}; absent: the next free one. */
  readonly ip?: string
  /** An IPv6 address of the vLAN's prefix without prefix length; absent: the next free one. */
  readonly ipv6?: string
  /** Absent: no impairments. */
  readonly link?: LinkSettings
}

export interface TopologyEntity {
  readonly name: string
  readonly kind: EntityKind
  readonly driver: DriverName
  /** Name of its image. */
  readonly image: string
  readonly memoryMiB: number
  /** Whether the memory of a `netns` entity also limits its programs; absent: if it is not the default (memory.ts). */
  readonly limitsPrograms?: boolean
  /** Name (or id) of the overlay host it is pinned to. */
  readonly on?: string
  /** Absent: {@link defaultRestart}. */
  readonly restart?: RestartPolicy
  /** Interval at which the hosts that can take over copy its changed files; absent: never. */
  readonly snapshotSeconds?: number
  /** Its changed files are stored on the disk of its host. */
  readonly keep?: true
  /** Entities that must run before `apply` starts this one; absent: none. */
  readonly after?: readonly string[]
  /** Entities beside which `apply` places this one, if it is new; absent: none. */
  readonly near?: readonly string[]
  /** Entities that never share a host with this one when `apply` places them; absent: none. */
  readonly apart?: readonly string[]
  readonly nics: readonly TopologyNic[]
  readonly env: Readonly<Record<string, string>>
  readonly files: readonly EntityFile[]
  /** Text of a script that runs once inside when the entity is up. */
  readonly run?: string
  readonly container?: ContainerSettings
  /** For routers; absent: static. */
  readonly routing?: RoutingMode
  /** For routers: forwards multicast with PIM sparse mode. */
  readonly multicast?: 'pim'
  /** For routers: the vLAN on which packets leave with this router's address as their source. */
  readonly nat?: string
  /** For routers: the first matching rule applies. */
  readonly rules?: readonly RoutingRule[]
  /** For routers: the program inside that forwards instead of the kernel, configured by /etc/click.conf. */
  readonly click?: string
  /** For vHosts: addresses that several vHosts can share; routers forward to the nearest one. */
  readonly anycast?: readonly string[]
  /** For jetways. Without `enabled`, an existing jetway stays open or closed, and a new one is closed. */
  readonly jetway?: Omit<Jetway, 'enabled'> & { readonly enabled?: boolean }
  /** The host of another owner, if that owner added the entity through an offer. */
  readonly by?: HostId
  /** The image that a running entity keeps, even if its name stands for another image now. */
  readonly imageHash?: ImageHash
  /** The values of the file that differ from those above: converted files and script, and memory too small for the image. */
  readonly written?: Partial<Pick<TopologyEntity, 'files' | 'run' | 'memoryMiB'>>
}

export interface TopologyLan {
  readonly name: string
  /** IPv4 CIDR with the host bits zero; absent: IPv6 only. */
  readonly subnet?: string
  /** IPv6 prefix with the host bits zero; absent: IPv4 only. */
  readonly ipv6?: string
  /** MTU of its vNICs; absent: {@link lanMtu}. */
  readonly mtu?: number
  /** `fec`: trunks make up for lost datagrams; absent: they do not. */
  readonly reliability?: 'fec'
  /** The entity that provides each service; empty: the vLAN's router. */
  readonly services?: Readonly<Partial<Record<LanService, string>>>
  /** Names (or ids) of the only candidates for its vSwitch, in order; empty: the hosts with a port on the vLAN. */
  readonly vswitch: readonly string[]
  /** Name of the router that is the default route, if the vLAN has several, or {@link noGateway}. */
  readonly gateway?: string
}

/** The gateway of a vLAN that gives its vHosts no default route. */
export const noGateway = 'none'

/** A checked topology file, with counts and defaults resolved. */
export interface Topology {
  readonly name: string
  readonly lans: readonly TopologyLan[]
  readonly entities: readonly TopologyEntity[]
  /** The rendezvous point of multicast groups; absent: the first router that forwards multicast. */
  readonly rendezvous?: string
  /** What moves when other hosts have shorter paths; absent: vSwitches. */
  readonly placement?: PlacementPolicy
  /** Number of threads that forward frames on each host; absent: one. */
  readonly threads?: number
}

export interface SpecNic {
  readonly name: string
  readonly lan: string
  /** Addresses with prefix length, `192.168.1.2/24`: at most one IPv4 address, followed by at most one IPv6 address. */
  readonly ips: readonly string[]
  readonly link?: LinkSettings
  /** MTU of the vLAN, if it sets one. Only slices use this field; records store the MTU with the vLAN. */
  readonly mtu?: number
  readonly unknown?: UnknownFields
}

export interface SpecRoute {
  /** CIDR, or `default`. */
  readonly to: string
  /** Address of the next hop. */
  readonly via: string
}

/** Stands for the version that is signed next, in {@link SpecEntity.keptSince}. */
export const nextVersion = 0

export interface SpecEntity {
  readonly name: string
  readonly kind: EntityKind
  readonly driver: DriverName
  readonly image: ImageRef
  readonly memoryMiB: number
  /** As in {@link TopologyEntity}. */
  readonly limitsPrograms?: boolean
  readonly nics: readonly SpecNic[]
  readonly routes: readonly SpecRoute[]
  readonly env: Readonly<Record<string, string>>
  readonly files: readonly EntityFile[]
  readonly run: string
  /** The hosts that may run it, in order. */
  readonly hosts: readonly HostId[]
  /** The topology file pins the entity to one host. */
  readonly pinned: boolean
  readonly restart: RestartPolicy
  /** As in {@link TopologyEntity}. */
  readonly snapshotSeconds?: number
  /** For `keep:`, the version that began its files. A reset begins new ones. */
  readonly keptSince?: number
  /** The host that had these files when this version was signed. It holds the record, even if `hosts` lacks it. */
  readonly keptOn?: HostId
  /** Its owner stopped it; it keeps its hosts and addresses. */
  readonly stopped?: true
  /** With `stopped`: the daemon of its owner starts it when these entities run (`after:`). */
  readonly waitsFor?: readonly string[]
  /** Increases when the entity moves or is retried after a failure: claims of a lower generation are outranked. */
  readonly generation: number
  /** As in {@link TopologyEntity}. */
  readonly container?: ContainerSettings
  readonly routing?: RoutingMode
  readonly multicast?: 'pim'
  readonly nat?: string
  readonly rules?: readonly RoutingRule[]
  readonly click?: string
  readonly anycast?: readonly string[]
  /** For jetways. */
  readonly jetway?: Jetway
  /**
   * The host of another owner who added the entity through an offer; absent: the entity belongs to the VIOLIN's owner.
   */
  readonly by?: HostId
  readonly unknown?: UnknownFields
}

export interface SpecLan {
  readonly name: string
  readonly subnet?: string
  readonly ipv6?: string
  /** MTU of its vNICs; absent: {@link lanMtu}. */
  readonly mtu?: number
  /** `fec`: trunks make up for lost datagrams; absent: they do not. */
  readonly reliability?: 'fec'
  /** Number of the forwarding thread to which it belongs; absent: 0. */
  readonly thread?: number
  /** The entity that provides each service. */
  readonly services?: Readonly<Partial<Record<LanService, string>>>
  /** Candidates for its vSwitch, in order. */
  readonly hosts: readonly HostId[]
  readonly unknown?: UnknownFields
}

/**
 * What a running VIOLIN moves when other hosts have had shorter paths for some time. `fixed`: nothing; `adaptive`: also
 * routers that lose no state.
 */
export const placementPolicies = ['fixed', 'adaptive'] as const
export type PlacementPolicy = (typeof placementPolicies)[number]

/** The desired topology, as a VIOLIN's record contains it. */
export interface Spec {
  readonly name: string
  readonly lans: readonly SpecLan[]
  readonly entities: readonly SpecEntity[]
  /** The rendezvous point of its multicast groups; absent: no router forwards multicast. */
  readonly rendezvous?: string
  /** As in {@link Topology}. */
  readonly placement?: PlacementPolicy
  readonly threads?: number
  /** Absent: none. */
  readonly offers?: readonly Offer[]
  readonly unknown?: UnknownFields
}

/** Maximum number of forwarding threads of a VIOLIN on one host: datagrams have three bits for the thread. */
export const maxThreads = 8
/** Hosts listed for an entity that is not pinned: the first one, and two for failover. */
export const hostsPerEntity = 3
/** Maximum vNICs of an entity, limited by the UML driver's devices. */
export const maxNicsPerEntity = 16
/** Initial MTU of every vNIC, whatever the underlay's, unless its vLAN sets another. */
export const lanMtu = 1500
/** Limits of a vLAN's `mtu`. */
export const minLanMtu = 576
export const maxLanMtu = 9_000
/** Smallest MTU with which Linux runs IPv6 on an interface (RFC 8200). */
export const minIpv6Mtu = 1_280
