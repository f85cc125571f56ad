/** Calls for TCP connections that Node lacks (tcp(7)). */
import type { Server, Socket } from 'node:net'
import { allocate, check, libc } from '../libc.ts'

const F_DUPFD_CLOEXEC = 1030
const IPPROTO_TCP = 6
const TCP_ESTABLISHED = 1
const TCP_MAXSEG = 2
const TCP_INFO = 11
const TCP_USER_TIMEOUT = 18
const TCP_NOTSENT_LOWAT = 25

const fcntlCall = libc.func('int fcntl(int fd, int command, ...)')
const optionCall = libc.func('int setsockopt(int fd, int level, int name, uint64_t value, uint32_t length)')
const readOptionCall = libc.func('int getsockopt(int fd, int level, int name, void *value, void *length)')
const scratch = allocate(4)

export interface TakenSocket {
  /** The non-blocking descriptor, which the caller closes. */
  readonly fd: number
  /** Data that Node had read already. */
  readonly received: Uint8Array<ArrayBuffer>
}

/** Takes a connected socket away from Node. Throws SyscallError. */
export function takeSocket(socket: Socket): TakenSocket {
  try {
    const fd = check(fcntlCall(descriptorOf(socket), F_DUPFD_CLOEXEC, 'int', 0) as number, 'fcntl')
    const received = socket.read(socket.readableLength) as Buffer | null
    return { fd, received: Uint8Array.from(received ?? []) }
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

/** Sets how many unsent bytes the kernel accepts for a socket of Node. Does nothing if the socket is closed. */
export function limitUnsentOf(socket: Socket, unsentBytes: number): void {
  scratch.view.setInt32(0, unsentBytes, true)
  optionCall(descriptorOf(socket), IPPROTO_TCP, TCP_NOTSENT_LOWAT, scratch.address, 4)
}

/** Sets the MSS of a socket before it connects, or of the connections that it accepts. Throws SyscallError. */
export function limitSegments(fd: number, bytes: number): void {
  scratch.view.setInt32(0, bytes, true)
  check(optionCall(fd, IPPROTO_TCP, TCP_MAXSEG, scratch.address, 4) as number, 'setsockopt')
}

/** Returns whether the peer's kernel acknowledges the sent data: no retransmission or window probe is unanswered. */
export function isAcknowledged(socket: Socket): boolean {
  // struct tcp_info begins with: state, congestion state, retransmissions, probes.
  const info = Buffer.alloc(4)
  const result = readOptionCall(
    descriptorOf(socket),
    IPPROTO_TCP,
    TCP_INFO,
    info,
    Uint32Array.of(info.length)
  ) as number
  return result === 0 && info[0] === TCP_ESTABLISHED && info[2] === 0 && info[3] === 0
}

/** Returns the descriptor that Node uses; -1: the socket is closed. */
export function descriptorOf(socket: Socket | Server): number {
  const { _handle: handle } = socket as unknown as { readonly _handle: { readonly fd: number } | null }
  return handle?.fd ?? -1
}
