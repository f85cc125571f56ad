/** Finds the owner of a namespace (ioctl_ns(2)). */
import { allocate, check, close, libc } from './libc.ts'

const NS_GET_USERNS = 0xb701
const NS_GET_NSTYPE = 0xb703
const NS_GET_OWNER_UID = 0xb704
const CLONE_NEWNET = 0x40000000

const ioctlCall = libc.func('int ioctl(int fd, uint64_t request, uint64_t argument)')
const scratch = allocate(8)

/** Returns whether an open descriptor is a network namespace. */
export function isNetworkNamespace(fd: number): boolean {
  return (ioctlCall(fd, NS_GET_NSTYPE, 0) as number) === CLONE_NEWNET
}

/**
 * Opens the user namespace that owns the namespace `fd`. Throws SyscallError: EPERM if that user namespace is outside
 * the caller's, ENOTTY if `fd` is not a namespace.
 */
export function openUserNamespace(fd: number): number {
  return check(ioctlCall(fd, NS_GET_USERNS, 0) as number, 'NS_GET_USERNS')
}

/** Returns the user who created that user namespace. Throws as {@link openUserNamespace} does. */
export function namespaceOwner(fd: number): number {
  const userNamespace = openUserNamespace(fd)
  try {
    check(ioctlCall(userNamespace, NS_GET_OWNER_UID, scratch.address) as number, 'NS_GET_OWNER_UID')
    return scratch.view.getUint32(0, true)
  } finally {
    close(userNamespace)
  }
}
