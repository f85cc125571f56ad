/**
 * Declares the words of topology files whose value stays the same from the file to the record. The schemas of files and
 * requests, the record's codec and format, the plan, the writer and the reference derive from these tables.
 *
 * A new word is a field of an interface and an entry of its table. It needs a new record format (record-formats.ts).
 */
import { type Aliases, isLongAlias, maxAliases } from './aliases.ts'
import { isAddress, isPrefix } from '../ip/address.ts'
import { isAlias, isName } from '../base/name.ts'
import { type Access, accessWords } from './access/words.ts'
import { recordFormats } from './record-formats.ts'
import { type Dns, dnsWords } from './dns/words.ts'
import { maxSnapshotMs, minSnapshotMs, specLimits } from './limits.ts'
import { delayWords, faultWords, maxPathRules, type PathRule } from './path-rules.ts'
import { type Condition, conditions, type ServiceSettings, serviceWords } from './service-words.ts'
import { isTmpfsOption, parseTmpfs, sharedMemoryPath } from './tmpfs.ts'
import type { Words } from './word-types.ts'

/** Maximum number of forwarding threads of a VIOLIN on one host: datagrams have three bits for the thread. */
export const maxThreads = 8
/** Initial MTU of every vNIC, whatever the underlay's, unless its vLAN sets another. */
export const lanMtu = 1500
/** Limits of a vLAN's `mtu`. */
export const minLanMtu = 576
export const maxLanMtu = 9_500
/** Maximum number of names in `after`, `near` and `apart`. */
const maxNames = 64
/** Maximum number of anycast addresses of a vHost. */
const maxAnycast = 8

/** Maximum number of processors of a `qemu` machine. */
export const maxCpus = 64
/** Longest `wait:` and `readyLimit:` of a machine. */
export const maxWaitSeconds = 3_600

const text = (...forms: ((text: string) => boolean)[]) =>
  ({ kind: 'text', isValid: (value: string) => forms.some((isValid) => isValid(value)) }) as const
const choice = <const T extends string>(choices: readonly T[]) => ({ kind: 'choice', choices }) as const
const integer = (min: number, max: number) => ({ kind: 'integer', min, max }) as const
/** The name of an entity with `count` stands for all of its copies. */
const names = { kind: 'list', of: text(isName), max: specLimits.entities, maxWritten: maxNames } as const

/**
 * What a running VIOLIN moves when other hosts have had shorter paths for some time. `fixed`: nothing; `adaptive`: also
 * routers that lose no state.
 */
export const placementPolicies = ['fixed', 'adaptive'] as const
export type PlacementPolicy = (typeof placementPolicies)[number]

export interface ViolinWords {
  /** Absent in a topology: the first router that forwards multicast. Absent in a record: there is no such router. */
  readonly rendezvous?: string
  readonly placement?: PlacementPolicy
  readonly threads?: number
  /** Present: the VIOLIN is a private network. */
  readonly admit?: 'members' | 'approved'
  /** Absent in a topology: the former rules stay. Absent in a record: everything passes. */
  readonly access?: Access
  readonly dns?: Dns
  readonly delays?: readonly PathRule[]
  /** The partitions and delays of `violin fault`, oldest first. */
  readonly faults?: readonly PathRule[]
  /** The `count:` of each entry that has one. */
  readonly counts?: Readonly<Record<string, number>>
}

export const violinWords: Words<ViolinWords> = {
  rendezvous: { type: text(isName), brief: 'The PIM rendezvous point', format: 1 },
  placement: {
    type: choice(placementPolicies),
    brief:
      'By default, vSwitches move when paths change for good. `adaptive`: stateless routers move, too. `fixed`: nothing moves',
    format: 2
  },
  threads: {
    type: integer(2, maxThreads),
    usual: 1,
    brief:
      'Threads that forward frames on each host, so that a VIOLIN can use several processor cores (default: 1)',
    format: 6
  },
  admit: {
    type: choice(['members', 'approved']),
    brief:
      'Makes its first vLAN a private network, for all `members` of the mesh or for those `approved` by `violin offer`',
    format: 2
  },
  access: {
    type: { kind: 'map', words: accessWords },
    brief: 'Access rules of a private network (default: those that it has, at first none)',
    format: recordFormats.networkAccess
  },
  dns: {
    type: { kind: 'map', words: dnsWords },
    brief: 'Further names of a private network, and name servers for other domains',
    format: 2
  },
  delays: {
    type: { kind: 'list', of: { kind: 'map', words: delayWords }, max: maxPathRules },
    brief: 'Delays between groups of machines, such as regions on one vLAN',
    format: recordFormats.pathRules
  },
  faults: {
    type: { kind: 'list', of: { kind: 'map', words: faultWords }, max: maxPathRules },
    isDerived: true,
    format: recordFormats.pathRules
  },
  counts: {
    type: { kind: 'named', of: integer(1, specLimits.entities), max: specLimits.entities },
    isDerived: true,
    // Only commands read it, so a host can ignore it.
    format: recordFormats.extensibleRecords
  }
}

