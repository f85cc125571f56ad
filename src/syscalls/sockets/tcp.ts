/** TCP connections that a thread uses without Node's event loop (tcp(7)). */
import type { Socket } from 'node:net'
import { allocate, check, libc } from '../libc.ts'

const F_DUPFD_CLOEXEC = 1030
const IPPROTO_TCP = 6
const TCP_USER_TIMEOUT = 18
const TCP_NOTSENT_LOWAT = 25

const fcntlCall = libc.func('int fcntl(int fd, int command, ...)')
const optionCall = libc.func('int setsockopt(int fd, int level, int name, uint64_t value, uint32_t length)')
const scratch = allocate(4)

export interface TakenSocket {
  /** The non-blocking descriptor, which the caller closes. */
  readonly fd: number
  /** Data that Node had read already. */
  readonly received: Uint8Array<ArrayBuffer>
}

/** Takes a connected socket away from Node. Throws SyscallError. */
export function takeSocket(socket: Socket): TakenSocket {
  const { _handle: handle } = socket as unknown as { readonly _handle: { readonly fd: number } | null }
  try {
    const fd = check(fcntlCall(handle?.fd ?? -1, F_DUPFD_CLOEXEC, 'int', 0) as number, 'fcntl')
    return { fd, received: Uint8Array.from((socket.read() as Buffer | null) ?? []) }
  } finally {
    socket.destroy()
  }
}

/**
 * Sets how long sent bytes can stay without an acknowledgement before the connection fails, and how many unsent bytes
 * the kernel accepts. Throws SyscallError.
 */
export function limitUnsent(fd: number, timeoutMs: number, unsentBytes: number): void {
  for (const [name, value] of [
    [TCP_USER_TIMEOUT, timeoutMs],
    [TCP_NOTSENT_LOWAT, unsentBytes]
  ] as const) {
    scratch.view.setInt32(0, value, true)
    check(optionCall(fd, IPPROTO_TCP, name, scratch.address, 4) as number, 'setsockopt')
  }
}
