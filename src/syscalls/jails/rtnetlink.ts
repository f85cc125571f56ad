/** Configures interfaces, addresses and routes over a socket of rtnetlink(7), as `ip` does. All functions throw SyscallError. */
import { check, errno, libc, SyscallError } from '../libc.ts'
import { AF_INET, AF_INET6, parseIp } from '../sockets/socket-address.ts'
import {
  attribute,
  exchange,
  message,
  netlinkFlag,
  receiveAll,
  subscribe,
  valuesAt,
  words
} from './netlink.ts'

const RTM_NEWLINK = 16
const RTM_DELLINK = 17
const RTM_GETLINK = 18
const RTM_NEWADDR = 20
const RTM_NEWROUTE = 24
const RTM_DELROUTE = 25
const NLM_F_CREATE_EXCL = netlinkFlag.create | netlinkFlag.exclusive
const RTMGRP_LINK = 1
const IFF_UP = 1
const IFF_ALLMULTI = 0x200
const IFLA_ADDRESS = 1
const IFLA_IFNAME = 3
const IFLA_MTU = 4
const IFLA_MASTER = 10
const IFLA_TXQLEN = 13
const IFLA_OPERSTATE = 16
const IFLA_LINKINFO = 18
const IFLA_STATS64 = 23
const IFLA_GROUP = 27
const IFLA_NET_NS_FD = 28
const IFLA_PROMISCUITY = 30
const IFLA_NUM_TX_QUEUES = 31
const IFLA_NUM_RX_QUEUES = 32
const IFLA_ALLMULTI = 61
const IFLA_INFO_KIND = 1
const IFLA_INFO_DATA = 2
const VETH_INFO_PEER = 1
const IF_OPER_UP = 6
const IFA_ADDRESS = 1
const IFA_LOCAL = 2
const IFA_BROADCAST = 4
const IFA_F_NODAD = 2
const RTA_DST = 1
const RTA_GATEWAY = 5
const RT_TABLE_MAIN = 254
const RTPROT_BOOT = 3
const RT_SCOPE_UNIVERSE = 0
const RT_SCOPE_HOST = 254
const RTN_UNICAST = 1
const SIOCGIFINDEX = 0x8933
const SIOCGIFNAME = 0x8910
const SIOCGIFFLAGS = 0x8913
/** Any group of interfaces but the default one. */
const doomedGroup = 1
/** A veth drops frames above its MTU, so the outer end has the largest. */
const maxVethMtu = 65_535

const ioctlCall = libc.func('int ioctl(int fd, uint64_t request, void *argument)')

/** An interface, by its name and its index. */
export interface Link {
  readonly name: string
  readonly index: number
}

interface LinkSettings {
  readonly mac: string
  readonly mtu: number
  readonly txQueueLength: number
}

interface Prefix {
  readonly family: number
  readonly bytes: Buffer
  readonly length: number
}

export function setLinkUp(socket: number, device: string, isUp = true): void {
  // struct ifinfomsg: family and type 4, index 4, flags 4, changed flags 4.
  request(socket, `set ${device} ${isUp ? 'up' : 'down'}`, RTM_NEWLINK, 0, [
    words(0, indexOf(socket, device), isUp ? IFF_UP : 0, IFF_UP)
  ])
}

/**
 * Unlike the requests of netdevice(7), this sets the length of the queue without a capability of the host. A TAP also gets
 * the state UP, for which scripts wait: it would be UNKNOWN until its carrier changes.
 */
export function configureLink(socket: number, device: string, settings: LinkSettings): void {
  request(socket, `configure ${device}`, RTM_NEWLINK, 0, [
    words(0, indexOf(socket, device), 0, 0),
    ...linkAttributes(settings),
    attribute(IFLA_OPERSTATE, Buffer.of(IF_OPER_UP))
  ])
}

function linkAttributes({ mac, mtu, txQueueLength }: LinkSettings): Buffer[] {
  return [
    attribute(IFLA_ADDRESS, Buffer.from(mac.replaceAll(':', ''), 'hex')),
    attribute(IFLA_MTU, words(mtu)),
    attribute(IFLA_TXQLEN, words(txQueueLength))
  ]
}