export interface LanWords {
  /** The host bits of both networks are zero. Without either, its vNICs get no addresses. */
  readonly subnet?: string
  readonly ipv6?: string
  readonly mtu?: number
  readonly reliability?: 'fec'
  readonly switching?: 'central' | 'hub'
  readonly cable?: true
  readonly cost?: number
}

export const lanWords: Words<LanWords> = {
  subnet: { type: text(isPrefix), brief: 'IPv4 subnet, such as 192.168.1.0/24', format: 1 },
  ipv6: { type: text(isPrefix), brief: 'IPv6 subnet, such as fd00:1::/64', format: 1 },
  mtu: {
    type: integer(minLanMtu, maxLanMtu),
    brief: `MTU of its vNICs; ${lanMtu} when left out`,
    format: 2
  },
  reliability: {
    type: choice(['fec']),
    usual: 'none',
    brief: '`fec`: forward error correction between hosts, with up to 30 % more bytes',
    format: 2
  },
  switching: {
    type: choice(['central', 'hub']),
    usual: 'direct',
    brief:
      '`central`: all frames between hosts pass the vSwitch, as in the paper; `hub`: every vNIC also receives every frame (default: unicast takes the direct way)',
    format: 2
  },
  cable: {
    type: { kind: 'flag' },
    brief:
      'It has at most two vNICs, and passes every frame between them. Each loses its carrier while the other one is down',
    format: recordFormats.labWiring
  },
  cost: {
    type: integer(1, 65_535),
    brief:
      'OSPF cost of its vNICs, in routers with `routing: ospf` (default: the default cost of FRR, which ignores `rate`)',
    format: recordFormats.ospfCosts
  }
}

/** Overrides the route of packets that match all of its conditions. */
export interface RoutingRule {
  readonly from?: string
  readonly to?: string
  readonly proto?: 'tcp' | 'udp' | 'icmp'
  readonly port?: number
  readonly via: string
}

export const ruleWords: Words<RoutingRule> = {
  from: { type: text(isPrefix, isName), brief: 'A subnet, an address or a vLAN (default: any)', format: 1 },
  to: { type: text(isPrefix, isName), brief: 'As `from`', format: 1 },
  proto: { type: choice(['tcp', 'udp', 'icmp']), brief: 'IP protocol (default: any)', format: 1 },
  port: { type: integer(1, 65_535), brief: 'Destination port of tcp or udp', format: 1 },
  via: {
    type: text(isAddress, isName),
    brief: 'Next hop: a neighbour of the router, or its address',
    isRequired: true,
    format: 1
  }
}

/** How a vRouter learns its routes: not at all, from the topology, or by a routing protocol. */
export const routingModes = ['none', 'static', 'ospf', 'bgp', 'rip', 'isis'] as const
export type RoutingMode = (typeof routingModes)[number]

/** How a NAT maps and filters. */
export const natKinds = ['home', 'symmetric', 'full-cone'] as const
export type NatKind = (typeof natKinds)[number]

/** The network cards that QEMU can give a machine. */
export const nicModels = ['virtio', 'e1000'] as const
export type NicModel = (typeof nicModels)[number]

export interface EntityWords extends Aliases {
  readonly snapshotSeconds?: number
  /** Absent: static. */
  readonly routing?: RoutingMode
  readonly multicast?: 'pim'
  /** The outside vLAN. */
  readonly nat?: string
  /** Absent: the router only translates, and filters nothing. */
  readonly natKind?: NatKind
  readonly rules?: readonly RoutingRule[]
  readonly anycast?: readonly string[]
  /** Each as `eth0=10.0.0.1/24`. */
  readonly assigns?: readonly string[]
  readonly waitSeconds?: number
  /** Absent: `linux` for a service, and otherwise within three seconds. */
  readonly writeback?: 'linux'
  /** By the names of other machines. */
  readonly dependsOn?: Readonly<Record<string, Condition>>
  /** Only `netns` machines have it. Absent: root is their only user. */
  readonly users?: true
  /** Absent: that of its image. */
  readonly usr?: 'host'
  /** Absent: BIOS. */
  readonly firmware?: 'uefi'
  /** Absent: virtio. */
  readonly disk?: 'ide'
  /** Absent: cloud-init configures the machine. */
  readonly seed?: 'none'
  /** Absent: virtio. */
  readonly nicModel?: Exclude<NicModel, 'virtio'>
  /** Absent: 1. */
  readonly cpus?: number
}

