/** Finds the data of a file with holes (lseek(2)). */
import { check, lastErrno, libc } from '../libc.ts'

const lseek = libc.func('long lseek(int fd, long offset, int whence)')
const SEEK_DATA = 3
const ENXIO = 6

/** Returns the first offset from `offset` on that is in no hole; null: there is none. Throws SyscallError. */
export function nextData(fd: number, offset: number): number | null {
  const next = Number(lseek(fd, offset, SEEK_DATA))
  return next < 0 && lastErrno() === ENXIO ? null : check(next, 'lseek')
}
