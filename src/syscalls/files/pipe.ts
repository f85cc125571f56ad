/** Pipes (pipe(7)). Unlike a socket, a program can open its end of a pipe again by name, for example as /dev/stdout. */
import { allocate, check, libc } from '../libc.ts'

/** Capacity of a pipe or a terminal. */
export const pipeBytes = 65_536

const O_CLOEXEC = 0o2000000
const pipeCall = libc.func('int pipe2(uint64_t ends, int flags)')
const ends = allocate(8)

/** Descriptors of both ends. They are blocking, and the caller closes them. */
export interface Pipe {
  readonly read: number
  readonly write: number
}

/** Opens a new pipe. Throws SyscallError. */
export function openPipe(): Pipe {
  check(pipeCall(ends.address, O_CLOEXEC) as number, 'pipe2')
  return { read: ends.view.getInt32(0, true), write: ends.view.getInt32(4, true) }
}