function isAssignment(text: string): boolean {
  const [nic = '', address = '', rest] = text.split('=')
  return isName(nic) && isPrefix(address) && rest === undefined
}

const qemuWord = { driver: 'qemu', restarts: true, format: recordFormats.qemuMachines } as const

export const entityWords: Words<EntityWords> = {
  snapshotSeconds: {
    key: 'snapshot',
    type: { kind: 'seconds', min: minSnapshotMs / 1_000, max: maxSnapshotMs / 1_000 },
    brief: 'Interval at which the hosts that can take over copy its changed files, such as 10m',
    hasDefault: true,
    format: 2
  },
  routing: {
    type: choice(routingModes),
    brief: 'Routes of a router: none, static (the default, computed from this file), or a routing protocol',
    only: 'router',
    hasDefault: true,
    restarts: true,
    format: 1
  },
  multicast: {
    type: choice(['pim']),
    brief: 'Multicast forwarding of a router with PIM sparse mode',
    only: 'router',
    hasDefault: true,
    restarts: true,
    format: 1
  },
  nat: {
    type: text(isName),
    only: 'router',
    restarts: true,
    format: 1
  },
  natKind: {
    key: 'nat.kind',
    type: choice(natKinds),
    isDerived: true,
    restarts: true,
    format: recordFormats.natKinds
  },
  rules: {
    type: { kind: 'list', of: { kind: 'map', words: ruleWords }, max: specLimits.rules },
    brief: 'Policy routing: the first matching rule decides',
    only: 'router',
    format: 1
  },
  anycast: {
    type: { kind: 'list', of: text(isAddress), max: specLimits.anycast, maxWritten: maxAnycast },
    brief: 'Addresses shared by several vHosts; routers forward to the nearest',
    only: 'host',
    restarts: true,
    format: 1
  },
  assigns: {
    type: {
      kind: 'list',
      of: { ...text(isAssignment), hint: 'is not a vNIC with an address: write `eth0=10.0.0.1/24`' },
      max: specLimits.assigns
    },
    brief:
      'Addresses that the machine sets itself, such as eth0=10.0.0.1/24: shown, listed in /etc/hosts, and not chosen for others',
    format: 2
  },
  alias: {
    type: text(isAlias),
    isDerived: true,
    format: recordFormats.aliases
  },
  aliases: {
    type: { kind: 'list', of: text(isLongAlias), max: maxAliases },
    isDerived: true,
    format: recordFormats.serviceWords
  },
  waitSeconds: {
    key: 'wait',
    type: { kind: 'seconds', min: 1, max: maxWaitSeconds },
    brief: 'Time that a host waits before it first starts the machine, such as 10s; it begins after `after:`',
    format: recordFormats.delayedStarts
  },
  writeback: {
    type: choice(['linux']),
    brief:
      'Unsynced writes of a virtual machine with `keep:` reach its disk after 30 s, as usual in Linux, instead of 3 s',
    hasDefault: true,
    format: recordFormats.services
  },
  dependsOn: {
    type: { kind: 'named', of: choice(conditions), max: specLimits.entities },
    brief:
      'Machine of `after:` → the state of its program for which this one waits. `down` stops this one first',
    format: recordFormats.services
  },
  users: {
    type: { kind: 'flag' },
    brief:
      'Gives a `netns` machine users other than root, which virtual machines always have (default: with an image of your own or `usr: host`)',
    hasDefault: true,
    restarts: true,
    format: recordFormats.machineUsers
  },
  usr: {
    type: choice(['host']),
    usual: 'image',
    brief:
      "host: a `netns` machine without an image has the programs of its host, read-only. It needs the host's setting `shareUsr`",
    hasDefault: true,
    restarts: true,
    format: recordFormats.hostUsr
  },
  firmware: {
    type: choice(['uefi']),
    usual: 'bios',
    brief: 'Firmware that boots the disk image of a `qemu` machine (default: bios)',
    ...qemuWord
  },
  disk: {
    type: choice(['ide']),
    usual: 'virtio',
    brief: 'Controller of a disk image: ide for a system without virtio drivers (default: virtio)',
    ...qemuWord
  },
  seed: {
    type: choice(['none']),
    usual: 'cloud-init',
    brief: 'none: its disk image has no cloud-init, so the machine configures itself and runs at once',
    ...qemuWord
  },
  nicModel: {
    key: 'nic',
    type: choice(['e1000']),
    usual: 'virtio',
    brief: 'Network cards of a `qemu` machine: e1000 for a system without virtio drivers (default: virtio)',
    ...qemuWord
  },
  cpus: {
    type: integer(2, maxCpus),
    usual: 1,
    brief: 'Processors of a `qemu` machine (default: 1)',
    ...qemuWord
  }
}

