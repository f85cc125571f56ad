/** Sockets that are created in the network namespace of the calling thread, for Node's own classes. */
import { check, libc, prepareDescriptor } from '../libc.ts'
import { AF_INET, AF_INET6, type Ip, sockaddrBytes, writeSockaddr } from './socket-address.ts'

const SOCK_NONBLOCK_CLOEXEC = 0o4000 | 0o2000000
const SOL_SOCKET = 1
const SO_REUSEADDR = 2
const SO_BINDTODEVICE = 25
const SO_MARK = 36
const SO_PROTOCOL = 38
const IPPROTO_TCP = 6
const types = { tcp: 1, udp: 2 } as const

const socketCall = libc.func('int socket(int domain, int type, int protocol)')
const bindCall = libc.func('int bind(int fd, const void *address, uint32_t length)')
const optionCall = libc.func(
  'int setsockopt(int fd, int level, int name, const void *value, uint32_t length)'
)
const readOptionCall = libc.func('int getsockopt(int fd, int level, int name, void *value, void *length)')

/** Returns the descriptor of a new socket, which the caller closes. Throws SyscallError. */
export function openSocket(protocol: keyof typeof types, ipv6: boolean): number {
  return check(socketCall(...socketArguments(protocol, ipv6)) as number, 'socket')
}

/** Returns the arguments of socket(2) for a non-blocking socket. */
export function socketArguments(
  protocol: keyof typeof types,
  ipv6: boolean
): [domain: number, type: number, protocol: number] {
  return [ipv6 ? AF_INET6 : AF_INET, types[protocol] | SOCK_NONBLOCK_CLOEXEC, 0]
}

/**
 * Binds a new socket of any namespace to an address, and returns it. With `device`, it receives only from that interface and
 * from this host itself. Closes the socket and throws SyscallError if it fails.
 */
export function bindSocket(
  socket: number,
  protocol: keyof typeof types,
  ip: Ip,
  port: number,
  device?: string
): number {
  return prepareDescriptor(socket, (fd) => {
    // Connections of an earlier process may still be in TIME-WAIT.
    if (protocol === 'tcp') setOption(fd, SO_REUSEADDR, Uint32Array.of(1))
    if (device !== undefined) bindToDevice(fd, device)
    const address = new Uint8Array(sockaddrBytes)
    check(bindCall(fd, address, writeSockaddr(new DataView(address.buffer), 0, ip, port)) as number, 'bind')
  })
}

/** Restricts a socket to one interface and its routes. Needs root before Linux 5.7. Throws SyscallError. */
export function bindToDevice(fd: number, device: string): void {
  setOption(fd, SO_BINDTODEVICE, Buffer.from(device))
}

/** As {@link openSocket}, restricted to one interface. */
export function openDeviceSocket(protocol: keyof typeof types, ipv6: boolean, device: string): number {
  return prepareDescriptor(openSocket(protocol, ipv6), (fd) => bindToDevice(fd, device))
}

/** As {@link openSocket}, with a firewall mark on all packets. */
export function openMarkedSocket(protocol: keyof typeof types, ipv6: boolean, mark: number): number {
  return prepareDescriptor(openSocket(protocol, ipv6), (fd) => setOption(fd, SO_MARK, Uint32Array.of(mark)))
}

/** Gives a TCP socket a firewall mark. Ignores other descriptors, and closed ones. */
export function markIfTcp(fd: number, mark: number): void {
  const protocol = Int32Array.of(0)
  readOptionCall(fd, SOL_SOCKET, SO_PROTOCOL, protocol, Uint32Array.of(4))
  if (protocol[0] === IPPROTO_TCP) optionCall(fd, SOL_SOCKET, SO_MARK, Uint32Array.of(mark), 4)
}

function setOption(fd: number, name: number, value: Uint8Array | Uint32Array): void {
  check(optionCall(fd, SOL_SOCKET, name, value, value.byteLength) as number, 'setsockopt')
}
