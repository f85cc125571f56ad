/**
 * Creates and removes the control groups of this host's VIOLINs. Like the slices, the groups remain when the daemon
 * exits. A missing controller costs only its own limits. Without groups, as for a user without privileges,
 * only the number of processors of a slice can be limited.
 */
import {
  accessSync,
  chownSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync
} from 'node:fs'
import { availableParallelism, totalmem } from 'node:os'
import { join } from 'node:path'
import { programPath } from '#process/programs.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import {
  capacityMiB,
  type Controller,
  controllers,
  type GroupFile,
  type GroupLimits,
  groupName,
  type GroupPlan,
  type GroupSupport,
  hostGroupName,
  hostGroups,
  limitsProcessorTime,
  planGroups,
  planUnits,
  sliceUnit
} from '#core/run/control-groups.ts'
import { type OwnerPath, ownerPath, ownerPathIn, ownGroup } from '#core/run/owner-groups.ts'
import { readOrEmpty } from '#process/files/read.ts'
import { readProc } from '#process/process-id.ts'
import { groupsRoot, removeGroup, removeIfEmpty } from '#process/confinement/control-groups.ts'
import { memberList } from '#process/spawn.ts'
import { MemoryRanking } from './memory-ranking.ts'
import { canCreateScopes, Scopes } from './scopes.ts'

/**
 * Script that enters the groups before `--` and then executes the command after it, so that the command never runs
 * outside these groups.
 */
const enterGroups = 'while [ "$1" != -- ]; do echo 0 > "$1" || exit; shift; done; shift; exec "$@"'

const violinGroupPattern = /^[0-9a-f]{16}$/
/** The default of `pid_max` (proc_sys_kernel(5)). */
const defaultTasks = 32_768

/** Resource limits of a slice. */
export interface SliceGroup {
  /** Prefix of the slice's command, which applies the limits. */
  readonly prefix: readonly string[]
  /** Folders of the groups into which the slice puts its machines, by hierarchy. */
  readonly machines: ReadonlyMap<string, string>
}

/** For slices without limits. */
export const unbounded: SliceGroup = { prefix: [], machines: new Map() }

/** Returns which control groups the calling process can use on this machine. */
export function groupSupport(): GroupSupport {
  const isRoot = process.getuid?.() === 0
  const isVersion2 = existsSync(join(groupsRoot, 'cgroup.controllers')) && isWritable('.')
  const hasSystemd = isRoot && isVersion2 && canCreateScopes()
  return {
    isRoot,
    version1: controllers.filter(isWritable),
    // systemd enables the controllers that a unit needs.
    version2: isVersion2 ? controllersIn(hasSystemd ? 'cgroup.controllers' : 'cgroup.subtree_control') : null,
    hasSystemd,
    hasQuota: !lacksFile('cpu.shares', 'cpu.cfs_quota_us') && !lacksFile('cpu.weight', 'cpu.max'),
    memoryMiB: Math.floor(totalmem() / 2 ** 20),
    tasks: Math.min(kernelTasks('pid_max'), kernelTasks('threads-max'))
  }
}

function kernelTasks(setting: string): number {
  return Number(readOrEmpty(`/proc/sys/kernel/${setting}`)) || defaultTasks
}

/** Returns whether the kernel lacks an optional file of a controller: a group has its `usual` file, but not this one. */
export function lacksFile(usual: string, optional: string): boolean {
  const groups = existsSync(groupsRoot) ? readdirSync(groupsRoot) : []
  const group = groups.find((name) => existsSync(join(groupsRoot, name, usual)))
  return group !== undefined && !existsSync(join(groupsRoot, group, optional))
}

function controllersIn(file: string): readonly Controller[] {
  const names = readFileSync(join(groupsRoot, file), 'utf8').split(/\s/)
  return controllers.filter((controller) => names.includes(controller))
}

/** Returns whether a hierarchy is mounted, and not read-only as in most containers. */
function isWritable(hierarchy: string): boolean {
  try {
    accessSync(join(groupsRoot, hierarchy, 'cgroup.procs'), constants.W_OK)
    return true
  } catch {
    return false
  }
}

export class ControlGroups {
  readonly #host: HostId
  readonly #limits: () => GroupLimits
  readonly #ownerOf: (violin: ViolinId) => HostId | null
  /** A slice stays in the groups in which it started, even if its VIOLIN gets another owner. */
  readonly #owners = new Map<ViolinId, OwnerPath>()
  #support: GroupSupport | null = null
  readonly #scopes = new Scopes()
  readonly #ranking = new MemoryRanking(() => capacityMiB(this.#findSupport(), this.#limits()))

  constructor(
    host: HostId,
    limits: () => GroupLimits,
    ownerOf: (violin: ViolinId) => HostId | null = () => host
  ) {
    this.#host = host
    this.#limits = limits
    this.#ownerOf = ownerOf
  }

  /** Finds the groups of a slice that an earlier daemon started. */
  adopt(violin: ViolinId, pid: number): void {
    this.#owners.set(violin, ownerPathIn(readProc(pid, 'cgroup') ?? '', hostGroupName(this.#host)))
  }