/** Returns whether a text is a user of Linux, with an optional group. */
export function isContainerUser(user: string): boolean {
  return /^[\w.-]{1,32}(:[\w.-]{1,32})?$/.test(user)
}

const maxCommandLength = 4_096
const maxCommands = 256
export const maxVolumes = 64
/** Limit of `readonly:` and of `permissions:`. */
const maxPaths = 256

/** HOST_NAME_MAX of Linux is 64. */
function isHostname(name: string): boolean {
  return name.length <= 64 && isLongAlias(name)
}

function isFolder(path: string): boolean {
  return /^\/[^\0\n]*$/.test(path) && path.length <= specLimits.path
}

/** Returns whether a path is normalised, and is neither the root nor in a folder of the kernel. */
export function isMountPoint(path: string): boolean {
  return isFolder(path) && !/\/\.{0,2}(?:\/|$)|^\/(?:proc|sys|dev)(?:\/|$)/.test(path)
}

export const mountPointRemedy = 'use an absolute path outside of /dev, /proc and /sys'

function isTmpfs(entry: string): boolean {
  const { path, options } = parseTmpfs(entry)
  return (isMountPoint(path) || path === sharedMemoryPath) && options.every(isTmpfsOption)
}

export interface Permissions {
  readonly owner?: string
  readonly mode?: string
}

const permissionWords: Words<Permissions> = {
  owner: {
    type: { ...text(isContainerUser), hint: 'is not a user: write `web` or `1000:1000`' },
    brief: 'The user, with an optional group',
    format: recordFormats.volumes
  },
  mode: {
    type: { ...text((mode) => /^0?[0-7]{3}$/.test(mode)), hint: 'is not an octal mode: write it as "0400"' },
    brief: 'The permission bits, in octal',
    format: recordFormats.volumes
  }
}

function isCommandLine(line: string): boolean {
  return line.trim() !== '' && !line.includes('\0') && line.length <= maxCommandLength
}

const commandLine = {
  ...text(isCommandLine),
  hint: `is not a command of up to ${maxCommandLength} characters`,
  maxLength: maxCommandLength
}

/** How the watched program of a machine starts, mostly with the words of Docker Compose. Each change restarts the machine. */
export interface ContainerSettings {
  readonly entrypoint?: readonly string[]
  readonly command?: readonly string[]
  readonly user?: string
  readonly workdir?: string
  readonly hostname?: string
  readonly volumes?: readonly string[]
  readonly tmpfs?: readonly string[]
  readonly readOnly?: readonly string[]
  readonly permissions?: Readonly<Record<string, Permissions>>
  /** A line for /bin/sh. */
  readonly ready?: string
  /** Absent: the start waits until `ready` succeeds. */
  readonly readyLimitSeconds?: number
  /** Lines for /bin/sh. */
  readonly afterReady?: readonly string[]
  /** Absent: the program of an image runs once, and that of the topology restarts after a failure. */
  readonly respawn?: 'always' | 'on-failure' | 'never'
  /** The topology names a program for an image that is no container image. Without this, such a program is ignored. */
  readonly plainImage?: true
  readonly services?: 'none'
  /** Absent in a topology: `init` if the program is one (layout/inits.ts). Absent in a record: `program`. */
  readonly boot?: 'init' | 'program'
  readonly service?: ServiceSettings
}

