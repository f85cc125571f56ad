/**
 * TAP devices (Linux Documentation/networking/tuntap.rst): network interfaces whose frames are read and written on a
 * descriptor. An interface is created in the caller's network namespace, keeps its descriptor when it moves to
 * another one (`ip link set NAME netns …`), and is deleted when the descriptor is closed.
 */
import { allocate, check, close, free, libc, prepareDescriptor, SyscallError, writeFrom } from './libc.ts'

const O_RDWR_NONBLOCK_CLOEXEC = 2 | 0o4000 | 0o2000000
const TUNSETIFF = 0x400454ca
const TUNSETPERSIST = 0x400454cb
const TUNGETIFF = 0x800454d2
const TUNSETOFFLOAD = 0x400454d0
const TUNSETVNETHDRSZ = 0x400454d8
const TUNSETCARRIER = 0x400454e2
const TUNGETDEVNETNS = 0x54e3
const IFF_TAP_NO_PI = 0x0002 | 0x1000
const IFF_VNET_HDR = 0x4000
/** Offload of checksums and of TCP segmentation for IPv4 and IPv6, also with ECN. */
const TUN_F_ALL_TCP = 1 | 2 | 4 | 8
/** Segmentation of UDP for IPv4 and IPv6, since Linux 6.2. */
const TUN_F_USO = 0x20 | 0x40
/** Bytes of virtio_net_hdr_v1. */
const vnetHeaderBytes = 12
const SIOCGIFFLAGS = 0x8913
const SIOCSIFFLAGS = 0x8914
const SIOCSIFMTU = 0x8922
const SIOCSIFHWADDR = 0x8924
const SIOCSIFTXQLEN = 0x8943
const SIOCETHTOOL = 0x8946
const ETHTOOL_STXCSUM = 0x17
const IFF_UP = 1
const POLLOUT = 4
const ARPHRD_ETHER = 1
const AF_INET = 2
const SOCK_DGRAM_CLOEXEC = 2 | 0o2000000

const openCall = libc.func('int open(const char *path, int flags)')
const ioctlCall = libc.func('int ioctl(int fd, uint64_t request, uint64_t argument)')
const pollCall = libc.func('int poll(uint64_t descriptors, uint64_t count, int timeout)')
const socketCall = libc.func('int socket(int domain, int type, int protocol)')

/** struct ifreq: name 16, then a union of 24. */
const request = allocate(40)

export interface InterfaceSettings {
  readonly mtu?: number
  /** `02:xx:…`. */
  readonly mac?: string
  /**
   * Maximum number of frames that the kernel queues for the reader. Keep this low, so that queues build up in the
   * forwarder, which manages them.
   */
  readonly txQueueLength?: number
  readonly up?: boolean
}

export interface TapOptions {
  /**
   * Whether frames have a virtio_net header. The kernel then leaves checksums and TCP segmentation to the reader.
   * Default: false.
   */
  readonly offload?: boolean
}

/**
 * Creates the TAP interface `name` (at most 15 bytes) in the caller's namespace and returns its non-blocking
 * descriptor. Throws SyscallError: EPERM without CAP_NET_ADMIN, ENOENT without /dev/net/tun, EBUSY if the name is in
 * use.
 */
export function openTap(name: string, { offload = false }: TapOptions = {}): number {
  const fd = check(openCall('/dev/net/tun', O_RDWR_NONBLOCK_CLOEXEC) as number, 'open /dev/net/tun')
  return createTap(fd, name, { offload })
}

/** Does the same for an open /dev/net/tun, in the namespace in which it was opened. Closes it after an error. */
export function createTap(fd: number, name: string, { offload = false }: TapOptions): number {
  return prepareDescriptor(fd, () => {
    nameRequest(name)
    request.view.setUint16(16, IFF_TAP_NO_PI | (offload ? IFF_VNET_HDR : 0), true)
    check(ioctlCall(fd, TUNSETIFF, request.address) as number, `TUNSETIFF ${name}`)
    if (offload) {
      request.view.setInt32(0, vnetHeaderBytes, true)
      check(ioctlCall(fd, TUNSETVNETHDRSZ, request.address) as number, `TUNSETVNETHDRSZ ${name}`)
      check(ioctlCall(fd, TUNSETOFFLOAD, TUN_F_ALL_TCP) as number, `TUNSETOFFLOAD ${name}`)
    }
  })
}

/**
 * Makes the interface outlive its descriptor. Linux then deletes it with its namespace, many at once and in the background.
 * Otherwise closing the descriptor would take 20 ms.
 */
export function persistTap(fd: number): void {
  ioctlCall(fd, TUNSETPERSIST, 1)
}

/** Returns the length of the header before each frame of a TAP: 0 without offload. */
export function tapHeaderBytes(fd: number): number {
  request.bytes.fill(0)
  check(ioctlCall(fd, TUNGETIFF, request.address) as number, 'TUNGETIFF')
  return (request.view.getUint16(16, true) & IFF_VNET_HDR) === 0 ? 0 : vnetHeaderBytes
}

