/**
 * Decides which control groups of the kernel (cgroups(7)) limit a VIOLIN on a host. One group contains all VIOLINs and
 * has the limits of the host's operator. Inside it, each owner has a group (owner-groups.ts). Inside that, each VIOLIN
 * has one, with equal weight for processor time. Inside a VIOLIN's group, each entity has one. In version 2 these groups
 * belong to systemd: it creates a scope unit for each VIOLIN, and slice units above it. So they are independent of the
 * daemon's service, which can restart. Pure.
 */
import type { HostId, ViolinId } from '../base/ids.ts'
import { type OwnerGroup, ownerGroups, type OwnerPath } from './owner-groups.ts'

export const controllers = ['cpu', 'memory', 'pids'] as const
export type Controller = (typeof controllers)[number]

/** Processes and threads of one VIOLIN on a host: half of what Linux permits by default. */
export const maxTasks = 16_384
/** Maximum memory of a slice's own process, without its entities, MiB. */
export const sliceOverheadMiB = 256
/** Extra memory for the process of a virtual machine, as a share of the machine's memory. */
const machineOverhead = 1 / 8
/** Weight of a process, or of a group, for processor time. */
const standardShares = 1_024
/** The same in version 2, and its maximum. */
const weights = { standard: 100, max: 10_000 } as const
/** The kernel measures processor time in periods of this length, µs. */
const periodUs = 100_000

/** What this machine offers to the daemon. */
export interface GroupSupport {
  readonly isRoot: boolean
  /** Controllers with a hierarchy of their own (version 1). */
  readonly version1: readonly Controller[]
  /** Controllers that new groups of version 2 get; null: it is not mounted. */
  readonly version2: readonly Controller[] | null
  /** This process can create units of systemd. */
  readonly hasSystemd: boolean
  /** The `cpu` controller can limit processor time, not only share it (CONFIG_CFS_BANDWIDTH). */
  readonly hasQuota: boolean
  readonly memoryMiB: number
  /** Processes and threads that the kernel permits. */
  readonly tasks: number
}

export interface GroupLimits {
  /** Number of VIOLINs on this host. */
  readonly violins: number
  /** Processors for all VIOLINs together; null: no limit. */
  readonly cpus: number | null
  readonly memoryMiB: number | null
  /** Memory of the entities of one owner, MiB. */
  readonly ownerMemoryMiB: number
  /** Whether the operator has set that limit. The default limits each VIOLIN, but not their sum. */
  readonly isOwnerMemorySet?: boolean
}

/** The place of a VIOLIN among the groups of a host. */
interface GroupPlace {
  readonly host: HostId
  readonly violin: ViolinId
  readonly owner: OwnerPath
  /** The owner of each slice of the host, including this one. */
  readonly all: readonly OwnerPath[]
}

/** A file of the kernel, and what to write to it. A kernel without the file's feature lacks the file. */
export interface GroupFile {
  readonly path: string
  readonly value: string
}

/** Groups to create in this order, each with its files. Paths are relative to the folder of all hierarchies. */
export interface GroupPlan {
  readonly groups: readonly { readonly folder: string; readonly files: readonly GroupFile[] }[]
  /** The groups that the processes of the slice enter. */
  readonly enter: readonly string[]
  /** The groups into which the slice puts its machines, by hierarchy: `cpu` and `memory`. */
  readonly machines: ReadonlyMap<string, string>
}

/** A unit of systemd with the properties that limit it (systemd.resource-control(5)). */
export interface Unit {
  readonly name: string
  readonly properties: readonly string[]
}

/** Units to create for a VIOLIN with systemd. */
export interface UnitPlan {
  /** The units above the scope, from the host's to the owner's. */
  readonly slices: readonly Unit[]
  readonly scope: Unit
  /** The scope's group, relative to the folder of all hierarchies. */
  readonly folder: string
}

