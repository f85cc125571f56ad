/** Pairs of connected AF_UNIX sockets (socketpair(2)), which carry whole messages between threads. */
import { allocate, check, libc } from '../libc.ts'
import { setBuffers } from './udp.ts'

const AF_UNIX = 1
const SOCK_DGRAM_NONBLOCK_CLOEXEC = 2 | 0o4000 | 0o2000000

const pairCall = libc.func('int socketpair(int domain, int type, int protocol, uint64_t descriptors)')
const writeCall = libc.func('int64_t writev(int fd, uint64_t parts, int count)')

/** Two of struct iovec. */
const parts = allocate(32)

/** Opens a pair of non-blocking sockets; `bufferBytes` limits the messages on their way. The caller closes both. */
export function openSocketPair(bufferBytes: number): readonly [number, number] {
  check(pairCall(AF_UNIX, SOCK_DGRAM_NONBLOCK_CLOEXEC, 0, parts.address) as number, 'socketpair')
  const pair = [parts.view.getInt32(0, true), parts.view.getInt32(4, true)] as const
  for (const fd of pair) setBuffers(fd, bufferBytes)
  return pair
}

/** Sends a header and data as one message. Returns false if the socket has no room for it. */
export function sendMessage(
  fd: number,
  headerAddress: number,
  headerBytes: number,
  address: number,
  bytes: number
): boolean {
  for (const [index, value] of [headerAddress, headerBytes, address, bytes].entries())
    parts.view.setBigUint64(8 * index, BigInt(value), true)
  return (writeCall(fd, parts.address, 2) as number) >= 0
}