export const containerWords: Words<ContainerSettings> = {
  entrypoint: {
    type: { kind: 'command' },
    brief: 'Replaces the entry point and the command of a container image',
    format: 2
  },
  command: {
    type: { kind: 'command' },
    brief:
      'The program that the machine runs and watches, without a shell. It replaces the command of a container image',
    format: 2
  },
  user: {
    type: { ...text(isContainerUser), hint: 'is not a user: write `web` or `1000:1000`' },
    brief: 'Runs the program as this user, such as web or 1000:1000',
    format: 2
  },
  workdir: {
    type: { ...text(isFolder), hint: 'is not an absolute path: write it as /app' },
    brief: 'The folder in which the program, `run:`, `ready:` and `exec` begin; created if it is missing',
    format: recordFormats.watchedPrograms
  },
  hostname: {
    type: { ...text(isHostname), hint: 'is not a host name: use up to 64 letters, digits, `_`, `.` and `-`' },
    brief:
      "What `hostname` prints in the machine (default: the machine's name). Only `alias:` makes a name resolve",
    format: recordFormats.serviceWords
  },
  volumes: {
    type: {
      kind: 'list',
      of: { ...text(isFolder), hint: 'is not an absolute path: write it as /data' },
      max: maxVolumes
    },
    brief: 'Folders that exist when the program starts. A volume inside a shared folder is not shared',
    format: recordFormats.serviceWords
  },
  tmpfs: {
    type: {
      kind: 'list',
      of: { ...text(isTmpfs), hint: 'is not a tmpfs: write it as /tmp or /tmp:size=64m,mode=1777' },
      max: maxVolumes
    },
    brief:
      'Folders in memory that are empty at each start, with the options of Docker, such as /tmp:size=64m',
    format: recordFormats.volumes
  },
  readOnly: {
    key: 'readonly',
    type: {
      kind: 'list',
      of: {
        ...text((path) => path === '/' || isMountPoint(path)),
        hint: `is not valid: ${mountPointRemedy}`
      },
      max: maxPaths
    },
    brief:
      'Files, folders or volumes that programs cannot change; / for the root. Mounts below them stay writable',
    format: recordFormats.volumes
  },
  permissions: {
    type: {
      kind: 'named',
      of: { kind: 'map', words: permissionWords },
      max: maxPaths,
      names: { isValid: isMountPoint, remedy: mountPointRemedy }
    },
    brief: 'Path of a file → the `owner:` and `mode:` that it gets at each start',
    format: recordFormats.volumes
  },
  ready: {
    type: commandLine,
    brief: 'A shell command that succeeds when the machine is ready. `up` and `after:` wait for it',
    format: recordFormats.watchedPrograms
  },
  readyLimitSeconds: {
    key: 'readyLimit',
    type: { kind: 'seconds', min: 1, max: maxWaitSeconds },
    brief: 'Time after which the machine runs with a warning if `ready:` still fails, such as 60s',
    format: recordFormats.services
  },
  afterReady: {
    type: { kind: 'list', of: commandLine, max: maxCommands },
    brief: 'Shell commands that run once after the wait for `ready:`. A failure is a warning',
    format: recordFormats.services
  },
  respawn: {
    type: choice(['always', 'on-failure', 'never']),
    brief: 'When the program starts again after its end, in the same machine and with its files',
    format: recordFormats.watchedPrograms
  },
  plainImage: { type: { kind: 'flag' }, isDerived: true, format: recordFormats.watchedPrograms },
  services: {
    type: choice(['none']),
    brief: 'none: `files:` such as /etc/frr/frr.conf start no service, because the image or `run:` does that',
    format: 2
  },
  boot: {
    type: choice(['init', 'program']),
    brief:
      'init: the program of a container image is the first process of a virtual machine (default: if it is an init such as systemd)',
    format: recordFormats.initMachines
  },
  service: {
    type: { kind: 'map', words: serviceWords },
    brief:
      'Makes the program a service of Compose: its health is checked, `up` starts it again after its end, and `exec` runs as its user',
    format: recordFormats.services
  }
}

/** What happens to an entity whose machine or host fails: it starts on another host, again on the same host, or never. */
export const restartPolicies = ['failover', 'on-failure', 'never'] as const
export type RestartPolicy = (typeof restartPolicies)[number]

/** Words from which `apply` decides where and when an entity runs. The record has the decisions, not these words. */
export interface PlacementWords {
  readonly on?: string
  readonly after?: readonly string[]
  readonly near?: readonly string[]
  readonly apart?: readonly string[]
  readonly restart?: RestartPolicy
}

export const placementWords: Words<PlacementWords> = {
  on: {
    type: text(() => true),
    brief: 'The host that runs it, by name or id',
    hasDefault: true,
    format: null
  },
  after: { type: names, brief: 'Machines that must run before `up` starts this one', format: null },
  near: {
    type: names,
    brief: 'Machines beside which it runs: on their host if it fits there, else close to it',
    format: null
  },
  apart: {
    type: names,
    brief: 'Machines that must run on other hosts than this one, also its own copies',
    format: null
  },
  restart: {
    type: choice(restartPolicies),
    brief:
      'After a failure of the machine or its host: failover to another host, on-failure on the same host, or never',
    hasDefault: true,
    format: null
  }
}

/** The values of `keep:`. With `until-change`, a changed machine begins with the files of its image again. */
export const keepValues = [true, 'until-change'] as const
export type Keep = (typeof keepValues)[number]