/** Adds a veth pair. The outer end is up, and the inner one is in the network namespace of a descriptor. */
export function addVeth(
  socket: number,
  outer: Link,
  inner: LinkSettings & { readonly name: string; readonly network: number }
): void {
  // By default, each end would get a queue for each processor.
  const queues = [attribute(IFLA_NUM_TX_QUEUES, words(1)), attribute(IFLA_NUM_RX_QUEUES, words(1))]
  const peer = Buffer.concat([
    words(0, 0, 0, 0),
    attribute(IFLA_IFNAME, inner.name),
    attribute(IFLA_NET_NS_FD, words(inner.network)),
    ...linkAttributes(inner),
    ...queues
  ])
  request(socket, `add the veth ${inner.name}`, RTM_NEWLINK, NLM_F_CREATE_EXCL, [
    words(0, outer.index, IFF_UP, IFF_UP),
    attribute(IFLA_IFNAME, outer.name),
    attribute(IFLA_MTU, words(maxVethMtu)),
    ...queues,
    attribute(IFLA_LINKINFO, [
      attribute(IFLA_INFO_KIND, 'veth'),
      attribute(IFLA_INFO_DATA, [attribute(VETH_INFO_PEER, peer)])
    ])
  ])
}

export function deleteLink(socket: number, index: number): void {
  request(socket, `delete interface ${index}`, RTM_DELLINK, 0, [words(0, index, 0, 0)])
}

/** Returns the request that deletes an interface by its name. */
export function linkDeletion(device: string): Buffer {
  return message(RTM_DELLINK, 0, words(0, 0, 0, 0), attribute(IFLA_IFNAME, device))
}

/** Returns the requests that delete interfaces together. The kernel then waits once for all, instead of 20 ms for each. */
export function linksDeletion(links: readonly Link[]): Buffer {
  const group = attribute(IFLA_GROUP, words(doomedGroup))
  return Buffer.concat([
    ...links.map(({ index }) => message(RTM_NEWLINK, 0, words(0, index, 0, 0), group)),
    message(RTM_DELLINK, 0, words(0, 0, 0, 0), group)
  ])
}

/** Returns whether an interface is set up; null: the namespace does not have it. */
export function isLinkUp(socket: number, index: number): boolean | null {
  const ifreq = Buffer.alloc(40)
  ifreq.writeInt32LE(index, 16)
  const isFound = [SIOCGIFNAME, SIOCGIFFLAGS].every((call) => ioctlCall(socket, call, ifreq) === 0)
  return isFound ? (ifreq.readUInt16LE(16) & IFF_UP) !== 0 : null
}

/** Returns the number of frames that an interface has dropped instead of sending them. */
export function unsentFrames(socket: number, index: number): number {
  const header = words(0, index, 0, 0)
  const [link] = exchange(socket, `read interface ${index}`, message(RTM_GETLINK, 0, header))
  const [statistics] = link === undefined ? [] : valuesAt(link.body.subarray(header.length), IFLA_STATS64)
  // `tx_dropped` is the eighth counter of struct rtnl_link_stats64.
  return Number(statistics?.readBigUInt64LE(7 * 8) ?? 0)
}

/**
 * Returns whether an interface accepts all multicast frames, as in a bridge or during a capture. Before Linux 6.1, this
 * omits the interfaces of a multicast router.
 */
export function acceptsAllMulticast(socket: number, index: number): boolean {
  const header = words(0, index, 0, 0)
  const [link] = exchange(socket, `read interface ${index}`, message(RTM_GETLINK, 0, header))
  if (link === undefined) return false
  const attributes = link.body.subarray(header.length)
  const isSet = (type: number): boolean => valuesAt(attributes, type).some((one) => one.readUInt32LE() !== 0)
  const hasFlag = (link.body.readUInt32LE(8) & IFF_ALLMULTI) !== 0
  return hasFlag || [IFLA_MASTER, IFLA_PROMISCUITY, IFLA_ALLMULTI].some(isSet)
}

