/**
 * Defines the desired state of a VIOLIN in two forms. A {@link Topology} is written by a person, with host names and
 * optional addresses. A {@link Spec} is the resolved form, which the owner's host puts into the signed record.
 */
import type { Check } from './check.ts'
import type { UnknownFields } from '../base/cbor.ts'
import type { Bind } from './binds.ts'
import type { DriverName } from './drivers.ts'
import type { HostId } from '../base/ids.ts'
import type { ImageHash, ImageRef } from './image.ts'
import type { LinkSettings } from './link.ts'
import type { SpecVolume, VolumeMount } from './volumes.ts'
import type {
  ContainerSettings,
  EntityWords,
  Keep,
  LanWords,
  PlacementWords,
  RestartPolicy,
  ViolinWords
} from './words.ts'

export type EntityKind = 'host' | 'router' | 'jetway'

/** Returns the policy of an entity without `restart:`. A host that is lost has the only copy of kept files. */
export function defaultRestart(isPinned: boolean, keepsFiles: boolean): RestartPolicy {
  return isPinned || keepsFiles ? 'on-failure' : 'failover'
}

/** Returns whether a machine with kept files fails over with a copy of them (files/kept-copies.ts). */
export function survivesHost({
  keep,
  keptSince,
  snapshotSeconds
}: Pick<TopologyEntity, 'keep' | 'snapshotSeconds'> & Pick<SpecEntity, 'keptSince'>): boolean {
  return (keep ?? keptSince) !== undefined && snapshotSeconds !== undefined
}

/** Completes a sentence about the previous release (releases.ts). */
export const lacksKeptCopies = 'cannot copy kept files for `snapshot:`'

/** Services that one entity of a vLAN provides to the others: addresses, names, router advertisements. */
export const lanServices = ['dhcp', 'dns', 'ra'] as const
export type LanService = (typeof lanServices)[number]

/**
 * Stands for an IPv4 address that an attached host requests by DHCP. The record then has no IPv4 address for that host.
 */
export const byDhcp = 'dhcp'

/** Stands for no address of a family on the vNIC of a machine, although its vLAN has that family. */
export const noAddress = 'none'

/** Address translation, membership in a bridge of the host, or ports of the host that lead to machines. */
export const jetwayModes = ['nat', 'bridge', 'ports'] as const

/** A connection between a vLAN and the real network of a host. */
export interface Jetway {
  readonly mode: (typeof jetwayModes)[number]
  /** The host's bridge that the jetway joins; empty for the other modes. */
  readonly bridge: string
  /** For mode `ports`: each as in published-port.ts. */
  readonly ports?: readonly string[]
  /** For mode `nat`, from `up --internet`: it reaches only the Internet, resolves names, and needs no permission of the operator. */
  readonly toInternet?: true
  /** Whether the owner wants the jetway open. */
  readonly enabled: boolean
}

/** A phone or computer that enters a vLAN by WireGuard. The hosts of its entity are its portals. */
export interface Device {
  /** Its public WireGuard key, 64 hex digits. */
  readonly key: string
  /** The host of its exit, or `any` for the first that works; absent: it uses none. */
  readonly exit?: HostId | 'any'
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
  /** Empty with `stored`. */
  readonly data: Uint8Array
  /** The content, if it is on the disk of the host (stored-files.ts). */
  readonly stored?: StoredContent
}

export interface StoredContent {
  /** SHA-256, 64 hex digits. */
  readonly hash: string
  readonly bytes: number
}

/** A folder that the machines of one host write together. */
export interface SharedFolder {
  /** Absolute path inside the entity. */
  readonly path: string
  /** Its path in the topology, which identifies it. Empty: it begins empty, and `path` identifies it. */
  readonly source: string
  /** Its first files, by their paths inside it, which begin with `/`. Empty with `archive`. */
  readonly files: readonly EntityFile[]
  /** Absent: it has single files, as in labs and classes, which compare each file. */
  readonly archive?: FolderArchive
}

/** A tar archive with the first files, folders and links of a shared folder. */
export interface FolderArchive extends Pick<EntityFile, 'data' | 'stored'> {
  readonly entries: number
  /** Only in a client: returns the bytes of an archive that is too large for `data`. It has `stored`, too. */
  readonly read?: () => Iterable<Uint8Array>
  /** The patterns that it was packed without; absent: the topology has the short form. */
  readonly exclude?: readonly string[]
}

