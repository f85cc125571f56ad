/** Finds and removes the control groups of a host, which are named after its id. */
import { globSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HostId } from '#core/base/ids.ts'
import { hostGroupName, sliceFolder } from '#core/run/control-groups.ts'
import { readOrEmpty } from '../files/read.ts'
import { emptyTimeoutMs, groupsNamed, pollMs, removeGroup, removeSliceUnit } from './control-groups.ts'

/** Returns the folders of the groups that the daemon of a host created. */
export function groupsOfHost(host: HostId): readonly string[] {
  return [hostGroupName(host), sliceFolder(host)].flatMap(groupsNamed)
}

/** Removes a group whose processes have ended. Those of systemd are units that it has to stop. */
export async function removeControlGroup(folder: string): Promise<void> {
  const name = basename(folder)
  if (!name.endsWith('.slice')) {
    await removeGroup(folder)
    return
  }
  await removeSliceUnit(name)
}

/**
 * Removes the groups of an id that this host has given up. All stay if a process keeps running in one of them, because a
 * clone shares them with an original on the same computer.
 */
export async function removeUnusedGroups(host: HostId): Promise<void> {
  const groups = groupsOfHost(host)
  const end = performance.now() + emptyTimeoutMs
  while (groups.some(hasProcesses)) {
    if (performance.now() > end) return
    await sleep(pollMs)
  }
  await Promise.all(groups.map(removeControlGroup))
}

function hasProcesses(folder: string): boolean {
  return globSync(join(folder, '**/cgroup.procs')).some((path) => readOrEmpty(path) !== '')
}
