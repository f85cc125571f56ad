/**
 * Makes system calls in the namespaces of a jail, without starting a program there. The caller is root, or the user who
 * has created the jail. It closes the descriptors that it gets. All functions throw SyscallError.
 */
import { closeSync, openSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { errno, loadLibrary, SyscallError } from '../libc.ts'
import { openUserNamespace } from '../namespace-owner.ts'
import { socketArguments } from '../sockets/socket.ts'
import { AF_NETLINK, netlinkProtocol } from './netlink.ts'

const library = loadLibrary(fileURLToPath(new URL(`enter-${process.arch}.so`, import.meta.url)))
const networkCall = library?.func('int create_network()')
const socketCall = library?.func(
  'int open_socket(int users, int network, int domain, int type, int protocol)'
)
const settingsCall = library?.func(
  'int write_settings(int users, int network, const void *list, void *differed, const char *jailProc)'
)
const tunCall = library?.func('int open_tun_device(int users, int network)')
const sysfsCall = library?.func('int open_sysfs(int users, int network)')
const mountCall = library?.func('int attach_mount(int users, int mounts, int detached, const char *path)')
const bindCall = library?.func('int open_bind(const char *folder, const void *attributes)')
const SOCK_RAW = 3
const MOUNT_ATTR = { RDONLY: 1n, NOSUID_NODEV: 6n, IDMAP: 0x100000n } as const
const MS_PRIVATE = 0x40000n

/** False on processors without a compiled enter.c. */
export const canEnter: boolean = library !== null

/** The folders of sysfs that list only the interfaces of one network namespace. */
export const networkFolders: readonly string[] = ['class/net', 'devices/virtual/net']

/** Returns a new network namespace in a user namespace of its own. The caller has all capabilities there, and no jail has any. */
export function createNetwork(): number {
  return resultOf('create a network namespace', networkCall?.())
}

export function openNetlinkSocket(network: number, protocol: keyof typeof netlinkProtocol = 'route'): number {
  return enter(network, 'netlink socket', (users) =>
    socketCall?.(users, network, AF_NETLINK, SOCK_RAW, netlinkProtocol[protocol])
  )
}

export function openIpSocket(network: number, protocol: 'tcp' | 'udp', ipv6: boolean): number {
  return enter(network, 'socket', (users) => socketCall?.(users, network, ...socketArguments(protocol, ipv6)))
}

/** Opens /dev/net/tun, so that its interface is created in a network namespace. */
export function openTunDevice(network: number): number {
  return enter(network, 'open /dev/net/tun', (users) => tunCall?.(users, network))
}

/**
 * Returns a detached mount with the {@link networkFolders} of a network namespace. A whole sysfs lists all devices of the
 * host, and the kernel permits no new one in a jail that has none. So the caller must be outside of the jail.
 */
export function openNetworkSysfs(network: number): number {
  return enter(network, 'mount sysfs', (users) => sysfsCall?.(users, network))
}

/**
 * Writes files below /proc/sys/net for a network namespace. Skips those that the kernel lacks, and values that it refuses.
 * Returns for each setting whether it had another value. `pid`: the first process of the namespace's jail, if it has one.
 */
export function writeNetworkSettings(
  network: number,
  settings: readonly (readonly [name: string, value: string | number])[],
  pid?: number
): boolean[] {
  const list = settings.map(([name, value]) => `${name}\0${value}\n\0`).join('')
  const differed = Buffer.alloc(settings.length + 1)
  const jailProc = pid === undefined ? null : `/proc/${pid}/root/proc`
  enter(network, 'write to /proc/sys/net', (users) =>
    settingsCall?.(users, network, Buffer.from(`${list}\0`), differed, jailProc)
  )
  return settings.map((_, index) => differed[index] === 1)
}

/**
 * Returns a detached mount of a file, or of a folder and the mounts in it, without devices and set-ID programs. Fails if the
 * path has a link. Only root can give `users`: each id of the disk then is that id of this user namespace (mount_setattr(2)).
 */
export function openBind(folder: string, isReadOnly: boolean, users: number | null): number {
  const flags =
    MOUNT_ATTR.NOSUID_NODEV | (isReadOnly ? MOUNT_ATTR.RDONLY : 0n) | (users === null ? 0n : MOUNT_ATTR.IDMAP)
  // struct mount_attr {attr_set, attr_clr, propagation, userns_fd}
  const attributes = BigUint64Array.of(flags, 0n, MS_PRIVATE, BigInt(users ?? 0))
  return resultOf(`mount ${folder}`, bindCall?.(folder, attributes))
}

/** Attaches a detached mount at a path in the mount namespace of a process. */
export function attachMount(pid: number, detached: number, path: string): void {
  const mounts = openSync(`/proc/${pid}/ns/mnt`, 'r')
  try {
    enter(mounts, `mount ${path}`, (users) => mountCall?.(users, mounts, detached, path))
  } finally {
    closeSync(mounts)
  }
}

function enter(namespace: number, name: string, call: (users: number) => unknown): number {
  // Root has the capabilities already, and must not put a process into the user namespace of a guest.
  const users = process.getuid?.() === 0 ? null : openUserNamespace(namespace)
  try {
    return resultOf(name, call(users ?? -1))
  } finally {
    if (users !== null) closeSync(users)
  }
}

function resultOf(name: string, returned: unknown): number {
  const result = (returned ?? -errno.ENOSYS) as number
  if (result < 0) throw new SyscallError(name, -result)
  return result
}
