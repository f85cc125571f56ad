/** Encodes and exchanges messages of netlink(7). The kernel answers during the send, so no call waits. */
import { check, errno, lastErrno, libc, SyscallError } from '../libc.ts'

export const AF_NETLINK = 16
const SOCK_RAW_CLOEXEC = 3 | 0o2000000
const MSG_DONTWAIT = 0x40
const NLMSG_ERROR = 2
const NLMSG_DONE = 3
const NLM_F_REQUEST = 1
const NLA_F_NESTED = 0x8000
/** Bytes of struct nlmsghdr. */
const headerBytes = 16

export const netlinkProtocol = { route: 0, netfilter: 12 } as const
export const netlinkFlag = {
  echo: 8,
  dump: 0x300,
  replace: 0x100,
  exclusive: 0x200,
  create: 0x400,
  append: 0x800
} as const

const socketCall = libc.func('int socket(int domain, int type, int protocol)')
const sendCall = libc.func(
  'int64_t sendto(int fd, const void *data, uint64_t length, int flags, const void *to, uint32_t toLength)'
)
const receiveCall = libc.func('int64_t recv(int fd, void *data, uint64_t length, int flags)')
const bindCall = libc.func('int bind(int fd, const void *address, uint32_t length)')
/** With a destination, the kernel checks only the rights of the sender, and not those of the socket's creator. */
const kernel = words(AF_NETLINK, 0, 0)
/** The kernel fills at most this much with one part of a dump. */
const received = Buffer.alloc(32_768)

export interface NetlinkMessage {
  readonly type: number
  readonly body: Buffer
}

/** Opens a socket for the caller's network namespace. Throws SyscallError. */
export function openOwnNetlinkSocket(protocol: keyof typeof netlinkProtocol): number {
  return check(socketCall(AF_NETLINK, SOCK_RAW_CLOEXEC, netlinkProtocol[protocol]) as number, 'socket')
}

export function message(type: number, flags: number, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts)
  return Buffer.concat([words(headerBytes + body.length, ((flags | NLM_F_REQUEST) << 16) | type, 0, 0), body])
}

/** Sends requests, and returns their answers. Throws SyscallError with `name` if one has failed. */
export function exchange(socket: number, name: string, requests: Buffer): NetlinkMessage[] {
  check(sendCall(socket, requests, requests.length, 0, kernel, kernel.length) as number, name)
  const answers = receiveAll(socket)
  if (answers === null) throw new SyscallError(name, errno.ENOBUFS)
  const failure = answers.find(({ type }) => type === NLMSG_ERROR)
  if (failure !== undefined) throw new SyscallError(name, -failure.body.readInt32LE())
  return answers.filter(({ type }) => type !== NLMSG_DONE)
}

/** Makes a socket receive the notifications of these groups. Throws SyscallError. */
export function subscribe(socket: number, groups: number): void {
  check(bindCall(socket, words(AF_NETLINK, 0, groups), kernel.length) as number, 'bind')
}

/** Empties a socket, and returns its messages; null: the kernel has dropped some. */
export function receiveAll(socket: number): NetlinkMessage[] | null {
  const messages: NetlinkMessage[] = []
  let hasDropped = false
  for (;;) {
    const length = receiveCall(socket, received, received.length, MSG_DONTWAIT) as number
    if (length < 0 && lastErrno() !== errno.ENOBUFS) return hasDropped ? null : messages
    hasDropped ||= length < 0
    for (let at = 0; at < length; at += aligned(received.readUInt32LE(at))) {
      const body = received.subarray(at + headerBytes, at + received.readUInt32LE(at))
      messages.push({ type: received.readUInt16LE(at + 4), body: Buffer.from(body) })
    }
  }
}

/** Encodes struct nlattr. A text gets its final zero, and a list becomes nested attributes. */
export function attribute(type: number, value: Buffer | string | Buffer[]): Buffer {
  if (typeof value === 'string') return attribute(type, Buffer.from(`${value}\0`))
  if (Array.isArray(value)) return attribute(type | NLA_F_NESTED, Buffer.concat(value))
  const encoded = Buffer.allocUnsafe(aligned(4 + value.length)).fill(0)
  encoded.writeUInt16LE(4 + value.length)
  encoded.writeUInt16LE(type, 2)
  encoded.set(value, 4)
  return encoded
}

/** Returns the values at the end of a path through nested attributes. */
export function valuesAt(attributes: Buffer, ...[type, ...inner]: readonly number[]): Buffer[] {
  if (type === undefined) return [attributes]
  const found: Buffer[] = []
  for (let at = 0; at < attributes.length; at += aligned(attributes.readUInt16LE(at)))
    if ((attributes.readUInt16LE(at + 2) & ~NLA_F_NESTED) === type)
      found.push(...valuesAt(attributes.subarray(at + 4, at + attributes.readUInt16LE(at)), ...inner))
  return found
}

/** Encodes numbers of 32 bits in the byte order of the host. */
export function words(...values: readonly number[]): Buffer {
  const encoded = Buffer.allocUnsafe(4 * values.length)
  for (const [index, value] of values.entries()) encoded.writeInt32LE(value | 0, 4 * index)
  return encoded
}

function aligned(bytes: number): number {
  return (bytes + 3) & ~3
}