/** Follows the source of a folder that an update of a class has added or moved (class/folder-origins.ts). */
export const renewalMark = '//update '

export interface TopologyNic {
  /** Default: eth0, eth1… in the file's order. */
  readonly name: string
  readonly lan: string
  /** An IPv4 address of the vLAN's subnet without prefix length, {@link byDhcp} or {@link noAddress}; absent: the next free one. */
  readonly ip?: string
  /** An IPv6 address of the vLAN's prefix without prefix length, or {@link noAddress}; absent: the next free one. */
  readonly ipv6?: string
  /** Absent: no impairments. */
  readonly link?: LinkSettings
}

export interface TopologyEntity extends EntityWords, PlacementWords {
  readonly name: string
  readonly kind: EntityKind
  readonly driver: DriverName
  /** Name of its image. */
  readonly image: string
  readonly memoryMiB: number
  /** Whether the memory of a `netns` entity also limits its programs; absent: if it is not the default (memory.ts). */
  readonly limitsPrograms?: boolean
  /** The memory of a `uml` entity stays with an init, even if it equals the default (layout/inits.ts). */
  readonly isMemoryStated?: true
  /** The file says `users: false` for a machine that may have them by default (layout/container-users.ts). */
  readonly hasOnlyRoot?: true
  readonly nics: readonly TopologyNic[]
  readonly env: Readonly<Record<string, string>>
  readonly files: readonly EntityFile[]
  readonly shared?: readonly SharedFolder[]
  readonly keep?: Keep
  /** A machine with volumes has `keep`. */
  readonly volumes?: readonly VolumeMount[]
  readonly binds?: readonly Bind[]
  /** Text of a script that runs once inside when the entity is up. */
  readonly run?: string
  readonly container?: ContainerSettings
  /** For routers: the program inside that forwards instead of the kernel, configured by /etc/click.conf. */
  readonly click?: string
  /** For jetways. Without `enabled`, an existing jetway stays open or closed, and a new one is closed. */
  readonly jetway?: Omit<Jetway, 'enabled'> & { readonly enabled?: boolean }
  /** For a jetway of mode `nat`: it opens on the host that applies the topology, and is left out if that host cannot open it. */
  readonly optional?: true
  readonly device?: Device
  /** The host of another owner, if that owner added the entity through an offer. */
  readonly by?: HostId
  /** The image that a running entity keeps, even if its name stands for another image now. */
  readonly imageHash?: ImageHash
  /** The name under which the VIOLIN has this machine now. It keeps its host, addresses and files. No file has this word. */
  readonly formerName?: string
  /** The values of the file that differ from those above: converted files and script. */
  readonly written?: Partial<Pick<TopologyEntity, 'files' | 'run'>>
}

export interface TopologyLan extends LanWords {
  readonly name: string
  /** The entity that provides each service; empty: the vLAN's router. */
  readonly services?: Readonly<Partial<Record<LanService, string>>>
  /** Names (or ids) of the only candidates for its vSwitch, in order; empty: the hosts with a port on the vLAN. */
  readonly vswitch: readonly string[]
  /** Name of the router that is the default route, if the vLAN has several, or {@link noGateway}. */
  readonly gateway?: string
}

/** The gateway of a vLAN that gives its vHosts no default route. */
export const noGateway = 'none'

/** The digests of the input of each machine (topology/input.ts). */
export interface TopologyInputs {
  /** The release and build of the program that read the file. */
  readonly reader: string
  readonly machines: readonly { readonly name: string; readonly own: string; readonly common: string }[]
}

