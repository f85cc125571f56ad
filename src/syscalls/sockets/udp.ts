/**
 * UDP sockets for trunks (udp(7), ip(7), ipv6(7)): for IPv4 and IPv6, bound to a port of a range, without
 * fragmentation, with an error queue for refused datagrams.
 */
import {
  allocate,
  check,
  close,
  errno,
  free,
  lastErrno,
  libc,
  type NativeMemory,
  SyscallError
} from '../libc.ts'
import {
  AF_INET,
  AF_INET6,
  type Ip,
  parseIp,
  readIp,
  readPort,
  sockaddrBytes,
  writeSockaddr
} from './socket-address.ts'

const SOCK_DGRAM_NONBLOCK_CLOEXEC = 2 | 0o4000 | 0o2000000
const SOL_SOCKET = 1
const SO_SNDBUF = 7
const SO_RCVBUF = 8
const SO_REUSEPORT = 15
const SO_SNDBUFFORCE = 32
const SO_RCVBUFFORCE = 33
const SO_ATTACH_REUSEPORT_CBPF = 51
const IPPROTO_IP = 0
const IPPROTO_IPV6 = 41
const IPV6_MTU_DISCOVER = 23
const IPV6_RECVERR = 25
const IPV6_V6ONLY = 26
const SOL_UDP = 17
const UDP_SEGMENT = 103
const UDP_GRO = 104
const IP_MTU_DISCOVER = 10
const IP_RECVERR = 11
/** Sets DF on every datagram and ignores path MTUs reported by ICMP, because trunks probe the path MTU themselves. */
const IP_PMTUDISC_PROBE = 3
const MSG_ERRQUEUE = 0x2000
const MSG_DONTWAIT = 0x40
const SO_EE_ORIGIN_ICMP = 2
const SO_EE_ORIGIN_ICMP6 = 3
const SIOCOUTQ = 0x5411

const socketCall = libc.func('int socket(int domain, int type, int protocol)')
const bindCall = libc.func('int bind(int fd, uint64_t address, uint32_t length)')
const nameCall = libc.func('int getsockname(int fd, uint64_t address, uint64_t length)')
const optionCall = libc.func('int setsockopt(int fd, int level, int name, uint64_t value, uint32_t length)')
const ioctlCall = libc.func('int ioctl(int fd, uint64_t request, uint64_t argument)')
const receiveCall = libc.func('int64_t recvmsg(int fd, uint64_t message, int flags)')

const scratch: NativeMemory = allocate(64)

/**
 * Size of a trunk socket's buffers, bytes. They store datagrams while the worker does not run: 4 MB last 40 ms at 800
 * Mbit/s.
 */
export const socketBufferBytes: number = 4 * 1024 * 1024

export interface UdpSocket {
  readonly fd: number
  readonly port: number
}

/** A range of UDP ports. */
export interface UdpPorts {
  readonly first: number
  readonly last: number
  /** The only address at which they are opened; absent: all addresses. */
  readonly ip?: string | undefined
}

/** All addresses of this host. */
const anyIp = parseIp('::') as Ip

/** Returns the argument `ip` of {@link openUdp} for a valid address, or for all addresses. */
export function ipToBind(text: string | undefined): Ip {
  return text === undefined ? anyIp : (parseIp(text) as Ip)
}

/**
 * Opens a non-blocking UDP socket on the first free port of `first`..`last` (0..0: any port). Without `ip`, it has all
 * IPv4 and IPv6 addresses of this host. Throws SyscallError: EADDRINUSE if all ports are in use. The caller closes the
 * descriptor.
 */
export function openUdp(first: number, last: number, ip: Ip = anyIp): UdpSocket {
  const { fd, isIpv6 } = openSocket(ip)
  try {
    for (let port = first; port <= last; port++) {
      const length = writeSockaddr(scratch.view, 0, ip === anyIp && !isIpv6 ? 0 : ip, port)
      if ((bindCall(fd, scratch.address, length) as number) === 0) {
        prepareTrunkSocket(fd, isIpv6)
        return { fd, port: boundPort(fd) }
      }
      const error = lastErrno()
      if (error !== errno.EADDRINUSE) throw new SyscallError('bind', error)
    }
    throw new SyscallError('bind', errno.EADDRINUSE)
  } catch (error: unknown) {
    close(fd)
    throw error
  }
}

