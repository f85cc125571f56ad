/** Creates mounts that show other owners than the disk has (mount_setattr(2)). */
import { check, libc, prepareDescriptor } from '../libc.ts'

/** Numbers of the system calls, the same on x86-64 and arm64. */
const openTreeNumber = 428
const setAttributesNumber = 442
const AT_FDCWD = -100
const AT_EMPTY_PATH = 0x1000
const OPEN_TREE_CLONE_CLOEXEC = 1 | 0o2000000
const MOUNT_ATTR_RDONLY_NOSUID_NODEV_IDMAP = 0x100007n
const MS_PRIVATE = 0x40000n

const openTree = libc.func(
  'int64_t syscall(int64_t number, int64_t folder, const char *path, uint64_t flags)'
)
const setAttributes = libc.func(
  'int64_t syscall(int64_t number, int64_t mount, const char *path, uint64_t flags, void *attributes, uint64_t size)'
)

/**
 * Returns a detached read-only mount of a folder, in which each id of the disk is that id of a user namespace. The caller is
 * root, and closes it. Throws SyscallError, also if the file system cannot do that.
 */
export function openIdmapped(folder: string, users: number): number {
  const mount = check(
    Number(openTree(openTreeNumber, AT_FDCWD, folder, OPEN_TREE_CLONE_CLOEXEC)),
    'open_tree'
  )
  // struct mount_attr {attr_set, attr_clr, propagation, userns_fd}
  const attributes = BigUint64Array.of(MOUNT_ATTR_RDONLY_NOSUID_NODEV_IDMAP, 0n, MS_PRIVATE, BigInt(users))
  return prepareDescriptor(mount, () => {
    const result = setAttributes(
      setAttributesNumber,
      mount,
      '',
      AT_EMPTY_PATH,
      attributes,
      attributes.byteLength
    )
    check(Number(result), 'mount_setattr')
  })
}
