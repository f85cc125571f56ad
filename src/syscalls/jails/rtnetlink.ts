/** Configures interfaces, addresses and routes over a socket of rtnetlink(7), as `ip` does. All functions throw SyscallError. */
import { readSync, writeSync } from 'node:fs'
import { check, errno, libc, SyscallError } from '../libc.ts'
import { AF_INET, AF_INET6, parseIp } from '../sockets/socket-address.ts'

const AF_NETLINK = 16
const NETLINK_ROUTE = 0
const SOCK_RAW_CLOEXEC = 3 | 0o2000000
const RTM_NEWLINK = 16
const RTM_NEWADDR = 20
const RTM_NEWROUTE = 24
const NLM_F_REQUEST_ACK = 1 | 4
const NLM_F_CREATE_EXCL = 0x400 | 0x200
const IFF_UP = 1
const IFLA_ADDRESS = 1
const IFLA_MTU = 4
const IFLA_TXQLEN = 13
const IFLA_OPERSTATE = 16
const IF_OPER_UP = 6
const IFA_ADDRESS = 1
const IFA_LOCAL = 2
const IFA_BROADCAST = 4
const RTA_DST = 1
const RTA_GATEWAY = 5
const RT_TABLE_MAIN = 254
const RTPROT_BOOT = 3
const RT_SCOPE_UNIVERSE = 0
const RT_SCOPE_HOST = 254
const RTN_UNICAST = 1
const SIOCGIFINDEX = 0x8933
/** Bytes of struct nlmsghdr. */
const headerBytes = 16

const ioctlCall = libc.func('int ioctl(int fd, uint64_t request, void *argument)')
const socketCall = libc.func('int socket(int domain, int type, int protocol)')

interface Prefix {
  readonly family: number
  readonly bytes: Buffer
  readonly length: number
}

/** Opens a socket for the caller's network namespace. */
export function openOwnRouteSocket(): number {
  return check(socketCall(AF_NETLINK, SOCK_RAW_CLOEXEC, NETLINK_ROUTE) as number, 'socket')
}

export function setLinkUp(socket: number, device: string): void {
  // struct ifinfomsg: family and type 4, index 4, flags 4, changed flags 4.
  request(socket, `set ${device} up`, RTM_NEWLINK, 0, [words(0, indexOf(socket, device), IFF_UP, IFF_UP)])
}

/**
 * Unlike the requests of netdevice(7), this sets the length of the queue without a capability of the host. A TAP also gets
 * the state UP, for which scripts wait: it would be UNKNOWN until its carrier changes.
 */
export function configureLink(
  socket: number,
  device: string,
  { mac, mtu, txQueueLength }: { readonly mac: string; readonly mtu: number; readonly txQueueLength: number }
): void {
  request(socket, `configure ${device}`, RTM_NEWLINK, 0, [
    words(0, indexOf(socket, device), 0, 0),
    attribute(IFLA_ADDRESS, Buffer.from(mac.replaceAll(':', ''), 'hex')),
    attribute(IFLA_MTU, words(mtu)),
    attribute(IFLA_TXQLEN, words(txQueueLength)),
    attribute(IFLA_OPERSTATE, Buffer.of(IF_OPER_UP))
  ])
}

/** Adds an address. An IPv4 address gets the broadcast address of its subnet, if that has one. */
export function addAddress(socket: number, device: string, address: string): void {
  const { family, bytes, length } = parsePrefix(address)
  const scope = family === AF_INET && bytes[0] === 127 ? RT_SCOPE_HOST : RT_SCOPE_UNIVERSE
  const hasBroadcast = family === AF_INET && length < 31
  request(socket, `add ${address} to ${device}`, RTM_NEWADDR, NLM_F_CREATE_EXCL, [
    // struct ifaddrmsg: family, length of the prefix, flags, scope, index 4.
    Buffer.of(family, length, 0, scope),
    words(indexOf(socket, device)),
    attribute(IFA_LOCAL, bytes),
    attribute(IFA_ADDRESS, bytes),
    ...(hasBroadcast ? [attribute(IFA_BROADCAST, ipv4Bytes(bytes.readInt32BE() | (-1 >>> length)))] : [])
  ])
}

/** Adds a route to a prefix, or to `default`. */
export function addRoute(socket: number, to: string, via: string): void {
  const gateway = parsePrefix(via)
  const target = to === 'default' ? null : parsePrefix(to)
  const { family, length } = target ?? { family: gateway.family, length: 0 }
  const name = `add the route to ${to} via ${via}`
  if (family !== gateway.family) throw new SyscallError(name, errno.EINVAL)
  request(socket, name, RTM_NEWROUTE, NLM_F_CREATE_EXCL, [
    // struct rtmsg: family, lengths of destination and source, type of service, table, protocol, scope, type, flags 4.
    Buffer.of(family, length, 0, 0, RT_TABLE_MAIN, RTPROT_BOOT, RT_SCOPE_UNIVERSE, RTN_UNICAST),
    words(0),
    ...(target === null ? [] : [attribute(RTA_DST, target.bytes)]),
    attribute(RTA_GATEWAY, gateway.bytes)
  ])
}

/** Sends a request. The kernel answers during the write, so the read does not wait. */
function request(socket: number, name: string, type: number, flags: number, parts: readonly Buffer[]): void {
  const body = Buffer.concat(parts)
  const header = words(headerBytes + body.length, ((flags | NLM_F_REQUEST_ACK) << 16) | type, 0, 0)
  writeSync(socket, Buffer.concat([header, body]))
  const answer = Buffer.alloc(headerBytes + 4)
  readSync(socket, answer)
  const error = answer.readInt32LE(headerBytes)
  if (error !== 0) throw new SyscallError(name, -error)
}

function indexOf(socket: number, device: string): number {
  // struct ifreq: name 16, then a union of 24.
  const ifreq = Buffer.alloc(40)
  ifreq.write(device, 0, 15)
  check(ioctlCall(socket, SIOCGIFINDEX, ifreq) as number, `find ${device}`)
  return ifreq.readInt32LE(16)
}

/** Parses an address, whose length is optional. */
function parsePrefix(text: string): Prefix {
  const [address = '', length] = text.split('/')
  const ip = parseIp(address)
  if (ip === null) throw new SyscallError(`address "${text}"`, errno.EINVAL)
  const [family, bytes] =
    typeof ip === 'number' ? [AF_INET, ipv4Bytes(ip)] : [AF_INET6, Buffer.from(ip, 'utf16le').swap16()]
  return { family, bytes, length: length === undefined ? 8 * bytes.length : Number(length) }
}

function ipv4Bytes(address: number): Buffer {
  return words(address).swap32()
}

/** Encodes struct rtattr, padded to a multiple of four bytes. */
function attribute(type: number, value: Buffer): Buffer {
  return Buffer.concat([words((type << 16) | (4 + value.length)), value, Buffer.alloc(-value.length & 3)])
}

function words(...values: readonly number[]): Buffer {
  return Buffer.from(Uint32Array.from(values).buffer)
}