/** Selects a socket by the upper bits of one byte of a datagram. */
export interface SocketSelector {
  /** Position of the byte in the datagram. */
  readonly at: number
  /** Number of its lower bits, which do not count. */
  readonly shift: number
}

/**
 * Opens further sockets on the port of a socket that {@link openUdp} opened for the same `ip`. Each datagram goes to the
 * socket with the selected number; the given socket has number 0. Throws SyscallError. The caller closes the
 * descriptors.
 */
export function shareUdpPort(
  { fd, port }: UdpSocket,
  count: number,
  selector: SocketSelector,
  ip: Ip = anyIp
): number[] {
  const opened: number[] = []
  try {
    // Set this only after the port was bound: no other socket had it then, and none without this option can get it now.
    setOption(fd, SOL_SOCKET, SO_REUSEPORT, 1)
    for (let number = 1; number <= count; number++) {
      const { fd: other, isIpv6 } = openSocket(ip)
      opened.push(other)
      setOption(other, SOL_SOCKET, SO_REUSEPORT, 1)
      const length = writeSockaddr(scratch.view, 0, ip === anyIp && !isIpv6 ? 0 : ip, port)
      check(bindCall(other, scratch.address, length) as number, 'bind')
      prepareTrunkSocket(other, isIpv6)
    }
    selectSocket(fd, selector)
    return opened
  } catch (error: unknown) {
    for (const other of opened) close(other)
    throw error
  }
}

/** Attaches the program of a {@link SocketSelector} to the sockets of a port (classic BPF, socket(7)). */
function selectSocket(fd: number, { at, shift }: SocketSelector): void {
  const loadByte = 0x30
  const shiftRight = 0x74
  const returnAccumulator = 0x16
  const program = [
    [loadByte, at],
    [shiftRight, shift],
    [returnAccumulator, 0]
  ] as const
  // struct sock_fprog (16 bytes), then its instructions: code u16, two jumps u8, value u32.
  const memory = allocate(16 + 8 * program.length)
  memory.view.setUint16(0, program.length, true)
  memory.view.setBigUint64(8, BigInt(memory.address + 16), true)
  for (const [index, [code, value]] of program.entries()) {
    memory.view.setUint16(16 + 8 * index, code, true)
    memory.view.setUint32(20 + 8 * index, value, true)
  }
  const result = optionCall(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, memory.address, 16) as number
  const error = lastErrno()
  free(memory)
  if (result < 0) throw new SyscallError('setsockopt', error)
}

/** Opens a socket for both families, or only for IPv4 if the address is one or the kernel has no IPv6. */
function openSocket(ip: Ip): { readonly fd: number; readonly isIpv6: boolean } {
  if (typeof ip === 'string') {
    const fd = socketCall(AF_INET6, SOCK_DGRAM_NONBLOCK_CLOEXEC, 0) as number
    // bindv6only (ipv6(7)) changes the default.
    if (fd >= 0) setOption(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0)
    if (fd >= 0) return { fd, isIpv6: true }
  }
  return { fd: check(socketCall(AF_INET, SOCK_DGRAM_NONBLOCK_CLOEXEC, 0) as number, 'socket'), isIpv6: false }
}

/** Sets the options of a trunk socket: DF, the error queue, and large buffers (above the kernel's limit if allowed). */
export function prepareTrunkSocket(fd: number, isIpv6 = false): void {
  setOption(fd, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE)
  setOption(fd, IPPROTO_IP, IP_RECVERR, 1)
  setBuffers(fd, socketBufferBytes)
  if (!isIpv6) return
  setOption(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IP_PMTUDISC_PROBE)
  setOption(fd, IPPROTO_IPV6, IPV6_RECVERR, 1)
}

/**
 * Ends the reporting of refused datagrams on a socket whose {@link ErrorQueue} is not read. An unread entry makes epoll
 * return at once, each time.
 */
export function disableErrorQueue(fd: number): void {
  setOption(fd, IPPROTO_IP, IP_RECVERR, 0)
  // Fails for a socket without IPv6, which has no such errors.
  trySetOption(fd, IPPROTO_IPV6, IPV6_RECVERR, 0)
}

/**
 * Makes the kernel deliver several datagrams of equal length as one message (UDP_GRO). Returns false if the kernel does
 * not support this.
 */