/** A checked topology file, with counts and defaults resolved. */
export interface Topology extends ViolinWords {
  readonly name: string
  readonly lans: readonly TopologyLan[]
  readonly entities: readonly TopologyEntity[]
  /** In a request: the input from which the entities were read. A program that edits them must omit it. */
  readonly inputs?: TopologyInputs
  /** It has values from the user's environment or from a `.env`, which a plan must not print. */
  readonly hidesValues?: true
  /** Its named volumes begin empty and end with it, so an experiment or a class never gets the files of another VIOLIN. */
  readonly hasOwnVolumes?: true
  /** The user of the applying host permits its binds. A topology that a daemon returns never has this field. */
  readonly grantsBinds?: true
  /** In a request: these entities stay as the record has them, even if they have failed or are stopped (plan/untouched.ts). */
  readonly untouched?: readonly string[]
  /** In a request: only these entities are removed, and all others that the topology lacks are untouched. */
  readonly removed?: readonly string[]
  /** In a request: these machines restart as if they had changed. */
  readonly recreated?: readonly string[]
  /** For a lab of another tool: its folder on the host that applies it. */
  readonly labFolder?: string
  /**
   * From the daemon, if another host has bound further folders: the lab's folder, and those in it that this host bound.
   * It replaces `labFolder`, which stands for all of them.
   */
  readonly ownLab?: { readonly folder: string; readonly sources: readonly string[] }
  /** From the daemon: the volumes whose mirrors its own `up` has granted, and the folder for the state of these mirrors. */
  readonly ownMirrors?: { readonly stateFolder: string; readonly volumes: readonly string[] }
  /** Only the host that applies the topology stores them. */
  readonly checks?: readonly Check[]
  /** Hosts, by name or id: machines without `on:` run whole on one of them, or else on several (placement/whole.ts). */
  readonly among?: readonly string[]
  /** Those of `among` that the user has named (placement/unchosen-hosts.ts). */
  readonly chosenHosts?: readonly string[]
  /** In a request: the hash of the uploaded index, which has the files and scripts of the entities (stored-files.ts). */
  readonly fileIndex?: string
}

