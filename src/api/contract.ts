/**
 * Requests of the command line and other local clients to the daemon of a host. The daemon implements
 * {@link Service}; client.ts implements the same interface over `api.sock`.
 */
import type { HostConnections } from './connections.ts'
import type { ProblemReport } from '#core/status/problems/report.ts'
import type { AccessExplanation, AccessQuestion, NetworkRules } from './access.ts'
import type { ShareRole } from '#core/records/format/sharing-body.ts'
import type { Duplex } from 'node:stream'
import type { Finding } from '#core/run/nat.ts'
import type { MachineFault, MachineFaults } from '#core/faults/machine-faults.ts'
import type { PageSettings } from '#core/class/pages.ts'
import type { WantedPort } from '#core/doors/port-choice.ts'
import type { PathRule } from '#core/spec/path-rules.ts'
import type { LinkChange } from '#core/spec/link.ts'
import type { CaptureTarget, ClientSessionRequest } from '#core/base/session.ts'
import type { Check, CheckReport } from '#core/spec/check.ts'
import type { MachineDriver } from '#core/spec/drivers.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { Trace } from '#core/trace/result.ts'
import type { Recovery, RestoredViolins, StoredState, Succession } from './recovery.ts'
import type { Diagnoses } from './diagnoses.ts'
import type { DeviceService } from './devices.ts'
import type {
  About,
  AdminRow,
  AttachRow,
  CaptureHostsRow,
  CheckpointRow,
  EntityConfig,
  EventRow,
  LogLines,
  ExitUse,
  FolderState,
  HostPing,
  HostRow,
  ImageRow,
  CreatedInvite,
  InviteRow,
  ListRow,
  NetworkRow,
  NetworkShow,
  Ownership,
  Plan,
  Progress,
  RemovedImage,
  Revoked,
  RoleRow,
  Show,
  Stats,
  ViolinState,
  WatchRow
} from './results.ts'
import type { ClassService } from './classes/service.ts'
import type { TrashService } from './trash.ts'
import type { VolumeService } from './volumes.ts'

export interface InviteRequest {
  readonly expiresMs: number
  readonly uses: number
  readonly role: 'member' | 'admin'
  /** The private network that the invite is for: its name, NAME@OWNER, or its id. Default: an invite to the mesh. */
  readonly network?: string
  /** The only peer id that may redeem the invite. */
  readonly for?: string
  /** Its members leave the mesh after this absence; `uses` then limits the members at a time. */
  readonly ephemeralMs?: number
  /** Omits the network key: the invite contains only its fingerprint. */
  readonly withoutNetworkKey?: boolean
}

/** Options of a host in a private network. */
export interface NetworkOptions {
  /** Further domains in which the host uses the owner's names; absent: unchanged, initially none. */
  readonly acceptDomains?: readonly string[]
  /** Networks at the host's site to which it routes packets of the other members; absent: unchanged, initially none. */
  readonly routes?: readonly string[]
  /** Lets the hosts behind `routes` open connections, where the access rules list the site; absent: unchanged, initially false. */
  readonly siteToSite?: boolean
  /** Uses the routes that other members offer; absent: unchanged, initially false. */
  readonly acceptRoutes?: boolean
}

export interface JoinNetworkRequest extends NetworkOptions {
  /** Default: the only network. */
  readonly name?: string
  /** Instead of `name`: the start of the network's id, which an invite contains. */
  readonly invitedTo?: string
  /** The IPv4 address of this host. Default: the next free one. */
  readonly ip?: string
}

/** A section of a content. */
export interface FilePart {
  /** SHA-256 and size of the whole content. */
  readonly hash: string
  readonly bytes: number
  readonly at: number
  readonly data: Uint8Array
}

export interface LogsQuery {
  readonly violin: string
  /** Absent: all machines. */
  readonly machine?: string
  /** Lines from the end of each machine's log; absent: all. */
  readonly tail?: number
  readonly follow?: boolean
}

