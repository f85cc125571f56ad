/** Builds commands that create and enter user namespaces with many ids, which bubblewrap cannot create. */
import { readlinkSync } from 'node:fs'

/** The content of `uid_map` and `gid_map` (user_namespaces(7)). */
export interface IdMap {
  readonly users: string
  readonly groups: string
  /** The programs newuidmap and newgidmap, which an ordinary user needs; absent: the caller may write the maps. */
  readonly writers?: readonly [users: string, groups: string]
}

/** A slice inherits a user namespace with the ids of its machines as this descriptor, above those of its sockets. */
export const usersDescriptor = 32

/** Returns a map that is the same for users and groups. */
export function commonMap(lines: string): IdMap {
  return { users: lines, groups: lines }
}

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
export function openUsersScript(busybox: string, map: IdMap, owner: number | null): string {
  const become = owner === null ? '' : `${busybox} nsenter -G ${owner} -S ${owner} `
  const write = (file: string, lines: string, writer: string | undefined): string =>
    writer === undefined
      ? `echo '${lines}' >/proc/$holder/${file}`
      : `${writer} $holder ${lines.replaceAll('\n', ' ')}`
  // Only a process outside of the namespace may write such a map, so another one holds the namespace meanwhile.
  return `{ holder=$(${become}${busybox} unshare -U ${busybox} sh -c 'echo $$; exec ${busybox} sleep 600 >&- 2>&-' &) &&
[ -n "$holder" ] && ${write('uid_map', map.users, map.writers?.[0])} && ${write('gid_map', map.groups, map.writers?.[1])} &&
command exec ${usersDescriptor}</proc/$holder/ns/user
status=$?; [ -z "$holder" ] || kill -9 $holder; [ $status = 0 ]; }`
}

/** Returns the start of a command that runs as root of a new user namespace. Arguments as for {@link openUsersScript}. */
export function inNewUsers(busybox: string, map: IdMap, owner: number | null): string[] {
  const enter = inUsers(busybox, `/proc/self/fd/${usersDescriptor}`).join(' ')
  const close = `${busybox} sh -c 'exec "$@" ${usersDescriptor}<&-' sh`
  return [busybox, 'sh', '-c', `${openUsersScript(busybox, map, owner)} && exec ${enter} ${close} "$@"`, 'sh']
}

/** Returns the start of a command that runs as root of an existing user namespace. */
export function inUsers(busybox: string, namespace: string): string[] {
  return [busybox, 'nsenter', `-U${namespace}`, '--']
}