export interface SpecNic {
  readonly name: string
  readonly lan: string
  /** Addresses with prefix length, `192.168.1.2/24`: at most one IPv4 address, followed by at most one IPv6 address. */
  readonly ips: readonly string[]
  readonly link?: LinkSettings
  /** MTU of the vLAN, if it sets one. Only slices use this field; records store the MTU with the vLAN. */
  readonly mtu?: number
  /** The vLAN is a cable. Only slices use this field. */
  readonly cable?: true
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

export interface SpecEntity extends EntityWords {
  readonly name: string
  readonly kind: EntityKind
  readonly driver: DriverName
  readonly image: ImageRef
  readonly memoryMiB: number
  /** As in {@link TopologyEntity}. */
  readonly limitsPrograms?: boolean
  readonly nics: readonly SpecNic[]
  readonly routes: readonly SpecRoute[]
  /** `routes` lacks the routes of this router to the vLANs: its host computes them (layout/shortest-paths.ts). */
  readonly computesRoutes?: true
  readonly env: Readonly<Record<string, string>>
  readonly files: readonly EntityFile[]
  readonly run: string
  /** Only file sets contain these, never the record. */
  readonly shared?: readonly SharedFolder[]
  /** The file sets with its files, script and shared folders. Loading them replaces this field (stored-files.ts). */
  readonly fileSets?: readonly ImageHash[]
  /** With `fileSets`: these have the archive of a shared folder, so the record needs a later format. */
  readonly hasArchives?: true
  /** The hosts that may run it, in order. */
  readonly hosts: readonly HostId[]
  /** The topology file pins the entity to one host. */
  readonly pinned: boolean
  readonly restart: RestartPolicy
  /** For `keep:`, the version that began its files. A reset begins new ones. */
  readonly keptSince?: number
  /** The host that had these files when this version was signed. It holds the record, even if `hosts` lacks it. */
  readonly keptOn?: HostId
  /** The names that these files had before the machine was renamed, oldest first. Their host may have missed versions. */
  readonly keptAs?: readonly string[]
  /** For `keep: until-change`: a change of the machine begins new files (plan/fresh-roots.ts). */
  readonly keptUntilChange?: true
  /** A machine with volumes has `keptSince`. */
  readonly volumes?: readonly SpecVolume[]
  /** A machine with binds is pinned, and runs in namespaces. */
  readonly binds?: readonly Bind[]
  /** The id of its last rollback. Its host has prepared the files and memory of its next start under this id. */
  readonly rollback?: string
  /** Its owner stopped it; it keeps its hosts and addresses. */
  readonly stopped?: true
  /** With `stopped`: the daemon of its owner starts it when these entities run (`after:`). */
  readonly waitsFor?: readonly string[]
  /** Increases when the entity moves or is retried after a failure: claims of a lower generation are outranked. */
  readonly generation: number
  /** How often its owner has started a service again. A service that has ended stays so until this increases. */
  readonly starts?: number
  /** As in {@link TopologyEntity}. */
  readonly container?: ContainerSettings
  readonly click?: string
  /** For jetways. */
  readonly jetway?: Jetway
  /** For members of a private network: the owner lets it carry the traffic of others to the Internet (layout/exits.ts). */
  readonly exit?: true
  /** For devices, which have the kind `host` and the driver `tap`. */
  readonly device?: Device
  /**
   * The host of another owner who added the entity through an offer; absent: the entity belongs to the VIOLIN's owner.
   */
  readonly by?: HostId
  readonly unknown?: UnknownFields
}

export function keepOf({ keptSince, keptUntilChange }: SpecEntity): Keep | undefined {
  if (keptSince === undefined) return undefined
  return keptUntilChange ? 'until-change' : true
}

/** Returns a volume whose files the next version replaces. `keptOn`: the host that has prepared the new ones. */
export function withNewFiles(volume: SpecVolume, keptOn?: HostId): SpecVolume {
  const { keptOn: _, sharedFolder: __, ...rest } = volume
  return { ...rest, since: nextVersion, replaces: volume.since, ...(keptOn && { keptOn }) }
}

/** Returns an entity without the hosts of its files, which every version updates by itself. */
export function withoutKeepers(entity: SpecEntity): SpecEntity {
  const { keptOn: _, volumes, ...rest } = entity
  return { ...rest, ...(volumes && { volumes: volumes.map(({ keptOn: __, ...volume }) => volume) }) }
}

/** Returns whether these files are those that a machine had under a former name. */
export function inherits({ keptAs }: SpecEntity, entity: string, since: number | undefined): boolean {
  return since !== undefined && keptAs?.includes(keptName(entity, since)) === true
}

/** Returns the name of the folder or disk with the files of a machine, or of a volume with that key. */
export function keptName(entity: string, since: number): string {
  return `${entity}.${since}`
}

export interface SpecLan extends LanWords {
  readonly name: string
  /** Number of the forwarding thread to which it belongs; absent: 0. */
  readonly thread?: number
  /** The entity that provides each service. */
  readonly services?: Readonly<Partial<Record<LanService, string>>>
  /** Candidates for its vSwitch, in order. */
  readonly hosts: readonly HostId[]
  /**
   * Only in a private network: `hosts` comes from the `vswitch:` of its file. The field needs no new record format, because
   * release 0.6.0 passes it on, and never reorders the candidates for members that are last choices.
   */
  readonly hasWrittenOrder?: true
  readonly unknown?: UnknownFields
}

/** The id of a checkpoint or a rollback: the version on which it began, and a random number. */
export const operationIdPattern: RegExp = /^\d{1,16}-[0-9a-f]{16}$/

/** The manifest of a checkpoint (run/checkpoints.ts). */
export interface Checkpoint {
  readonly name: string
  readonly id: string
  /** By the clock of the owner's host, ms since 1970. */
  readonly at: number
  /** Digest of the settings of its machines. */
  readonly topology: string
  /** The machines that their owner had stopped. */
  readonly stopped: readonly string[]
  /** The hosts that store files or memory. They hold the record. */
  readonly parts: readonly {
    readonly host: HostId
    readonly bytes: number
    readonly machines: readonly string[]
  }[]
}

/** The desired topology, as a VIOLIN's record contains it. */
export interface Spec extends ViolinWords {
  readonly name: string
  readonly lans: readonly SpecLan[]
  readonly entities: readonly SpecEntity[]
  /** Absent: none. */
  readonly offers?: readonly Offer[]
  /** Oldest first; absent: none. */
  readonly checkpoints?: readonly Checkpoint[]
  readonly unknown?: UnknownFields
}

/** Hosts listed for an entity that is not pinned: the first one, and two for failover. */
export const hostsPerEntity = 3
/** Maximum vNICs of an entity. */
export const maxNicsPerEntity = 64
/** Maximum vNICs on a vLAN with `cable:`. */
export const maxCableEnds = 2
/** Smallest MTU with which Linux runs IPv6 on an interface (RFC 8200). */
export const minIpv6Mtu = 1_280

/** Returns vNICs without their link settings, which only concern the forwarder. */
export function withoutLinkSettings(nics: readonly SpecNic[]): readonly SpecNic[] {
  return nics.map(({ name, lan, ips }) => ({ name, lan, ips }))
}
