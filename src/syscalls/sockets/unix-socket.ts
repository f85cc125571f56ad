/**
 * AF_UNIX stream sockets that carry descriptors with bytes (unix(7), SCM_RIGHTS), the transport of vhost-user. All
 * sockets are non-blocking.
 */
import { chmodSync } from 'node:fs'
import {
  allocate,
  check,
  errno,
  lastErrno,
  libc,
  type NativeMemory,
  prepareDescriptor,
  SyscallError
} from '../libc.ts'
import { openUnixSocket, UnixMessage } from './unix-message.ts'

const SOCK_STREAM_NONBLOCK_CLOEXEC = 1 | 0o4000 | 0o2000000
const SOCK_NONBLOCK_CLOEXEC = 0o4000 | 0o2000000
const SOL_SOCKET = 1
const SO_PEERCRED = 17
const MSG_CTRUNC = 0x08
const MSG_DONTWAIT = 0x40
const MSG_NOSIGNAL = 0x4000
/** Maximum number of connections that wait to be accepted: one, because a device has one front end. */
const backlog = 1
/** Limit of one {@link receiveBytes} or {@link sendBytes}. */
const maxBytes = 8192
/** Limit of descriptors in one message, that of vhost-user. */
const maxDescriptors = 8

const connectCall = libc.func('int connect(int fd, uint64_t address, uint32_t length)')
const listenCall = libc.func('int listen(int fd, int backlog)')
const acceptCall = libc.func('int accept4(int fd, uint64_t address, uint64_t length, int flags)')
const optionCall = libc.func('int getsockopt(int fd, int level, int name, uint64_t value, uint64_t length)')
const sendCall = libc.func('int64_t send(int fd, uint64_t buffer, uint64_t length, int flags)')

const message = new UnixMessage(maxDescriptors, maxBytes)
const one: NativeMemory = allocate(8)
one.view.setUint32(0, 1, true)
const peer: NativeMemory = allocate(16)

/**
 * Listens on `path`, which must not exist. `mode` sets the socket's permission bits. Throws SyscallError. The caller
 * closes the descriptor and removes the path.
 */
export function listenUnix(path: string, mode: number): number {
  return prepareDescriptor(openUnixSocket(SOCK_STREAM_NONBLOCK_CLOEXEC), (fd) => {
    message.bind(fd, path)
    // Set the mode before `listen`, so that no connection is accepted with other permissions.
    chmodSync(path, mode)
    check(listenCall(fd, backlog) as number, 'listen')
  })
}

/** Connects to the socket at `path`. Throws SyscallError. The caller closes the descriptor. */
export function connectUnix(path: string): number {
  return prepareDescriptor(openUnixSocket(SOCK_STREAM_NONBLOCK_CLOEXEC), (fd) => {
    check(connectCall(fd, message.nameAddress, message.writeName(path)) as number, `connect ${path}`)
  })
}

/** Returns the process that opened the other end of a connection; 0 if this process cannot see it. */
export function peerProcess(fd: number): number {
  // struct ucred has 12 bytes and begins with the pid.
  peer.view.setUint32(12, 12, true)
  const isKnown = optionCall(fd, SOL_SOCKET, SO_PEERCRED, peer.address, peer.address + 12) === 0
  return isKnown ? peer.view.getInt32(0, true) : 0
}

/** Accepts the next connection of a listening socket; -1 if there is none. */
export function acceptUnix(fd: number): number {
  return acceptCall(fd, 0, 0, SOCK_NONBLOCK_CLOEXEC) as number
}

export interface Received {
  /** Empty if the other side has closed. */
  readonly bytes: Uint8Array<ArrayBuffer>
  /** Received descriptors, which the caller closes. */
  readonly descriptors: readonly number[]
  /** More descriptors were sent than the limit; the kernel closed them. */
  readonly truncated: boolean
}

/** Receives at most `max` bytes and their descriptors; null if nothing is queued. Throws SyscallError. */
export function receiveBytes(fd: number, max: number): Received | null {
  const length = message.receive(fd, Math.min(max, maxBytes))
  if (length < 0) {
    const error = lastErrno()
    if (error === errno.EAGAIN || error === errno.EINTR) return null
    throw new SyscallError('recvmsg', error)
  }
  return {
    bytes: message.readBytes(length),
    descriptors: message.readDescriptors(),
    truncated: (message.flags & MSG_CTRUNC) !== 0
  }
}

/**
 * Sends `bytes` (8 KiB at most) with copies of `descriptors`. Returns false if the socket has no room for all bytes.
 * Throws SyscallError.
 */
export function sendBytes(fd: number, bytes: Uint8Array, descriptors: readonly number[] = []): boolean {
  if (bytes.length > maxBytes || descriptors.length > maxDescriptors)
    throw new RangeError('message too large')
  message.write(bytes, descriptors)
  const sent = message.send(fd, MSG_NOSIGNAL)
  if (sent >= 0) return sent === bytes.length
  const error = lastErrno()
  if (error === errno.EAGAIN) return false
  throw new SyscallError('sendmsg', error)
}

/** Sends from native memory, as much as fits; negative on failure, see {@link lastErrno}. */
export function sendFrom(fd: number, address: number, length: number): number {
  return sendCall(fd, address, length, MSG_DONTWAIT | MSG_NOSIGNAL) as number
}

/**
 * Interrupts UML's virtio driver by writing eight bytes to a socket. Errors are ignored: a full socket has an
 * interrupt pending, and a descriptor that is not a socket harms only the machine that sent it.
 */
export function signalSocket(fd: number): void {
  sendFrom(fd, one.address, 8)
}