  /**
   * Creates the groups of a VIOLIN, or applies the current limits to them. The slice's user may create subgroups. systemd
   * shows `name` for a slice that starts.
   */
  open(violin: ViolinId, user: number | null, name: string = groupName(violin)): SliceGroup {
    const owner = this.#owners.getOrInsertComputed(violin, () => ownerPath(this.#host, this.#ownerOf(violin)))
    const group = this.#create(violin, owner, user, name)
    const [memory, machines] = ['memory', 'cpu'].map(
      (kind) => group.machines.get('unified') ?? group.machines.get(kind)
    )
    const ownerName = owner.at(-1)
    if (ownerName !== undefined && memory !== undefined && machines !== undefined)
      this.#ranking.set(violin, { owner: ownerName, memory, machines })
    return group
  }

  #create(violin: ViolinId, owner: OwnerPath, user: number | null, name: string): SliceGroup {
    const limits = this.#limits()
    const place = { host: this.#host, violin, owner, all: [...this.#owners.values()] }
    const support = this.#findSupport()
    const affinity = (): readonly string[] => (limitsProcessorTime(support) ? [] : affinityCommand(limits))
    const units = planUnits(support, place, limits)
    if (units !== null && user !== null) {
      const machines = join(groupsRoot, units.folder, 'machines')
      const folders = [
        ['cpu', join(machines, 'vms')],
        ['unified', machines]
      ] as const
      return { prefix: [...this.#scopes.open(units, user, name), ...affinity()], machines: new Map(folders) }
    }
    const plan = planGroups(support, place, limits)
    if (plan !== null && isCreated(plan)) {
      const machines = new Map(Array.from(plan.machines, ([kind, group]) => [kind, join(groupsRoot, group)]))
      for (const folder of machines.values())
        if (user !== null)
          for (const path of [folder, join(folder, 'cgroup.procs'), memberList(folder)])
            chownSync(path, user, user)
      const tasks = plan.enter.map((group) => join(groupsRoot, group, 'cgroup.procs'))
      return { prefix: [programPath('sh'), '-c', enterGroups, 'sh', ...tasks, '--', ...affinity()], machines }
    }
    return { prefix: affinityCommand(limits), machines: new Map() }
  }

  /** Returns whether a VIOLIN is the only one of this host itself, so that its start has made the reserve necessary. */
  isOnlyOwn(violin: ViolinId): boolean {
    return [...this.#owners].every(([other, [name]]) => (name === ownGroup) === (other === violin))
  }

  /** Removes all groups of this host, whose slices have ended. */
  async removeAll(): Promise<void> {
    await this.removeOthers(new Set())
    if (this.#findSupport().hasSystemd) await this.#scopes.removeSlice(sliceUnit(this.#host))
  }

  /** Removes the groups of a VIOLIN whose processes have ended. */
  async remove(violin: ViolinId): Promise<void> {
    this.#owners.delete(violin)
    this.#ranking.set(violin, null)
    for (const parent of this.#folders()) await removeBelow(parent, (name) => name === groupName(violin))
  }

  /** Removes the groups that a killed daemon left, except those of the given VIOLINs. */
  async removeOthers(violins: ReadonlySet<ViolinId>): Promise<void> {
    const names = new Set(Array.from(violins, groupName))
    for (const parent of this.#folders()) await removeBelow(parent, (name) => !names.has(name))
  }

  /** Returns the support of this machine. systemd may not answer while the machine boots, so ask again until it does. */
  #findSupport(): GroupSupport {
    if (this.#support === null || (this.#support.version2 !== null && !this.#support.hasSystemd))
      this.#support = groupSupport()
    return this.#support
  }

  #folders(): readonly string[] {
    return hostGroups(this.#findSupport(), this.#host).map((group) => join(groupsRoot, group))
  }
}

/** Returns the prefix of a command that uses only as many processors as the operator permits. */
function affinityCommand({ cpus }: GroupLimits): readonly string[] {
  if (cpus === null) return []
  return [programPath('taskset'), '-c', `0-${Math.min(Math.ceil(cpus), availableParallelism()) - 1}`]
}

/** Removes the groups of ended VIOLINs, and each group above them that has no other VIOLIN. */
async function removeBelow(folder: string, hasEnded: (name: string) => boolean): Promise<void> {
  for (const name of subgroups(folder)) {
    if (!violinGroupPattern.test(name)) await removeBelow(join(folder, name), hasEnded)
    else if (hasEnded(name)) await removeGroup(join(folder, name))
  }
  if (subgroups(folder).length === 0) removeIfEmpty(folder)
}

function subgroups(folder: string): readonly string[] {
  if (!existsSync(folder)) return []
  return readdirSync(folder, { withFileTypes: true }).flatMap((one) => (one.isDirectory() ? one.name : []))
}

/** Creates the groups and writes their limits; returns false if the kernel permits none. */
function isCreated({ groups }: GroupPlan): boolean {
  try {
    for (const { folder, files } of groups) {
      mkdirSync(join(groupsRoot, folder), { recursive: true })
      for (const file of files) write(file)
    }
    return true
  } catch (error: unknown) {
    const { code } = error as NodeJS.ErrnoException
    // The hierarchy is read-only, as in a container.
    if (code === 'EROFS' || code === 'EACCES' || code === 'EPERM' || code === 'ENOENT' || code === 'EBUSY')
      return false
    throw error
  }
}

function write({ path, value }: GroupFile): void {
  try {
    writeFileSync(join(groupsRoot, path), value, { flag: 'r+' })
  } catch (error: unknown) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return
    // Running slices use more than the new limit: the former one stays in force until they use less.
    if (code !== 'EBUSY' || !path.startsWith('memory/')) throw error
  }
}