/** Returns the present name of a TAP's interface. Throws SyscallError. */
export function tapName(fd: number): string {
  check(ioctlCall(fd, TUNGETIFF, request.address) as number, 'TUNGETIFF')
  return Buffer.from(request.bytes.subarray(0, request.bytes.indexOf(0))).toString()
}

/** Opens the network namespace of a TAP. Throws SyscallError: EPERM without CAP_NET_ADMIN there. */
export function openTapNetwork(fd: number): number {
  return check(ioctlCall(fd, TUNGETDEVNETNS, 0) as number, 'TUNGETDEVNETNS')
}

/**
 * Returns whether the kernel divides long UDP frames that are written to a TAP with offload. The interface itself sends
 * none.
 */
export function supportsLongUdp(fd: number): boolean {
  const isSupported = (ioctlCall(fd, TUNSETOFFLOAD, TUN_F_ALL_TCP | TUN_F_USO) as number) === 0
  if (isSupported) check(ioctlCall(fd, TUNSETOFFLOAD, TUN_F_ALL_TCP) as number, 'TUNSETOFFLOAD')
  return isSupported
}

/** Returns whether the interface of a TAP is up, in whichever namespace: only then is its descriptor writable. */
export function isTapUp(fd: number): boolean {
  // struct pollfd: descriptor 4, events 2, returned events 2.
  request.view.setInt32(0, fd, true)
  request.view.setUint16(4, POLLOUT, true)
  const isInterrupted = (pollCall(request.address, 1, 0) as number) < 0
  return isInterrupted || (request.view.getUint16(6, true) & POLLOUT) !== 0
}

/** Sets the carrier of a TAP. Does nothing before Linux 5.0, or if the interface has been deleted. */
export function setTapCarrier(fd: number, up: boolean): void {
  request.view.setInt32(0, up ? 1 : 0, true)
  ioctlCall(fd, TUNSETCARRIER, request.address)
}

/**
 * Sends one frame through the TAP, so that the interface receives it from outside. Returns false if the kernel does not
 * accept the frame.
 */
export function sendFrame(fd: number, frame: Uint8Array): boolean {
  const headerBytes = tapHeaderBytes(fd)
  const bytes = headerBytes + frame.length
  const memory = allocate(bytes)
  memory.bytes.set(frame, headerBytes)
  const isTaken = writeFrom(fd, memory.address, bytes) === bytes
  free(memory)
  return isTaken
}

/** Changes settings of an interface in the caller's namespace (netdevice(7)). Throws SyscallError. */
export function configureInterface(name: string, settings: InterfaceSettings): void {
  const fd = check(socketCall(AF_INET, SOCK_DGRAM_CLOEXEC, 0) as number, 'socket')
  try {
    if (settings.mtu !== undefined) setWord(fd, SIOCSIFMTU, name, settings.mtu)
    if (settings.txQueueLength !== undefined) setWord(fd, SIOCSIFTXQLEN, name, settings.txQueueLength)
    if (settings.mac !== undefined) setMac(fd, name, settings.mac)
    if (settings.up !== undefined) setUp(fd, name, settings.up)
  } finally {
    close(fd)
  }
}

/** Makes an interface in the namespace of a socket send only single frames with their checksums. Throws SyscallError. */
export function endOffloads(socket: number, name: string): void {
  // The union of the request begins with a pointer to a struct ethtool_value, and has room for that.
  const valueAt = 24
  nameRequest(name)
  request.view.setBigUint64(16, BigInt(request.address + valueAt), true)
  request.view.setUint32(valueAt, ETHTOOL_STXCSUM, true)
  check(ioctlCall(socket, SIOCETHTOOL, request.address) as number, `SIOCETHTOOL ${name}`)
}

function setWord(fd: number, operation: number, name: string, value: number): void {
  nameRequest(name)
  request.view.setInt32(16, value, true)
  check(ioctlCall(fd, operation, request.address) as number, `ioctl ${operation.toString(16)} ${name}`)
}

function setMac(fd: number, name: string, mac: string): void {
  nameRequest(name)
  request.view.setUint16(16, ARPHRD_ETHER, true)
  const bytes = mac.split(':').map((part) => Number.parseInt(part, 16))
  request.bytes.set(bytes.slice(0, 6), 18)
  check(ioctlCall(fd, SIOCSIFHWADDR, request.address) as number, `SIOCSIFHWADDR ${name}`)
}

function setUp(fd: number, name: string, up: boolean): void {
  nameRequest(name)
  check(ioctlCall(fd, SIOCGIFFLAGS, request.address) as number, `SIOCGIFFLAGS ${name}`)
  const flags = request.view.getUint16(16, true)
  request.view.setUint16(16, up ? flags | IFF_UP : flags & ~IFF_UP, true)
  check(ioctlCall(fd, SIOCSIFFLAGS, request.address) as number, `SIOCSIFFLAGS ${name}`)
}

function nameRequest(name: string): void {
  const bytes = Buffer.from(name)
  if (bytes.length === 0 || bytes.length > 15) throw new SyscallError(`interface name "${name}"`, 22)
  request.bytes.fill(0)
  request.bytes.set(bytes, 0)
}
