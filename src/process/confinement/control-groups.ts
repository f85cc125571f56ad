/** Reads and removes control groups of the kernel (cgroups(7)). */
import { existsSync, readdirSync, rmdirSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { programPath } from '../programs.ts'
import { run } from '../spawn.ts'

export const groupsRoot = '/sys/fs/cgroup'
/** Time for the processes of a group to leave it after they were killed. */
export const emptyTimeoutMs = 2_000
export const pollMs = 10
/** Folder in which `systemctl set-property --runtime` stores properties (systemd.unit(5)). */
const runtimeProperties = '/run/systemd/system.control'

/** Returns the folders of a group in all hierarchies of this machine. */
export function groupsNamed(name: string): readonly string[] {
  const hierarchies = existsSync(groupsRoot) ? ['.', ...readdirSync(groupsRoot)] : []
  return hierarchies.map((hierarchy) => join(groupsRoot, hierarchy, name)).filter(existsSync)
}

/** Removes a group with its subgroups; returns false if processes are in it, or other subgroups. */
export async function removeGroup(folder: string): Promise<boolean> {
  const end = performance.now() + emptyTimeoutMs
  while (!removeIfEmpty(folder)) {
    if (performance.now() > end) return false
    await new Promise((resolve) => setTimeout(resolve, pollMs))
  }
  return true
}

/** Removes a group as {@link removeGroup} does, but without waiting for its processes. */
export function removeIfEmpty(folder: string): boolean {
  try {
    for (const entry of readdirSync(folder, { withFileTypes: true }))
      if (entry.isDirectory() && !removeIfEmpty(join(folder, entry.name))) return false
    rmdirSync(folder)
    return true
  } catch (error: unknown) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return true
    if (code === 'EBUSY' || code === 'ENOTEMPTY') return false
    throw error
  }
}

/** Stops a slice unit of systemd, which would stay active without processes, with the units in it. Removes their properties. */
export async function removeSliceUnit(name: string): Promise<void> {
  await run(programPath('systemctl'), ['stop', name])
  // `systemctl revert` would also make systemd reload all units of the machine.
  const innerPrefix = name.replace(/\.slice$/, '-')
  for (const entry of existsSync(runtimeProperties) ? readdirSync(runtimeProperties) : [])
    if (entry === `${name}.d` || entry.startsWith(innerPrefix))
      await rm(join(runtimeProperties, entry), { recursive: true, force: true })
}
