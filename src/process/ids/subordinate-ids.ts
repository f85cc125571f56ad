/**
 * The user and group ids of machines with `users:`. Root of such a machine is the user of its slice, as in every `netns`
 * machine. A root daemon gives it a block of host ids that follows from that user, so the owner of a folder determines them.
 * The machines of an ordinary user have that user's subordinate ids.
 */
import { readFileSync } from 'node:fs'
import { userInfo } from 'node:os'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { readOrEmpty } from '../files/read.ts'
import { busyboxPath } from '../guest-system.ts'
import { findProgram, installRemedy } from '../programs.ts'
import { runSync } from '../spawn.ts'
import { firstGrantedId } from './id-ranges.ts'
import { commonMap, type IdMap, openUsersScript } from './user-namespace.ts'

/** Number of user ids of a machine with `users:`, including root. It has as many group ids. */
export const machineIds = 65_536

export interface IdRange {
  readonly first: number
  readonly last: number
}

/** The users of slices that have a block. Above the ids of users and containers (subuid(5)). */
export const blockOwners: IdRange = { first: 0x7000_0000, last: 0x70ff_ffff }
/** The blocks end below the special ids, and below those that systemd reserves for foreign images (0x7ffe0000). */
export const blockCount = 3_838
const blocks: IdRange = { first: blockOwners.last + 1, last: blockOwners.last + blockCount * machineIds }

/** Time limit for the trial of an ordinary user's ids. */
const trialTimeoutMs = 10_000
/** Maps that this process has used once. A daemon asks often, and a trial starts five programs. */
const workingMaps = new Set<string>()

/** Maps with the id of an ordinary user and the subordinate ones. */
export interface GrantedIds {
  /** All ids keep their numbers. */
  readonly unchanged: IdMap
  /** The ids of a machine. */
  readonly asRoot: IdMap
}

/** Returns whether this process can give ids to machines. */
export function hasSubordinateIds(): boolean {
  return idsProblem() === null
}

/** Returns why it cannot; null: it can. */
export function idsProblem(): Diagnosis | null {
  if (process.getuid?.() !== 0) {
    const found = findGrantedIds()
    return 'detail' in found ? found : null
  }
  const all = { first: blockOwners.first, last: blocks.last }
  if (isMapped(all, 'uid_map') && isMapped(all, 'gid_map')) return null
  return { detail: 'this container has too few ids', remedy: 'run the daemon where it has all user ids' }
}

/** Returns the ids of this ordinary user; null: there are none that work. */
export function grantedIds(): GrantedIds | null {
  const found = findGrantedIds()
  return 'detail' in found ? null : found
}

function findGrantedIds(): GrantedIds | Diagnosis {
  const uid = process.getuid?.() as number
  const gid = process.getgid?.() as number
  const name = userName() ?? String(uid)
  const count = machineIds - 1
  const [user, group] = ['/etc/subuid', '/etc/subgid'].map((path) =>
    firstGrantedId(readOrEmpty(path), [name, String(uid)], count)
  )
  if (user == null || group == null)
    return {
      detail: `${name} has no range of ${machineIds} ids in /etc/subuid and /etc/subgid`,
      remedy: 'ask root to add them with `usermod --add-subuids` and `--add-subgids`'
    }
  const newuidmap = findProgram('newuidmap')
  const newgidmap = findProgram('newgidmap')
  if (newuidmap === null || newgidmap === null)
    return { detail: 'newuidmap is not installed', remedy: installRemedy('newuidmap') }
  const writers = [newuidmap, newgidmap] as const
  const asRoot = {
    users: `0 ${uid} 1\n1 ${user} ${count}`,
    groups: `0 ${gid} 1\n1 ${group} ${count}`,
    writers
  }
  const unchanged = {
    users: `${uid} ${uid} 1\n${user} ${user} ${count}`,
    groups: `${gid} ${gid} 1\n${group} ${group} ${count}`,
    writers
  }
  return tryMap(asRoot) ?? { asRoot, unchanged }
}

/** The writers are set-user-ID programs, so they fail in a process that may gain no privileges. */
function tryMap(map: IdMap): Diagnosis | null {
  const script = openUsersScript(busyboxPath, map, null)
  if (workingMaps.has(script)) return null
  try {
    runSync(busyboxPath, ['sh', '-c', script], trialTimeoutMs)
    workingMaps.add(script)
    return null
  } catch (error: unknown) {
    const [said = ''] = ((error as { readonly stderr?: string }).stderr ?? '').split('\n')
    return {
      detail: `the subordinate ids cannot be used (${said || 'newuidmap failed'})`,
      remedy: 'start the daemon with the primary group of its user, and without NoNewPrivileges'
    }
  }
}

function userName(): string | null {
  try {
    return userInfo().username
  } catch {
    // The user has no account, as in a container or in the jail of a slice.
    return null
  }
}

/** Returns whether this user namespace maps a whole range. */
export function isMapped(ids: IdRange, map: 'uid_map' | 'gid_map'): boolean {
  return readFileSync(`/proc/self/${map}`, 'utf8')
    .trim()
    .split('\n')
    .some((line) => {
      const [from, , count] = line.trim().split(/\s+/).map(Number)
      return from !== undefined && count !== undefined && from <= ids.first && from + count > ids.last
    })
}

/** Returns the first id of the block that an id owns or is part of; null: there is none. */
export function blockOf(id: number): number | null {
  if (id >= blocks.first && id <= blocks.last) return id - (id % machineIds)
  if (id < blockOwners.first || id > blockOwners.last) return null
  return blocks.first + ((id - blockOwners.first) % blockCount) * machineIds
}

/** Returns the map of a user namespace with a slice's user and its block (user_namespaces(7)); null: it has no block. */
export function idMapOf(user: number): IdMap | null {
  const block = user <= blockOwners.last && hasSubordinateIds() ? blockOf(user) : null
  return block === null ? null : commonMap(`0 ${user} 1\n1 ${block + 1} ${machineIds - 1}`)
}

/** The map of a namespace inside of that one, with the same ids. A line cannot span two lines of the outer map. */
export const nestedIdMap: IdMap = commonMap(`0 0 1\n1 1 ${machineIds - 1}`)
