/**
 * Builds the /sys of a network namespace. A whole sysfs lists all devices of the host, and the kernel permits no new one
 * in a jail that has none. So root mounts it outside, and keeps only the folders whose content depends on the namespace.
 */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { check, libc } from './libc.ts'
import { inNetworkNamespaceFd } from './netns.ts'

const MS_NOSUID_NODEV_NOEXEC = 2 | 4 | 8
const MS_BIND = 0x1000
const MS_PRIVATE = 0x40000
const MNT_DETACH_NOFOLLOW = 2 | 8
const AT_FDCWD = -100
/** The same on all processors. The C library has a function for it only from version 2.36 on. */
const SYS_open_tree = 428
const OPEN_TREE_CLONE_RECURSIVE_CLOEXEC = 1 | 0x8000 | 0o2000000

const mountCall = libc.func(
  'int mount(const char *source, const char *target, const char *type, uint64_t flags, const char *data)'
)
const unmountCall = libc.func('int umount2(const char *target, int flags)')
const openTreeCall = libc.func('long syscall(long number, long folder, const char *path, long flags)')

/** The folders of sysfs that list only the interfaces of one network namespace. */
export const networkFolders: readonly string[] = ['class/net', 'devices/virtual/net']

/**
 * Returns the descriptor of a detached mount with the interfaces of a network namespace; `mount -o move` attaches it.
 * `scratch` is a mount point during the call, and only root may reach it. Throws SyscallError.
 */
export function openNetworkSysfs(namespace: number, scratch: string): number {
  const [whole, view] = [join(scratch, 'whole'), join(scratch, 'view')]
  mkdirSync(scratch, { recursive: true })
  mount('sysfs', scratch, 'tmpfs', MS_NOSUID_NODEV_NOEXEC)
  try {
    // The following mounts must not propagate to other mount namespaces.
    mount('none', scratch, null, MS_PRIVATE)
    mkdirSync(whole)
    inNetworkNamespaceFd(namespace, () => mount('sysfs', whole, 'sysfs', MS_NOSUID_NODEV_NOEXEC))
    const umask = process.umask(0o022)
    try {
      for (const folder of networkFolders) mkdirSync(join(view, folder), { recursive: true })
    } finally {
      process.umask(umask)
    }
    for (const folder of networkFolders) mount(join(whole, folder), join(view, folder), null, MS_BIND)
    const fd = openTreeCall(SYS_open_tree, AT_FDCWD, view, OPEN_TREE_CLONE_RECURSIVE_CLOEXEC) as number
    return check(fd, 'open_tree')
  } finally {
    unmountScratch(scratch)
  }
}

/** Removes the mounts of {@link openNetworkSysfs}, which remain if its process is killed. */
export function unmountScratch(scratch: string): void {
  while (unmountCall(scratch, MNT_DETACH_NOFOLLOW) === 0) continue
}

function mount(source: string, target: string, type: string | null, flags: number): void {
  check(mountCall(source, target, type, flags, null) as number, `mount ${target}`)
}