export function enableCoalescing(fd: number): boolean {
  return trySetOption(fd, SOL_UDP, UDP_GRO, 1)
}

/** Returns whether the kernel can split a message into datagrams (UDP_SEGMENT). */
export function supportsSegmentation(fd: number): boolean {
  return trySetOption(fd, SOL_UDP, UDP_SEGMENT, 0)
}

/** Sets both buffers of a socket; without CAP_NET_ADMIN the kernel's limit caps them. */
export function setBuffers(fd: number, bytes: number): void {
  if (!trySetOption(fd, SOL_SOCKET, SO_RCVBUFFORCE, bytes)) setOption(fd, SOL_SOCKET, SO_RCVBUF, bytes)
  if (!trySetOption(fd, SOL_SOCKET, SO_SNDBUFFORCE, bytes)) setOption(fd, SOL_SOCKET, SO_SNDBUF, bytes)
}

/**
 * Returns the memory of unsent datagrams in bytes: those in the socket's buffer and in the queue of the network device.
 * For a Unix socket, it is the memory of the data that the peer has not read.
 */
export function unsentBytes(fd: number): number {
  check(ioctlCall(fd, SIOCOUTQ, scratch.address) as number, 'SIOCOUTQ')
  return scratch.view.getInt32(0, true)
}

/** Returns the port that a socket is bound to. */
export function boundPort(fd: number): number {
  scratch.view.setUint32(32, sockaddrBytes, true)
  check(nameCall(fd, scratch.address, scratch.address + 32) as number, 'getsockname')
  return readPort(scratch.view, 0)
}

/** Offsets in the memory of {@link ErrorQueue}: struct msghdr, an address, struct iovec, control data, the datagram. */
const errorNameAt = 56
const errorIovecAt = 88
const errorControlAt = 104
const errorControlBytes = 80
const errorDataAt = 184
const errorDataBytes = 512

/** Reads a socket's error queue (IP_RECVERR, ip(7)): the destinations whose datagrams were refused. */
export class ErrorQueue {
  readonly #memory = allocate(errorDataAt + errorDataBytes)
  /** Destination of the datagram that failed. */
  ip: Ip = 0
  port = 0
  /** errno of the ICMP answer: ECONNREFUSED if no socket has the port. */
  error = 0

  constructor() {
    const { view, address } = this.#memory
    view.setBigUint64(0, BigInt(address + errorNameAt), true)
    view.setBigUint64(16, BigInt(address + errorIovecAt), true)
    view.setBigUint64(24, 1n, true)
    view.setBigUint64(32, BigInt(address + errorControlAt), true)
    view.setBigUint64(errorIovecAt, BigInt(address + errorDataAt), true)
    view.setBigUint64(errorIovecAt + 8, BigInt(errorDataBytes), true)
  }

  /** Reads one entry into `ip`, `port` and `error` (0: not from ICMP); returns false if the queue is empty. */
  next(fd: number): boolean {
    const { view, address } = this.#memory
    view.setUint32(8, sockaddrBytes, true)
    view.setUint32(40, errorControlBytes, true)
    if ((receiveCall(fd, address, MSG_ERRQUEUE | MSG_DONTWAIT) as number) < 0) return false
    this.port = readPort(view, errorNameAt)
    this.ip = readIp(view, errorNameAt)
    // struct cmsghdr (16 bytes), then struct sock_extended_err: errno u32, origin u8.
    const type = view.getUint32(40, true) >= 32 ? view.getInt32(errorControlAt + 12, true) : 0
    const origin = view.getUint8(errorControlAt + 20)
    const fromNetwork =
      (type === IP_RECVERR || type === IPV6_RECVERR) &&
      (origin === SO_EE_ORIGIN_ICMP || origin === SO_EE_ORIGIN_ICMP6)
    this.error = fromNetwork ? view.getUint32(errorControlAt + 16, true) : 0
    return true
  }
}

function trySetOption(fd: number, level: number, name: number, value: number): boolean {
  scratch.view.setInt32(0, value, true)
  return (optionCall(fd, level, name, scratch.address, 4) as number) === 0
}

function setOption(fd: number, level: number, name: number, value: number): void {
  scratch.view.setInt32(0, value, true)
  check(optionCall(fd, level, name, scratch.address, 4) as number, 'setsockopt')
}
