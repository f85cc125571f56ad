/**
 * Makes system calls in the namespaces of a jail that this user has created, without starting a program there. All
 * functions throw SyscallError.
 */
import { closeSync, openSync, writeSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { loadLibrary, SyscallError } from '../libc.ts'

const library = loadLibrary(fileURLToPath(new URL(`enter-${process.arch}.so`, import.meta.url)))
const socketCall = library?.func('int open_route_socket(int users, int network)')
const settingCall = library?.func('int open_setting(int users, int network, const char *path)')
const mountCall = library?.func('int attach_mount(int users, int mounts, int detached, const char *path)')

/** False on processors without a compiled enter.c. */
export const canEnter: boolean = library !== null

/** Returns a socket of rtnetlink(7) for the network namespace of a process. The caller closes it. */
export function openRouteSocket(pid: number): number {
  return enter(pid, 'net', 'netlink socket', (users, network) => socketCall?.(users, network))
}

/** Writes a file below /proc/sys/net for the network namespace of a process. */
export function writeNetworkSetting(pid: number, path: string, value: string): void {
  const fd = enter(pid, 'net', `open ${path}`, (users, network) => settingCall?.(users, network, path))
  try {
    writeSync(fd, value)
  } finally {
    closeSync(fd)
  }
}

/** Attaches a detached mount at a path in the mount namespace of a process. */
export function attachMount(pid: number, detached: number, path: string): void {
  enter(pid, 'mnt', `mount ${path}`, (users, mounts) => mountCall?.(users, mounts, detached, path))
}

function enter(
  pid: number,
  kind: 'net' | 'mnt',
  name: string,
  call: (users: number, namespace: number) => unknown
): number {
  const fds: number[] = []
  try {
    for (const one of ['user', kind]) fds.push(openSync(`/proc/${pid}/ns/${one}`, 'r'))
    const result = call(...(fds as [number, number])) as number
    if (result < 0) throw new SyscallError(name, -result)
    return result
  } finally {
    for (const fd of fds) closeSync(fd)
  }
}
