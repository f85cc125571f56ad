/**
 * Puts the processes of machines into control groups (cgroups(7)). All machines of a VIOLIN share its processor time,
 * separately from the forwarder. A `netns` entity also has a memory group, which includes its files. The daemon mounts
 * the folders of the groups only where the kernel supports them.
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { removeGroup } from '#process/confinement/control-groups.ts'

/** Folder in the slice's jail that contains the VIOLIN's group in each hierarchy: `cpu` and `memory`, or `unified`. */
export const groupsFolder = '/groups'
const processorGroup = join(groupsFolder, 'cpu')
const memoryGroups = ['memory', 'unified'].map((name) => join(groupsFolder, name))
/** Minimum memory with which a jail starts, MiB. */
const leastMiB = 16

/** Returns the folder of the VIOLIN's processor group, if there is one. */
export function processorGroups(): readonly string[] {
  return existsSync(processorGroup) ? [processorGroup] : []
}

/** Limits the memory of an entity; null: only the limit of its VIOLIN applies. Returns the groups for its processes. */
export function limitMemory(entity: string, memoryMiB: number | null): readonly string[] {
  const group = memoryGroupOf(entity)
  if (group === null) return processorGroups()
  // The entity can see and change only the inner group, which is the root of its own cgroup namespace.
  const inner = join(group, 'inner')
  mkdirSync(inner, { recursive: true })
  const bytes = memoryMiB === null ? null : String(Math.max(leastMiB, memoryMiB) * 2 ** 20)
  const limits = [
    ['memory.max', bytes ?? 'max'],
    ['memory.swap.max', '0'],
    // Version 1 limits the sum of memory and swap, which must never be below the limit of memory.
    ['memory.memsw.limit_in_bytes', '-1'],
    ['memory.limit_in_bytes', bytes ?? '-1'],
    ['memory.memsw.limit_in_bytes', bytes ?? '-1']
  ] as const
  for (const [name, value] of limits)
    if (existsSync(join(group, name))) writeFileSync(join(group, name), value)
  return [...processorGroups(), inner]
}

/** Returns the file that counts the entity's killed programs; null: it has no memory group. */
export function killCounterPath(entity: string): string | null {
  const group = memoryGroupOf(entity)
  if (group === null) return null
  // Version 1 counts only in the group of the killed program.
  const paths = [join(group, 'memory.events'), join(group, 'inner', 'memory.oom_control')]
  return paths.find((path) => existsSync(path)) ?? null
}

/** Removes the memory group of an entity whose processes have ended. */
export async function removeMemoryGroup(entity: string): Promise<void> {
  const group = memoryGroupOf(entity)
  if (group !== null) await removeGroup(group)
}

function memoryGroupOf(entity: string): string | null {
  const parent = memoryGroups.find((path) => existsSync(path))
  return parent === undefined ? null : join(parent, `entity-${entity}`)
}