/** Returns the controllers that limit the VIOLINs of this host. */
export function usableControllers({ isRoot, version1, version2 }: GroupSupport): readonly Controller[] {
  if (!isRoot) return []
  return version1.length > 0 ? version1 : (version2 ?? [])
}

/** Returns whether a group can enforce the operator's `cpus`. */
export function limitsProcessorTime(support: GroupSupport): boolean {
  return support.hasQuota && usableControllers(support).includes('cpu')
}

/** Returns the name of the group that contains all VIOLINs of a host. */
export function hostGroupName(host: HostId): string {
  return `violin-${host.slice(-12)}`
}

/**
 * Returns the group of the slice unit that contains all VIOLINs of a host. In the name of a slice unit, each hyphen
 * separates it from the slice that contains it.
 */
export function sliceFolder(host: HostId): string {
  return `violin.slice/${sliceUnit(host)}`
}

/** Returns the name of the slice unit that contains all VIOLINs of a host, or those of an owner. */
export function sliceUnit(host: HostId, owner: OwnerPath = []): string {
  return `${[hostGroupName(host), ...owner].join('-')}.slice`
}

/** Returns the folders of all groups of this host's VIOLINs, without those of systemd, which it removes itself. */
export function hostGroups(support: GroupSupport, host: HostId): readonly string[] {
  const name = hostGroupName(host)
  if (!support.isRoot) return []
  if (support.version1.length > 0) return support.version1.map((controller) => `${controller}/${name}`)
  return support.version2 !== null && !support.hasSystemd ? [name] : []
}

/** Returns the name of a VIOLIN's group. */
export function groupName(violin: ViolinId): string {
  return violin.slice(0, 16)
}

/** Returns the units of a VIOLIN; null: this host creates its groups without systemd. */
export function planUnits(support: GroupSupport, place: GroupPlace, limits: GroupLimits): UnitPlan | null {
  if (!support.isRoot || support.version1.length > 0 || !support.hasSystemd) return null
  const { host, violin } = place
  const { cpus, memoryMiB } = limits
  const name = hostGroupName(host)
  const slice = {
    name: sliceUnit(host),
    properties: [
      `CPUQuota=${cpus === null ? '' : `${Math.round(cpus * 100)}%`}`,
      `MemoryMax=${bytesOf(memoryMiB) ?? 'infinity'}`
    ]
  }
  const scope = {
    name: `${name}-${groupName(violin)}.scope`,
    // Programs would exceed each limit of memory by the size of the swap space.
    properties: [`MemoryMax=${bytesOf(violinMemoryMiB(limits))}`, 'MemorySwapMax=0', `TasksMax=${maxTasks}`]
  }
  const owners = groupsAbove(support, place, limits).map((one) => ({
    name: sliceUnit(host, one.path),
    properties: [
      `CPUWeight=${Math.min(weights.standard * one.violins, weights.max)}`,
      `MemoryMax=${bytesOf(one.memoryMiB) ?? 'infinity'}`,
      `TasksMax=${one.tasks}`
    ]
  }))
  const folder = [sliceFolder(host), ...owners.map((one) => one.name), scope.name].join('/')
  return { slices: [slice, ...owners], scope, folder }
}

/** Returns the memory for all VIOLINs of a host. */
export function capacityMiB(support: GroupSupport, limits: GroupLimits): number {
  return Math.min(limits.memoryMiB ?? Infinity, support.memoryMiB)
}

function groupsAbove(support: GroupSupport, { owner, all }: GroupPlace, limits: GroupLimits): OwnerGroup[] {
  return ownerGroups(owner, all, {
    memoryMiB: capacityMiB(support, limits),
    ownerMiB: limits.isOwnerMemorySet === true ? violinMemoryMiB(limits) : null,
    tasks: support.tasks
  })
}

/**
 * Returns the groups of a VIOLIN with those above them; null: the kernel enforces nothing, or {@link planUnits}
 * applies.
 */
