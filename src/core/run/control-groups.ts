/**
 * Decides which control groups of the kernel (cgroups(7)) limit a VIOLIN on a host. One group contains all VIOLINs and
 * has the limits of the host's operator. Inside it, each VIOLIN has a group, with equal weight for processor time.
 * Inside a VIOLIN's group, each entity has one. In version 2 these groups belong to systemd: it creates a slice unit for
 * all VIOLINs, and a scope unit for each. So they are independent of the daemon's service, which can restart. Pure.
 */
import type { HostId, ViolinId } from '../base/ids.ts'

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
}

export interface GroupLimits {
  /** Number of VIOLINs on this host. */
  readonly violins: number
  /** Processors for all VIOLINs together; null: no limit. */
  readonly cpus: number | null
  readonly memoryMiB: number | null
  /** Memory of the entities of one owner, MiB. */
  readonly ownerMemoryMiB: number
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
  /** Contains the scopes of all VIOLINs of the host. */
  readonly slice: Unit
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

/** Returns the name of the slice unit that contains all VIOLINs of a host. */
export function sliceUnit(host: HostId): string {
  return `${hostGroupName(host)}.slice`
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
export function planUnits(
  support: GroupSupport,
  { host, violin }: { readonly host: HostId; readonly violin: ViolinId },
  limits: GroupLimits
): UnitPlan | null {
  if (!support.isRoot || support.version1.length > 0 || !support.hasSystemd) return null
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
  return { slice, scope, folder: `${sliceFolder(host)}/${scope.name}` }
}

/**
 * Returns the groups of a VIOLIN with those above them; null: the kernel enforces nothing, or {@link planUnits}
 * applies.
 */
export function planGroups(
  support: GroupSupport,
  { host, violin }: { readonly host: HostId; readonly violin: ViolinId },
  limits: GroupLimits
): GroupPlan | null {
  const parents = hostGroups(support, host)
  if (parents.length === 0) return null
  const name = groupName(violin)
  if (support.version1.length > 0) {
    const groups = support.version1.flatMap((controller, index) => {
      const parent = parents[index] as string
      const [above, own] = version1Files(controller, limits)
      return [group(parent, above), group(`${parent}/${name}`, own)]
    })
    // Only a VIOLIN's machines enter its group for processor time, so that its forwarder does not wait for them.
    const enter = support.version1.flatMap((controller, index) => {
      const parent = parents[index] as string
      if (controller === 'cpu') return limits.cpus === null ? [] : [parent]
      return [`${parent}/${name}`]
    })
    const machines = support.version1.flatMap((controller, index) =>
      controller === 'pids' ? [] : [[controller, `${parents[index]}/${name}`] as const]
    )
    return { groups, enter, machines: new Map(machines) }
  }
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
