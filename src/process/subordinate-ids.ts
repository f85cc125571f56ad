/**
 * The user and group ids of machines with `users:`. Root of such a machine is the user of its slice, as in every `netns`
 * machine. Its other ids are a block of host ids that follows from that user, so the owner of a folder determines them.
 */
import { readFileSync, readlinkSync } from 'node:fs'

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

/** A slice inherits a user namespace with its user and its block as this descriptor, above those of its sockets. */
export const usersDescriptor = 32

/** Returns whether this process can give blocks to slices. Root of a container usually has too few ids. */
export function hasSubordinateIds(): boolean {
  const all = { first: blockOwners.first, last: blocks.last }
  return process.getuid?.() === 0 && isMapped(all, 'uid_map') && isMapped(all, 'gid_map')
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
export function idMapOf(user: number): string | null {
  const block = user <= blockOwners.last && hasSubordinateIds() ? blockOf(user) : null
  return block === null ? null : `0 ${user} 1\n1 ${block + 1} ${machineIds - 1}`
}

/** The map of a namespace inside of that one, with the same ids. A line cannot span two lines of the outer map. */
export const nestedIdMap: string = `0 0 1\n1 1 ${machineIds - 1}`

/** Returns the path of the namespace that this slice has inherited; null: it has none. */
export function inheritedUsers(): string | null {
  const path = `/proc/${process.pid}/fd/${usersDescriptor}`
  try {
    return readlinkSync(path).startsWith('user:[') ? path : null
  } catch {
    return null
  }
}

/**
 * Returns shell commands that create a user namespace with a map, and open it as {@link usersDescriptor}. They fail if
 * the kernel refuses. `owner`: the user to whom root gives it; null: it belongs to the caller.
 */
export function openUsersScript(busybox: string, map: string, owner: number | null): string {
  const become = owner === null ? '' : `${busybox} nsenter -G ${owner} -S ${owner} `
  // Only a process outside of the namespace may write such a map, so another one holds the namespace meanwhile.
  return `{ holder=$(${become}${busybox} unshare -U ${busybox} sh -c 'echo $$; exec ${busybox} sleep 600 >&- 2>&-' &) &&
[ -n "$holder" ] && echo '${map}' >/proc/$holder/uid_map && echo '${map}' >/proc/$holder/gid_map &&
command exec ${usersDescriptor}</proc/$holder/ns/user
status=$?; [ -z "$holder" ] || kill -9 $holder; [ $status = 0 ]; }`
}

/** Returns the start of a command that runs as root of a new user namespace. Arguments as for {@link openUsersScript}. */
export function inNewUsers(busybox: string, map: string, owner: number | null): string[] {
  const enter = inUsers(busybox, `/proc/self/fd/${usersDescriptor}`).join(' ')
  const close = `${busybox} sh -c 'exec "$@" ${usersDescriptor}<&-' sh`
  return [busybox, 'sh', '-c', `${openUsersScript(busybox, map, owner)} && exec ${enter} ${close} "$@"`, 'sh']
}

/** Returns the start of a command that runs as root of an existing user namespace. */
export function inUsers(busybox: string, namespace: string): string[] {
  return [busybox, 'nsenter', `-U${namespace}`, '--']
}
