/**
 * Opens folders and files of another root file system (openat2(2)). Links inside that file system cannot lead outside. Other
 * file systems mounted there are refused, because a file system in user space (FUSE) could block the caller forever.
 */
import { constants } from 'node:fs'
import { allocate, check, libc } from '../libc.ts'

/** Number of the system call, the same on x86-64 and arm64. */
const openat2Number = 437
const O_PATH = 0o10000000
const O_CLOEXEC = 0o2000000
const RESOLVE_NO_XDEV = 0x01
const RESOLVE_IN_ROOT = 0x10
/** Longest path, PATH_MAX of Linux. */
const maxPathBytes = 4096

const openat2Call = libc.func(
  'int64_t syscall(int64_t number, int64_t folder, uint64_t path, uint64_t how, uint64_t size)'
)
/** struct open_how {flags u64, mode u64, resolve u64}, and the path. */
const memory = allocate(24 + maxPathBytes)

/**
 * Opens the folder `path` in the root `root`, an open folder. The descriptor can only be used in paths such as
 * `/proc/self/fd/N/name`. The caller closes it. Throws SyscallError: ENOENT, EXDEV for another file system.
 */
export function openFolderIn(root: number, path: string): number {
  return openIn(root, path, O_PATH | constants.O_DIRECTORY)
}

/** Opens a file for reading, as {@link openFolderIn} opens a folder. It refuses a link, and does not wait for a pipe. */
export function openFileIn(root: number, path: string): number {
  return openIn(root, path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
}

function openIn(root: number, path: string, flags: number): number {
  const bytes = Buffer.from(`${path}\0`)
  if (bytes.length > maxPathBytes || bytes.indexOf(0) !== bytes.length - 1)
    throw new RangeError(`"${path}" is not a path`)
  memory.bytes.set(bytes, 24)
  memory.view.setBigUint64(0, BigInt(flags | O_CLOEXEC), true)
  memory.view.setBigUint64(16, BigInt(RESOLVE_NO_XDEV | RESOLVE_IN_ROOT), true)
  return check(Number(openat2Call(openat2Number, root, memory.address + 24, memory.address, 24)), 'openat2')
}
