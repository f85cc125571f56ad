/** Finds the `netns` machines whose memory limit the kernel of their host does not enforce. */
import { listFirst } from '../base/list-first.ts'
import { isNamespace } from '../spec/drivers.ts'
import { limitsPrograms } from '../spec/memory.ts'
import type { SpecEntity } from '../spec/spec.ts'
import { type GroupSupport, usableControllers } from './control-groups.ts'

/** Number of machines that one warning names. */
const maxNames = 3

export const memoryLimitGaps = ['root', 'groups'] as const
/** Why a host cannot give each machine a memory group. */
export type MemoryLimitGap = (typeof memoryLimitGaps)[number]

const causes: Readonly<Record<MemoryLimitGap, string>> = {
  root: 'its daemon does not run as root',
  groups: 'it has no control groups for the memory of machines'
}

/** Returns null if a host limits the memory of each `netns` machine. */
export function findMemoryLimitGap(support: GroupSupport): MemoryLimitGap | null {
  if (!support.isRoot) return 'root'
  const hasMachineGroups = support.version1.length > 0 || support.hasSystemd
  return hasMachineGroups && usableControllers(support).includes('memory') ? null : 'groups'
}

/** Returns whether a machine has a written limit that needs a memory group. A virtual machine needs none. */
export function needsMemoryGroup(entity: SpecEntity): boolean {
  return isNamespace(entity) && limitsPrograms(entity)
}

/** Returns the warning for the machines of one host; none if it enforces their limits. */
export function unlimitedMemoryWarnings(
  host: string,
  gap: MemoryLimitGap | null,
  entities: readonly SpecEntity[]
): string[] {
  const names = entities.filter(needsMemoryGroup).map(({ name }) => name)
  if (gap === null || names.length === 0) return []
  return [
    `${listFirst(names, maxNames)}: ${host} cannot enforce \`mem_limit\` or \`memory:\` on programs, because ${causes[gap]}; use \`driver: uml\` for a limit`
  ]
}
