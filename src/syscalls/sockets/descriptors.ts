/**
 * Passes open descriptors between processes over AF_UNIX datagram sockets (unix(7), SCM_RIGHTS): one descriptor per
 * datagram, with a short text that names it.
 */
import { chmodSync } from 'node:fs'
import { check, close, errno, lastErrno, prepareDescriptor, SyscallError } from '../libc.ts'
import { openUnixSocket, UnixMessage } from './unix-message.ts'

const SOCK_DGRAM_NONBLOCK_CLOEXEC = 2 | 0o4000 | 0o2000000
/** Maximum length of the text that names a descriptor, in bytes. */
const textBytes = 512
/** Room for more than the one descriptor that is expected, so that others are received and closed. */
const maxDescriptors = 12

const message = new UnixMessage(maxDescriptors, textBytes)

/**
 * Binds a non-blocking datagram socket to `path`, which must not exist. `mode` sets its permission bits. Throws
 * SyscallError. The caller closes the descriptor and removes the path.
 */
export function bindDescriptorSocket(path: string, mode: number = 0o600): number {
  return prepareDescriptor(openDatagramSocket(), (fd) => {
    message.bind(fd, path)
    chmodSync(path, mode)
  })
}

/** Opens a datagram socket without an address, for {@link sendDatagram}. The caller closes it. */
export function openDatagramSocket(): number {
  return openUnixSocket(SOCK_DGRAM_NONBLOCK_CLOEXEC)
}

/** Sends bytes to the socket at `path`. Throws SyscallError, RangeError above 512 bytes. */
export function sendDatagram(socket: number, path: string, bytes: Uint8Array): void {
  send(socket, path, bytes, [])
}

/**
 * Sends a copy of `fd` with a text to the socket at `path`. Throws SyscallError: EAGAIN if the receiver's queue is
 * full.
 */
export function sendDescriptor(socket: number, path: string, text: string, fd: number): void {
  send(socket, path, Buffer.from(text), [fd])
}

function send(socket: number, path: string, bytes: Uint8Array, descriptors: readonly number[]): void {
  if (bytes.length === 0 || bytes.length > textBytes)
    throw new RangeError(`datagram of ${bytes.length} bytes`)
  message.write(bytes, descriptors, message.writeName(path))
  check(message.send(socket), `sendmsg ${path}`)
}

/**
 * Receives the next descriptor, which the caller closes; null if none is queued. Datagrams without a descriptor are
 * dropped.
 */
export function receiveDescriptor(socket: number): { readonly text: string; readonly fd: number } | null {
  for (;;) {
    const length = message.receive(socket, textBytes)
    if (length < 0) {
      const error = lastErrno()
      if (error === errno.EAGAIN) return null
      throw new SyscallError('recvmsg', error)
    }
    const [fd, ...more] = message.readDescriptors()
    for (const other of more) close(other)
    if (fd !== undefined) return { text: Buffer.from(message.readBytes(length)).toString(), fd }
  }
}