export interface TraceRequest {
  readonly violin: string
  /** The machine that sends the probe. */
  readonly from: string
  /** A machine, `MACHINE:NIC`, or an address. */
  readonly to: string
  readonly ipv6?: boolean
  /** Opens a connection to this port, instead of a ping. */
  readonly tcp?: number
  /** Payload of the probe. */
  readonly bytes?: number
  /** Time for the reply; it is rounded up to seconds. */
  readonly timeoutMs?: number
}

export interface CheckRequest {
  readonly violin: string
  /** Default: those of the topology that this host applied last. */
  readonly checks?: readonly Check[]
  /** Shortens longer deadlines. Each check gets at least one attempt. */
  readonly maxDeadlineMs?: number
}

/** The methods of the local API. Methods throw ViolinError; streams may also throw later. */
export interface Service extends ClassService, DeviceService, TrashService, VolumeService {
  /** Returns who this daemon is, and where it listens. */
  about(request: Record<string, never>): Promise<About>
  /** Checks the folder of this host. `dir` is its path, as the texts of the checks have it. */
  folder(request: Record<string, never>): Promise<FolderState & { readonly dir: string }>
  /**
   * Lists what needs attention on this host, in its mesh and in its VIOLINs. docs/reference/problems.md has the codes.
   * `withoutFolder` leaves out the problems that `folder` finds.
   */
  problems(request: { readonly withoutFolder?: boolean }): Promise<ProblemReport>
  /** Lists the members of the mesh with their states as this host sees them. */
  hosts(request: {
    /** Asks at most this many other members for `load` and `entities`. Default: all that are connected. */
    readonly maxLoads?: number
  }): Promise<readonly HostRow[]>
  /**
   * Asks other members, given by their ids, for their connections to each other. No member pings or dials for this. A
   * member that is not connected to this host, or does not answer, is left out.
   */
  connections(request: { readonly hosts: readonly string[] }): Promise<readonly HostConnections[]>
  /** Asks members how they see this host: its NAT, and what others can reach. */
  checkNetwork(request: Record<string, never>): Promise<readonly Finding[]>
  /**
   * Sends frames to a member in each common VIOLIN, and pings its daemon. With `entity`, the frames go only to that machine of
   * the member; `violin` is an id.
   */
  ping(request: {
    readonly host: string
    readonly entity?: { readonly violin: string; readonly name: string }
  }): Promise<HostPing>
  /** Creates an invite, with which hosts join the mesh. */
  invite(request: InviteRequest): Promise<CreatedInvite>
  /** Waits until a host that has just joined has exchanged records with a member, and returns its name then. */
  finishJoin(request: Record<string, never>): Promise<{
    readonly name: string
    /** Addresses that `violin join` gave to a member, if no other member answers there. */
    readonly unanswered?: readonly string[]
  }>
  /** Cancels an invite that this mesh created. */
  cancelInvite(request: { readonly token: string }): Promise<Record<string, never>>
  /** Lists the open invites that this host created. With `cancel`, first cancels the invite with that id. */
  invites(request: { readonly cancel?: string }): Promise<readonly InviteRow[]>
  /** Lists the admins, the most senior first. With `add`, first makes that member an admin. */
  admins(request: { readonly add?: string }): Promise<readonly AdminRow[]>
  /**
   * Revokes a host in the whole mesh for good: a member by name or id, any other host by id.
   */
  revoke(request: {
    readonly host: string
    /** Also revokes all hosts that it admitted. */
    readonly andBelow?: boolean
    /** Ends the revocations that it signed as an admin. */
    readonly undo?: boolean
    /** Returns the hosts that would be revoked, without revoking them. */
    readonly dryRun?: boolean
    /** Whether to remove what the host leaves behind. */
    readonly purge?: boolean
  }): Promise<Revoked>
  /** Blocks or unblocks an owner's VIOLINs on this host; `everywhere` revokes the owner key in the whole mesh. */
  refuse(request: {
    readonly owner: string
    readonly undo?: boolean
    readonly everywhere?: boolean
  }): Promise<{ readonly owner: string; readonly text: string } & Pick<Revoked, 'leftBehind' | 'warnings'>>
  /** Returns the machines, as `NAME/MACHINE`, that this host would stop if a setting had this value; null: its default. */
  previewSetting(request: {
    readonly name: string
    readonly value: string | null
  }): Promise<{ readonly stops: readonly string[] }>
  /** Applies `settings.json` now, instead of at the next regular check. */
  reloadSettings(request: Record<string, never>): Promise<Record<string, never>>
  /** Returns the part of the store that belongs into a recovery file. It contains no keys. */
  storedState(request: Record<string, never>): Promise<StoredState>
  /** Makes this host the successor of the host in a recovery file. `file` names it in errors. */
  succeed(request: { readonly file: string; readonly content: Recovery }): Promise<Succession>
  /** Asks members to confirm the VIOLINs of a recovery file, and returns which of them still wait. */
  restoredViolins(request: Record<string, never>): Promise<RestoredViolins>
  /** Returns the contents, by SHA-256, that this host lacks. `plan` and `apply` of a client upload files themselves. */
  missingFiles(request: { readonly hashes: readonly string[] }): Promise<readonly string[]>
  /** Uploads contents of the files of a topology, each in order. */
  putFiles(request: { readonly parts: readonly FilePart[] }): Promise<Record<string, never>>
  /**
   * Returns the port of this host for each published port of a VIOLIN, without reserving it. A port that the daemon may not
   * bind moves up by 8000 if that port is free. With `isAny`, a port keeps its current number or gets a free one.
   */
  choosePorts(request: {
    readonly name: string
    readonly ports: readonly WantedPort[]
  }): Promise<readonly number[]>
  /** Returns what `apply` would change. */
  plan(request: { readonly topology: Topology; readonly update?: boolean }): Promise<Plan>
  /**
   * Creates or changes a VIOLIN to match a topology. With `update`, unchanged machines of earlier releases restart if this
   * release gives them other values or images. Machines in a slice of the previous release restart with their files.
   */
  apply(request: {
    readonly topology: Topology
    readonly update?: boolean
    readonly wait: boolean
    readonly timeoutMs: number
    /** The time-out begins again when a job or a starting service has finished, however long that takes. */
    readonly outlastsServices?: boolean
  }): AsyncIterable<Progress>
  /** Returns the topology of a VIOLIN of this host's owner. Applied unchanged, it changes nothing. */
  topology(request: {
    readonly name: string
    /** Permits the fields `ownLab` and `ownMirrors` in the result. */
    readonly withOwnLab?: boolean
  }): Promise<Topology>
  /** Lists the VIOLINs that this host knows. */
  list(request: Record<string, never>): Promise<readonly ListRow[]>
  /**
   * Shows a VIOLIN. With `here`, throws if this host knows no machines of the VIOLIN; the remedy names its hosts.
   * `brief` implies `here`, and leaves out the paths and counters of slices that do not answer at once.
   */
  show(request: { readonly name: string; readonly here?: boolean; readonly brief?: boolean }): Promise<Show>
  /** Returns the state of a VIOLIN that this host knows, then its changes, until it is deleted. */
  watch(request: { readonly name: string }): AsyncIterable<WatchRow>
  /** Returns the counters of the vNICs, vLANs and trunks of a VIOLIN. */
  stats(request: { readonly name: string }): Promise<Stats>
  /** Returns the configuration of the services of each machine. */
  config(request: { readonly name: string }): Promise<readonly EntityConfig[]>
  /** Waits until all machines of a VIOLIN run, or until it is deleted. */
  wait(request: {
    readonly name: string
    readonly for: 'running' | 'gone'
    readonly timeoutMs: number
  }): Promise<{ readonly state: ViolinState }>
  /** Deletes a VIOLIN from all hosts. */
  delete(request: {
    readonly name: string
    /** False: deletes the files at once, instead of moving them to the trash. */
    readonly trash?: boolean
    /** Its named volumes go, too: all, or those that no earlier VIOLIN has left. Absent: they stay. */
    readonly volumes?: 'all' | 'created'
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Saves the kept files of all machines, and the disks and memory of those under QEMU, as one consistent cut. */
  checkpoint(request: {
    readonly violin: string
    /** Default: `v` and the version of the VIOLIN. */
    readonly name?: string
    /** Replaces a checkpoint of this name. */
    readonly replace?: boolean
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Returns the checkpoints of a VIOLIN, oldest first. */
  checkpoints(request: { readonly violin: string }): Promise<readonly CheckpointRow[]>
  /** Deletes a checkpoint from all hosts. */
  deleteCheckpoint(request: { readonly violin: string; readonly name: string }): AsyncIterable<Progress>
  /** Returns a VIOLIN to a checkpoint, by default the last one, and waits until it runs. */
  rollback(request: {
    readonly violin: string
    readonly name?: string
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Moves a vLAN's vSwitch. */
  migrate(request: { readonly violin: string; readonly lan: string; readonly to?: string }): Promise<{
    readonly active: string
    readonly term: number
    /** Nothing has moved, because the vLAN has no vSwitch. */
    readonly isWire?: true
    readonly warning?: string
    readonly diagnoses?: Diagnoses
  }>
  /** Moves a machine: it starts with its files on the new host, and stops on the old one. */
  move(request: {
    readonly violin: string
    readonly entity: string
    readonly to: string
    /** If it is stopped, or the host with its bound folders is lost, it gets its files from this topology. */
    readonly filesOf?: Topology
    /** Permits the deletion of shared folders that do not fit into the trash. */
    readonly discard?: true
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Opens or closes a jetway. */
  jetway(request: {
    readonly violin: string
    readonly jetway: string
    readonly open: boolean
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Allows an owner to open jetways on this host, or forbids it. */
  setJetwayPermission(request: {
    readonly owner: string
    readonly undo?: boolean
    /** Bridges of this host that its jetways may use. */
    readonly bridges?: readonly string[]
    /** Networks of this host that its jetways may reach, or `host`. */
    readonly reach?: readonly string[]
  }): Promise<{ readonly owner: string; readonly text: string }>
  /** Attaches this host to a vLAN until the caller closes the stream or calls `detach`. */
  attach(request: {
    readonly violin: string
    readonly lan: string
    /** Default: the next free address. */
    readonly ip?: string
    /** Starts a vHost with this name on an offered vLAN, instead of attaching this host; it runs until `detach`. */
    readonly vhost?: string
    readonly driver?: MachineDriver
  }): AsyncIterable<AttachRow>
  /** Lists the networks of this host, and the networks of connected members that this host could join. */
  networks(request: Record<string, never>): Promise<readonly NetworkRow[]>
  /** Shows a network with its members, and the ways of frames to them. */
  network(request: { readonly name: string }): Promise<NetworkShow>
  /** Returns the access rules of a network, with the counters of this host. */
  networkRules(request: { readonly name: string }): Promise<NetworkRules>
  /** Returns the access rule that decides about a connection. */
  explainAccess(request: AccessQuestion): Promise<AccessExplanation>
  /** Creates a network, and attaches this host to it permanently. */
  createNetwork(
    request: NetworkOptions & {
      readonly name: string
      /** Default: a subnet that this host does not use. */
      readonly subnet?: string
      /** Admits only hosts to which the network's vLAN is offered. Otherwise every member of the mesh can join. */
      readonly approve?: boolean
      /** Whether members also get addresses of a random unique local /64. Default: true. */
      readonly ipv6?: boolean
    }
  ): AsyncIterable<Progress>
  /** Attaches this host to a network permanently, or changes its options there. The daemon finishes the join if the caller leaves. */
  joinNetwork(request: JoinNetworkRequest): AsyncIterable<Progress>
  /**
   * Detaches this host from a network. Deletes the network if it belongs to this host's owner and has no other member.
   */
  leaveNetwork(request: { readonly name: string }): AsyncIterable<Progress>
  /** Gives the members of a network without IPv6 addresses of a random unique local /64. Needs its owner. */
  enableNetworkIpv6(request: { readonly name: string }): AsyncIterable<Progress>
  /** Probes the doors of this host and the DNS of its exit. Returns what a firewall drops, each as `problem; remedy`. */
  firewalls(request: Record<string, never>): Promise<{ readonly warnings: readonly string[] }>
  /** Serves the pages of a class from now on, and returns their port when they answer. Null ends that. */
  servePages(request: {
    readonly name: string
    readonly settings: PageSettings | null
  }): Promise<{ readonly port: number | null }>
  /** Returns a check for each class whose pages the daemon is to serve. */
  checkPages(request: Record<string, never>): Promise<Pick<FolderState, 'checks'>>
  /** Returns the exit through which this host reaches the Internet. */
  exit(request: Record<string, never>): Promise<{ readonly use: ExitUse | null }>
  /** Sends the Internet traffic of this host through the first of these exits that works. Default: any exit. */
  useExit(request: { readonly name: string; readonly exits?: readonly string[] }): AsyncIterable<Progress>
  /** Lets this host reach the Internet directly again. */
  stopExit(request: Record<string, never>): AsyncIterable<Progress>
  /** Offers this host as an exit of a network, or withdraws the offer. */
  offerExit(request: { readonly name: string; readonly undo?: boolean }): AsyncIterable<Progress>
  /** Lists a member as an exit in the record of a network, or removes it from that list. */
  allowExit(request: {
    readonly name: string
    readonly member: string
    readonly undo?: boolean
  }): AsyncIterable<Progress>
  /** Renames this host, also in its private networks. */
  rename(request: { readonly name: string }): AsyncIterable<Progress>
  /**
   * Offers a vLAN to the owner of another host, or withdraws the offer and detaches the machines and hosts that used it.
   * If that host asks to join the private network, this approves or refuses its request.
   */
  offer(request: {
    readonly violin: string
    readonly lan: string
    readonly to: string
    readonly withdraw?: boolean
  }): AsyncIterable<Progress>
  /** Gives a host a role in a VIOLIN; null withdraws its role. */
  share(request: {
    readonly name: string
    readonly host: string
    readonly role: ShareRole | null
    /** Whether a withdrawal also removes the devices, offers and routes that came from the host. */
    readonly purge?: boolean
  }): AsyncIterable<Progress>
  /** Accepts the role of this host in a VIOLIN, or gives it up. */
  answerRole(request: { readonly name: string; readonly accepts: boolean }): AsyncIterable<Progress>
  /** Returns whose VIOLIN a name means, without asking another host. With `isNetwork`, a joined network comes first. */
  ownership(
    request: { readonly name: string; readonly isNetwork?: boolean },
    signal?: AbortSignal
  ): Promise<Ownership>
  /** Returns the hosts with a role in a VIOLIN. */
  roles(request: { readonly name: string }): Promise<readonly RoleRow[]>
  /** Detaches this host from one vLAN, or from all. */
  detach(request: {
    readonly violin?: string
    readonly lan?: string
  }): Promise<{ readonly from: readonly string[] }>
  /** Stops or starts a machine, or several at once, and waits for them. A stopped machine keeps its host and addresses. */
  power(request: {
    readonly violin: string
    readonly entity: string | readonly string[]
    readonly on: boolean
    /** Stopped machines get the files that they have in this topology, after `uploadFiles`. */
    readonly filesOf?: Topology
    /** Also gives up the files that the machine keeps. */
    readonly reset?: boolean
    /** False: deletes the files at once, instead of moving them to the trash. */
    readonly trash?: boolean
    /** False: neither waits for the files that go to the trash, nor reports them. */
    readonly report?: boolean
    readonly timeoutMs: number
  }): Promise<{
    readonly version: number
    /** Problems of the started machines, such as lost files; absent: none. */
    readonly warnings?: readonly string[]
  }>
  /**
   * Gives one or more machines the same fault at once, or ends it. Needs the role operator. Returns the faults of each machine
   * once the change has taken effect; `faults` are those of the first one.
   */
  machineFault(
    request: MachineFault & { readonly violin: string; readonly entity: string | readonly string[] }
  ): Promise<{
    readonly faults: MachineFaults
    readonly machines: readonly { readonly name: string; readonly faults: MachineFaults }[]
  }>
  /**
   * Changes the link of a vNIC and waits until the change applies: `reset` first removes all settings, `set` changes
   * some, `down` cuts or restores the link, `carrier: false` cuts it and removes the machine's carrier.
   */
  link(request: {
    readonly violin: string
    readonly entity: string
    readonly nic: string
    readonly reset?: boolean
    readonly set?: LinkChange
    readonly down?: boolean
    readonly carrier?: false
    readonly timeoutMs: number
  }): Promise<{ readonly version: number; readonly link: Readonly<Record<string, string>> }>
  /** Adds a partition or a delay, and waits until the hosts of all its machines enforce it. Returns it with the names of single machines. */
  pathFault(request: {
    readonly violin: string
    readonly fault: Omit<PathRule, 'endsAt' | 'anyMac'>
    /** The hosts end the fault after this time. */
    readonly forMs?: number
    readonly timeoutMs: number
  }): Promise<{ readonly version: number; readonly fault: PathRule }>
  /** Ends the faults with these `ids`, or all. It ignores the id of a fault that has ended. */
  heal(request: {
    readonly violin: string
    readonly ids?: readonly string[]
    readonly timeoutMs: number
  }): Promise<{ readonly version: number }>
  /**
   * Returns the events of this host, or with `violin` those of a VIOLIN on all its hosts, sorted by time. Hosts that
   * did not answer have an event of kind `not-reached`.
   */
  events(request: { readonly follow: boolean; readonly violin?: string }): AsyncIterable<EventRow>
  /**
   * Returns the stored output of machines from all their hosts, sorted by time. Needs the right to enter them. The first row
   * can be empty. With `follow`, later lines arrive in the order of each host, until the VIOLIN is deleted.
   */
  logs(request: LogsQuery): AsyncIterable<LogLines>
  /** Adds a vNIC to a running machine. Changes the record like `apply`. */
  addNic(request: {
    readonly violin: string
    readonly entity: string
    readonly lan: string
    /** Address without prefix length (default: the next free one). */
    readonly ip?: string
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Removes a vNIC from a running machine. */
  removeNic(request: {
    readonly violin: string
    readonly entity: string
    readonly nic: string
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Lists the images on this host. */
  images(request: Record<string, never>): Promise<readonly ImageRow[]>
  /** Downloads an image from other members, by name or hash. */
  pullImage(request: { readonly image: string; readonly from?: string }): AsyncIterable<Progress>
  /** Removes an unused image, by name, hash or prefix of the hash. */
  removeImage(request: { readonly image: string }): Promise<RemovedImage>
  /** Moves all machines to other hosts and accepts no new ones; `off` accepts machines again. */
  drain(request: {
    readonly off: boolean
    /** Permits the deletion of shared folders that do not fit into the trash. */
    readonly discard?: true
    readonly timeoutMs: number
  }): AsyncIterable<Progress>
  /** Moves all machines to other hosts, then leaves the mesh; `stop` stops machines that cannot move. */
  leave(request: {
    readonly stop: boolean
    /** False: deletes the files at once, instead of moving them to the trash. */
    readonly trash?: boolean
  }): AsyncIterable<Progress>
  /**
   * Returns the hosts that run the machines to capture. Returns them again whenever they may have changed, until the
   * VIOLIN is deleted.
   */
  captureHosts(request: {
    readonly violin: string
    readonly what: CaptureTarget
  }): AsyncIterable<CaptureHostsRow>
  /**
   * Sends one ping from a machine, and returns the hops of request and reply as the hosts observed them. Needs the role
   * operator. The type of the answer is in `src/core/trace/result.ts`.
   */
  trace(request: TraceRequest): Promise<Trace>
  /**
   * Runs checks against a VIOLIN, and returns their results. Needs the role operator. The daemon limits the concurrent
   * attempts of all calls together, and ends those of a caller that disconnects.
   */
  check(request: CheckRequest, signal?: AbortSignal): Promise<CheckReport>
  /** Opens a session. The daemon reads the `open` frame; the returned stream carries all later session frames. */
  session(request: ClientSessionRequest): Promise<Duplex>
}
