/** Messages of AF_UNIX sockets, which can carry descriptors (unix(7), SCM_RIGHTS). */
import { allocate, check, libc, type NativeMemory } from '../libc.ts'

const AF_UNIX = 1
const MSG_DONTWAIT = 0x40
const MSG_CMSG_CLOEXEC = 0x40000000
const SOL_SOCKET = 1
const SCM_RIGHTS = 1

const socketCall = libc.func('int socket(int domain, int type, int protocol)')
const bindCall = libc.func('int bind(int fd, uint64_t address, uint32_t length)')
const sendMessageCall = libc.func('int64_t sendmsg(int fd, uint64_t message, int flags)')
const receiveMessageCall = libc.func('int64_t recvmsg(int fd, uint64_t message, int flags)')

/** sun_path of struct sockaddr_un, its NUL included. */
const pathBytes = 108
/** Offsets: struct msghdr 56, iovec 16, sockaddr_un 110 (padded to 112), then cmsghdr 16 with the descriptors. */
const iovecAt = 56
const nameAt = 72
const controlAt = 184
const controlHeaderBytes = 16

/** Opens a socket; `type` includes its flags. Throws SyscallError. The caller closes it. */
export function openUnixSocket(type: number): number {
  return check(socketCall(AF_UNIX, type, 0) as number, 'socket')
}

/** A struct msghdr in native memory with room for an address, descriptors and bytes. It is used again for each call. */
export class UnixMessage {
  readonly #memory: NativeMemory
  readonly #controlBytes: number
  readonly #bytesAt: number

  constructor(maxDescriptors: number, maxBytes: number) {
    this.#controlBytes = align(controlHeaderBytes + 4 * maxDescriptors)
    this.#bytesAt = controlAt + this.#controlBytes
    this.#memory = allocate(this.#bytesAt + maxBytes)
  }

  /** Address of the struct sockaddr_un. */
  get nameAddress(): number {
    return this.#memory.address + nameAt
  }

  /** Flags of the last received message. */
  get flags(): number {
    return this.#memory.view.getInt32(48, true)
  }

  /** Binds a socket to a path. Throws SyscallError, RangeError. */
  bind(fd: number, path: string): void {
    check(bindCall(fd, this.nameAddress, this.writeName(path)) as number, `bind ${path}`)
  }

  /** Sends the message without waiting; returns the number of bytes, or -1 for an error. */
  send(fd: number, flags = 0): number {
    return Number(sendMessageCall(fd, this.#memory.address, MSG_DONTWAIT | flags))
  }

  /** Receives a message of at most `maxBytes` without waiting; returns its length, or -1 for an error. */
  receive(fd: number, maxBytes: number): number {
    this.#writeHeader(0, maxBytes, this.#controlBytes)
    return Number(receiveMessageCall(fd, this.#memory.address, MSG_DONTWAIT | MSG_CMSG_CLOEXEC))
  }

  /** Writes a struct sockaddr_un; returns its length. Throws RangeError for a path that is empty or too long. */
  writeName(path: string): number {
    const bytes = Buffer.from(path)
    if (bytes.length === 0 || bytes.length >= pathBytes)
      throw new RangeError(`socket path of ${bytes.length} bytes`)
    this.#memory.bytes.fill(0, nameAt, controlAt)
    this.#memory.view.setUint16(nameAt, AF_UNIX, true)
    this.#memory.bytes.set(bytes, nameAt + 2)
    return 2 + bytes.length + 1
  }

  /** Writes a message to send. `nameLength`: result of {@link writeName}; 0: the socket is connected. */
  write(bytes: Uint8Array, descriptors: readonly number[], nameLength = 0): void {
    const { view } = this.#memory
    const controlLength = descriptors.length === 0 ? 0 : controlHeaderBytes + 4 * descriptors.length
    this.#writeHeader(nameLength, bytes.length, align(controlLength))
    this.#memory.bytes.set(bytes, this.#bytesAt)
    view.setBigUint64(controlAt, BigInt(controlLength), true)
    view.setInt32(controlAt + 8, SOL_SOCKET, true)
    view.setInt32(controlAt + 12, SCM_RIGHTS, true)
    for (const [i, descriptor] of descriptors.entries())
      view.setInt32(controlAt + controlHeaderBytes + 4 * i, descriptor, true)
  }

  /** Returns a copy of the received bytes. */
  readBytes(length: number): Uint8Array<ArrayBuffer> {
    return this.#memory.bytes.slice(this.#bytesAt, this.#bytesAt + length)
  }

  /** Returns the received descriptors, which the caller closes. */
  readDescriptors(): number[] {
    const { view } = this.#memory
    const filled = Number(view.getBigUint64(40, true))
    const isRights =
      filled >= controlHeaderBytes + 4 &&
      view.getInt32(controlAt + 8, true) === SOL_SOCKET &&
      view.getInt32(controlAt + 12, true) === SCM_RIGHTS
    if (!isRights) return []
    const count = Math.floor((Number(view.getBigUint64(controlAt, true)) - controlHeaderBytes) / 4)
    return Array.from({ length: count }, (_, i) =>
      view.getInt32(controlAt + controlHeaderBytes + 4 * i, true)
    )
  }

  #writeHeader(nameLength: number, length: number, controlLength: number): void {
    const { view, address } = this.#memory
    view.setBigUint64(0, BigInt(nameLength === 0 ? 0 : this.nameAddress), true)
    view.setUint32(8, nameLength, true)
    view.setBigUint64(16, BigInt(address + iovecAt), true)
    view.setBigUint64(24, 1n, true)
    view.setBigUint64(32, BigInt(controlLength === 0 ? 0 : address + controlAt), true)
    view.setBigUint64(40, BigInt(controlLength), true)
    view.setUint32(48, 0, true)
    view.setBigUint64(iovecAt, BigInt(address + this.#bytesAt), true)
    view.setBigUint64(iovecAt + 8, BigInt(length), true)
  }
}

function align(bytes: number): number {
  return Math.ceil(bytes / 8) * 8
}
