/** Locks on open files (flock(2)). The kernel releases a lock when its file is closed, also after a crash. */
import { errno, lastErrno, libc, SyscallError } from '../libc.ts'

const [LOCK_EX, LOCK_NB] = [2, 4]
const flockCall = libc.func('int flock(int fd, int operation)')

/** Locks a file exclusively. Returns false if it is locked already. Throws SyscallError. */
export function tryLock(fd: number): boolean {
  if (flockCall(fd, LOCK_EX | LOCK_NB) === 0) return true
  const number = lastErrno()
  if (number === errno.EAGAIN) return false
  throw new SyscallError('flock', number)
}