export function subscribeToLinks(socket: number): void {
  subscribe(socket, RTMGRP_LINK)
}

/** Returns the indexes of the interfaces whose change or deletion a subscribed socket has received; null: some are missing. */
export function changedLinks(socket: number): number[] | null {
  return receiveAll(socket)?.map(({ body }) => body.readInt32LE(4)) ?? null
}

/**
 * Adds an address. An IPv4 address gets the broadcast address of its subnet, if that has one. With `skipsDad`, an IPv6
 * address is usable at once, without duplicate address detection.
 */
export function addAddress(
  socket: number,
  device: string,
  address: string,
  { skipsDad = false }: { readonly skipsDad?: boolean } = {}
): void {
  const { family, bytes, length } = parsePrefix(address)
  const scope = family === AF_INET && bytes[0] === 127 ? RT_SCOPE_HOST : RT_SCOPE_UNIVERSE
  const hasBroadcast = family === AF_INET && length < 31
  request(socket, `add ${address} to ${device}`, RTM_NEWADDR, NLM_F_CREATE_EXCL, [
    // struct ifaddrmsg: family, length of the prefix, flags, scope, index 4.
    Buffer.of(family, length, skipsDad && family === AF_INET6 ? IFA_F_NODAD : 0, scope),
    words(indexOf(socket, device)),
    attribute(IFA_LOCAL, bytes),
    attribute(IFA_ADDRESS, bytes),
    ...(hasBroadcast ? [attribute(IFA_BROADCAST, ipv4Bytes(bytes.readInt32BE() | (-1 >>> length)))] : [])
  ])
}

interface Route {
  /** A prefix, or `default`. */
  readonly to: string
  readonly via: string
}

type RouteVerb = 'add' | 'replace' | 'delete'

const routeRequests: Readonly<Record<RouteVerb, { readonly type: number; readonly flags: number }>> = {
  add: { type: RTM_NEWROUTE, flags: NLM_F_CREATE_EXCL },
  replace: { type: RTM_NEWROUTE, flags: netlinkFlag.create | netlinkFlag.replace },
  delete: { type: RTM_DELROUTE, flags: 0 }
}
/** The errors of one batch must fit into the receive buffer of the socket. */
const routesPerBatch = 128

/** Changes routes in batches. A route that is to be deleted may be missing. */
export function changeRoutes(socket: number, verb: RouteVerb, routes: readonly Route[]): void {
  const { type, flags } = routeRequests[verb]
  for (let first = 0; first < routes.length; first += routesPerBatch) {
    const batch = routes.slice(first, first + routesPerBatch)
    const { to, via } = batch[0] as Route
    const name = `${verb} the route to ${to} via ${via}${batch.length > 1 ? ' or a later one' : ''}`
    try {
      exchange(socket, name, Buffer.concat(batch.map((route) => routeMessage(type, flags, route))))
    } catch (error: unknown) {
      if (verb !== 'delete' || !(error instanceof SyscallError) || error.errno !== errno.ESRCH) throw error
    }
  }
}

function routeMessage(type: number, flags: number, { to, via }: Route): Buffer {
  const gateway = parsePrefix(via)
  const target = to === 'default' ? null : parsePrefix(to)
  const { family, length } = target ?? { family: gateway.family, length: 0 }
  if (family !== gateway.family) throw new SyscallError(`the route to ${to} via ${via}`, errno.EINVAL)
  return message(
    type,
    flags,
    // struct rtmsg: family, lengths of destination and source, type of service, table, protocol, scope, type, flags 4.
    Buffer.of(family, length, 0, 0, RT_TABLE_MAIN, RTPROT_BOOT, RT_SCOPE_UNIVERSE, RTN_UNICAST, 0, 0, 0, 0),
    ...(target === null ? [] : [attribute(RTA_DST, target.bytes)]),
    attribute(RTA_GATEWAY, gateway.bytes)
  )
}

function request(socket: number, name: string, type: number, flags: number, parts: readonly Buffer[]): void {
  exchange(socket, name, message(type, flags, ...parts))
}

export function indexOf(socket: number, device: string): number {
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
