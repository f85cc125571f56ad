/**
 * Decides the control groups between the group of a host and the groups of its VIOLINs. Pure.
 *
 *     own/             the VIOLINs of this host
 *     others/          leaves them a reserve
 *       OWNER/         the VIOLINs of another host
 */
import type { HostId } from '../base/ids.ts'
import { reserveOf } from '../layout/reserve.ts'

/** The names of these groups above one VIOLIN. Empty: its slice runs without them. */
export type OwnerPath = readonly string[]

export const ownGroup = 'own'
const othersGroup = 'others'

/**
 * Memory for the process of each further slice of an owner, MiB. It is near the usual size of that process. The maximum
 * would let an owner multiply its limit by starting VIOLINs.
 */
const furtherSliceMiB = 64

export interface OwnerGroup {
  readonly path: OwnerPath
  /** Number of VIOLINs in it. */
  readonly violins: number
  /** Null: no limit. */
  readonly memoryMiB: number | null
  readonly tasks: number
}

interface Capacity {
  /** Memory for all VIOLINs, MiB. */
  readonly memoryMiB: number
  /** Memory for an owner with one VIOLIN, MiB; null: the operator has set no limit. */
  readonly ownerMiB: number | null
  /** Processes and threads that the kernel permits. */
  readonly tasks: number
}

/** Returns the groups for a new slice. `owner` null: the record of its VIOLIN is missing. */
export function ownerPath(self: HostId, owner: HostId | null): OwnerPath {
  return owner === self ? [ownGroup] : [othersGroup, owner?.slice(-12) ?? 'unknown']
}

/** Returns the groups of a running slice, from its /proc/PID/cgroup. Units of systemd join the names with hyphens. */
export function ownerPathIn(groups: string, hostGroup: string): OwnerPath {
  const pattern = new RegExp(`/${hostGroup}[/-](${ownGroup}|${othersGroup}[/-]\\w+)`)
  return pattern.exec(groups)?.[1]?.split(/[/-]/) ?? []
}

/** Returns the groups of a path with their limits, the outer one first. `all`: the path of each slice of the host. */
export function ownerGroups(owner: OwnerPath, all: readonly OwnerPath[], capacity: Capacity): OwnerGroup[] {
  const { memoryMiB, ownerMiB, tasks } = capacity
  const needsReserve = all.some(([name]) => name === ownGroup)
  return owner.map((name, depth) => {
    const path = owner.slice(0, depth + 1)
    const violins = all.filter((other) => other[depth] === name).length
    if (name === othersGroup)
      return {
        path,
        violins,
        memoryMiB: needsReserve ? memoryMiB - reserveOf(memoryMiB) : null,
        tasks: tasks - reserveOf(tasks)
      }
    return {
      path,
      violins,
      memoryMiB: ownerMiB === null ? null : ownerMiB + (violins - 1) * furtherSliceMiB,
      // One reserve is for the host, and one for the other owners.
      tasks: tasks - 2 * reserveOf(tasks)
    }
  })
}

/**
 * Returns the owner whose programs the kernel should kill first; null: memory is not short, or has one owner. The host's
 * reserve does not count. `takenMiB`: by the names of the owners' groups. `availableMiB`: of the whole computer.
 */
export function firstToYieldMemory(
  takenMiB: ReadonlyMap<string, number>,
  capacityMiB: number,
  availableMiB: number
): string | null {
  const freeMiB = Math.min(
    availableMiB,
    [...takenMiB.values()].reduce((left, mib) => left - mib, capacityMiB)
  )
  // Programs allocate faster than the daemon checks, so the order is set early.
  if (takenMiB.size < 2 || freeMiB > capacityMiB / 2) return null
  const counted = (owner: string): number =>
    (takenMiB.get(owner) ?? 0) - (owner === ownGroup ? reserveOf(capacityMiB) : 0)
  return [...takenMiB.keys()].toSorted((a, b) => counted(b) - counted(a))[0] ?? null
}