export function planGroups(support: GroupSupport, place: GroupPlace, limits: GroupLimits): GroupPlan | null {
  const parents = hostGroups(support, place.host)
  if (parents.length === 0) return null
  if (support.version1.length > 0) return planVersion1(support, place, limits)
  // Without systemd, only the operator's limits apply in version 2.
  const [parent] = parents as [string]
  const { cpus, memoryMiB } = limits
  if (cpus === null && memoryMiB === null) return null
  const files = [
    ['cpu.max', `${quotaUs(cpus) ?? 'max'} ${periodUs}`],
    ['memory.max', bytesOf(memoryMiB) ?? 'max'],
    ['memory.swap.max', memoryMiB === null ? 'max' : '0']
  ] as const
  return { groups: [group(parent, files)], enter: [parent], machines: new Map() }
}

function planVersion1(support: GroupSupport, place: GroupPlace, limits: GroupLimits): GroupPlan {
  const groups: GroupPlan['groups'][number][] = []
  const enter: string[] = []
  const machines = new Map<string, string>()
  for (const controller of support.version1) {
    const parent = `${controller}/${hostGroupName(place.host)}`
    // Processor time is shared between VIOLINs, not between owners.
    const owners = (controller === 'cpu' ? [] : groupsAbove(support, place, limits)).map((one) =>
      group([parent, ...one.path].join('/'), ownerFiles(controller, one))
    )
    const folder = `${owners.at(-1)?.folder ?? parent}/${groupName(place.violin)}`
    const [above, own] = version1Files(controller, limits)
    groups.push(group(parent, above), ...owners, group(folder, own))
    // Only a VIOLIN's machines enter its group for processor time, so that its forwarder does not wait for them.
    if (controller !== 'cpu') enter.push(folder)
    else if (limits.cpus !== null) enter.push(parent)
    if (controller !== 'pids') machines.set(controller, folder)
  }
  return { groups, enter, machines }
}

function ownerFiles(controller: Controller, { memoryMiB, tasks }: OwnerGroup): Files {
  return controller === 'pids'
    ? [['pids.max', String(tasks)]]
    : [['memory.limit_in_bytes', bytesOf(memoryMiB) ?? '-1']]
}

/**
 * Returns the files of the group of all VIOLINs (`above`), and of the group of one VIOLIN (`own`). New groups have
 * equal weights.
 */
function version1Files(controller: Controller, limits: GroupLimits): readonly [above: Files, own: Files] {
  const { violins, cpus, memoryMiB } = limits
  switch (controller) {
    case 'cpu':
      return [
        [
          // The machines of a VIOLIN together weigh as much as a process of the host.
          ['cpu.shares', String(standardShares * violins)],
          ['cpu.cfs_quota_us', String(quotaUs(cpus) ?? -1)]
        ],
        []
      ]
    case 'memory':
      return [
        [['memory.limit_in_bytes', bytesOf(memoryMiB) ?? '-1']],
        [
          ['memory.limit_in_bytes', String(bytesOf(violinMemoryMiB(limits)))],
          // A group at its limit then uses no swap, even without swap accounting. New subgroups inherit this.
          ['memory.swappiness', '0']
        ]
      ]
    case 'pids':
      return [[], [['pids.max', String(maxTasks)]]]
  }
}

type Files = readonly (readonly [name: string, value: string])[]

function group(folder: string, files: Files): GroupPlan['groups'][number] {
  return { folder, files: files.map(([name, value]) => ({ path: `${folder}/${name}`, value })) }
}

/**
 * Returns the memory limit of one VIOLIN, with its own processes. An owner may use all of their memory for one VIOLIN.
 */
function violinMemoryMiB({ ownerMemoryMiB }: GroupLimits): number {
  return sliceOverheadMiB + Math.ceil(ownerMemoryMiB * (1 + machineOverhead))
}

function quotaUs(cpus: number | null): number | null {
  return cpus === null ? null : Math.round(cpus * periodUs)
}

function bytesOf(memoryMiB: number | null): string | null {
  return memoryMiB === null ? null : String(memoryMiB * 2 ** 20)
}
