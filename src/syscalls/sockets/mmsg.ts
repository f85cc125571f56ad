/**
 * Sends and receives UDP datagrams in batches with sendmmsg(2) and recvmmsg(2). The message headers are written once,
 * and each batch changes only a few fields. Datagrams are in slots of the caller's memory.
 *
 * If the kernel supports it, datagrams of equal length to one address pass the kernel as one message (UDP_SEGMENT and
 * UDP_GRO, udp(7)). On the wire, they are normal datagrams.
 */
import { allocate, errno, lastErrno, libc, type NativeMemory, SyscallError } from '../libc.ts'
import {
  type Ip,
  isIpv6At,
  isSameSockaddr,
  readIp,
  readPort,
  sockaddrBytes,
  sockaddrLength,
  writeSockaddr
} from './socket-address.ts'

/** struct mmsghdr 64, struct iovec 16, an address 32, room for two cmsghdr 64 (64-bit Linux, little endian). */
const headerBytes = 64
const iovecAt = 64
const nameAt = 80
const controlAt = 112
const controlBytes = 64
const recordBytes = controlAt + controlBytes
/** Space of the cmsghdr with a segment length or a TOS, and of the one with an interface, which follows it. */
const optionBytes = 24
const interfaceBytes = 32
const nameBytes = 32
/** Offsets of fields in a header. */
const nameField = 0
const nameLengthField = 8
const iovecField = 16
const iovecCountField = 24
const controlField = 32
const controlLengthField = 40
const messageLengthField = 56
const MSG_DONTWAIT = 0x40
const IPPROTO_IP = 0
const IP_TOS = 1
const IP_PKTINFO = 8
const IPPROTO_IPV6 = 41
const IPV6_TCLASS = 67
const SOL_UDP = 17
const UDP_SEGMENT = 103
const UDP_GRO = 104

/** Limits of one message: 64 segments, and the bytes of an IP packet. */
const maxSegments = 64
const maxMessageBytes = 65_507
/**
 * Maximum number of retries after an error. If an earlier datagram caused an ICMP error, the kernel reports it as the
 * error of the next call. That call transfers nothing, but a retry succeeds.
 */
const maxRetries = 4
/** Maximum number of remembered addresses that do not support segmentation. */
const maxUnsegmented = 256

/**
 * Errors that only this program can cause. Any other error may come from the network: a UDP socket returns the errors
 * that ICMP messages represent, such as ECONNREFUSED, ENOPROTOOPT and EMSGSIZE.
 */
const misuse: ReadonlySet<number> = new Set([
  errno.EBADF,
  errno.EFAULT,
  errno.EINVAL,
  errno.ENOSYS,
  errno.ENOTSOCK
])

const receiveMany = libc.func(
  'int recvmmsg(int fd, uint64_t messages, uint32_t count, int flags, uint64_t timeout)'
)
const sendMany = libc.func('int sendmmsg(int fd, uint64_t messages, uint32_t count, int flags)')

/**
 * A batch of `slots` datagrams. Their slots of `slotBytes` each start at `base` in `memory`. A separate memory
 * contains first all message headers, which must be contiguous for the system calls, then the iovecs, then the
 * addresses.
 */
class Batch {
  readonly slots: number
  readonly slotBytes: number
  readonly base: number
  protected readonly headers: NativeMemory
  protected readonly iovecs: number
  protected readonly names: number
  protected readonly controls: number

  constructor(memory: NativeMemory, base: number, slots: number, slotBytes: number) {
    if (base + slots * slotBytes > memory.bytes.length) throw new RangeError('slots outside of the memory')
    this.slots = slots
    this.slotBytes = slotBytes
    this.base = base
    this.headers = allocate(slots * recordBytes)
    this.iovecs = slots * iovecAt
    this.names = slots * nameAt
    this.controls = slots * controlAt
    const { view } = this.headers
    for (let slot = 0; slot < slots; slot++) {
      const header = slot * headerBytes
      this.point(header + nameField, this.names + slot * nameBytes)
      view.setUint32(header + nameLengthField, sockaddrBytes, true)
      this.point(header + iovecField, this.iovecs + slot * 16)
      view.setUint32(header + iovecCountField, 1, true)
      view.setBigUint64(this.iovecs + slot * 16, BigInt(memory.address + base + slot * slotBytes), true)
      view.setUint32(this.iovecs + slot * 16 + 8, slotBytes, true)
    }
  }

  /** Writes the address of `offset` in the headers' memory at `at`, without a BigInt. */
  protected point(at: number, offset: number): void {
    const address = this.headers.address + offset
    this.headers.view.setUint32(at, address % 0x100000000, true)
    this.headers.view.setUint32(at + 4, Math.floor(address / 0x100000000), true)
  }

  /** Returns the offset of a slot in the memory. */
  at(slot: number): number {
    return this.base + slot * this.slotBytes
  }
}

/**
 * Datagrams received in one call. A slot contains one datagram, or several of equal length, of which the last may be
 * shorter.
 */
export class ReceiveBatch extends Batch {
  #count: number

  constructor(memory: NativeMemory, base: number, slots: number, slotBytes: number) {
    super(memory, base, slots, slotBytes)
    this.#count = slots
    for (let slot = 0; slot < slots; slot++) {
      this.point(slot * headerBytes + controlField, this.controls + slot * controlBytes)
    }
  }

  /**
   * Receives the queued datagrams, at most one batch. Returns the number of filled slots; 0 if no datagram is queued.
   * Skips errors caused by the network, which are also in the socket's error queue. Throws SyscallError for an invalid
   * call.
   */
  receive(fd: number): number {
    const { view, address } = this.headers
    for (let slot = 0; slot < this.#count; slot++) {
      view.setUint32(slot * headerBytes + nameLengthField, sockaddrBytes, true)
      view.setUint32(slot * headerBytes + controlLengthField, 32, true)
    }
    this.#count = 0
    for (let retries = 0; retries <= maxRetries; retries++) {
      const count = receiveMany(fd, address, this.slots, MSG_DONTWAIT, 0) as number
      if (count >= 0) return (this.#count = count)
      const error = lastErrno()
      if (misuse.has(error)) throw new SyscallError('recvmmsg', error)
      if (error === errno.EAGAIN) break
    }
    return 0
  }

  /** Returns the bytes of all datagrams in a slot. */
  length(slot: number): number {
    return this.headers.view.getUint32(slot * headerBytes + messageLengthField, true)
  }

  /** Returns the length of each datagram in a slot, at least 1; the last has the remaining bytes. */
  segment(slot: number): number {
    const { view } = this.headers
    const control = this.controls + slot * controlBytes
    const isCoalesced =
      view.getUint32(slot * headerBytes + controlLengthField, true) >= 20 &&
      view.getInt32(control + 8, true) === SOL_UDP &&
      view.getInt32(control + 12, true) === UDP_GRO
    return Math.max(1, isCoalesced ? view.getUint16(control + 16, true) : this.length(slot))
  }

  /** Returns the address of the source. */
  ip(slot: number): Ip {
    return readIp(this.headers.view, this.names + slot * nameBytes)
  }

  port(slot: number): number {
    return readPort(this.headers.view, this.names + slot * nameBytes)
  }
}

export interface SendOptions {
  /** IP type of service of all datagrams (CS6 is 0xc0). Excludes `segmented`. */
  readonly tos?: number
  /** Sends datagrams of equal length to one address as one message, see `supportsSegmentation` in udp.ts. */
  readonly segmented?: boolean
}

/** Sends datagrams in one call: `acquire` a slot, fill it, `commit` it, `flush` all. */
export class SendBatch extends Batch {
  #used = 0
  readonly #segmented: boolean
  /** Addresses whose route does not support segmentation. */
  readonly #unsegmented = new Set<Ip>()
  readonly #tos: number
  /** For a slot with several datagrams: the length of each; 0: the slot contains one datagram. */
  readonly #parts: Uint16Array
  /** By slot: the index of the interface that sends it; 0: the routing table decides. */
  readonly #interfaces: Uint32Array
  /** First slot of each message of a flush. */
  readonly #first: Int32Array
  /** Number of datagrams that the kernel refused, because of a full buffer, their length or a missing route. */
  dropped = 0

  constructor(
    memory: NativeMemory,
    base: number,
    slots: number,
    slotBytes: number,
    options: SendOptions = {}
  ) {
    super(memory, base, slots, slotBytes)
    this.#segmented = options.segmented ?? false
    this.#tos = options.tos ?? 0
    this.#first = new Int32Array(slots)
    this.#parts = new Uint16Array(slots)
    this.#interfaces = new Uint32Array(slots)
    const { view } = this.headers
    const type = this.#segmented ? UDP_SEGMENT : IP_TOS
    for (let slot = 0; slot < slots; slot++) {
      // struct cmsghdr {len u64, level i32, type i32}, then a u16 (segment) or an int (TOS).
      const control = this.controls + slot * controlBytes
      view.setUint32(control, this.#segmented ? 18 : 20, true)
      view.setInt32(control + 8, this.#segmented ? SOL_UDP : IPPROTO_IP, true)
      view.setInt32(control + 12, type, true)
      view.setInt32(control + 16, this.#tos, true)
      // Its data is struct in_pktinfo {interface i32, two addresses}.
      view.setUint32(control + optionBytes, 28, true)
      view.setInt32(control + optionBytes + 8, IPPROTO_IP, true)
      view.setInt32(control + optionBytes + 12, IP_PKTINFO, true)
    }
  }

  /** Number of slots that are not yet sent. */
  get used(): number {
    return this.#used
  }

  /** Returns the next free slot; -1 if the batch is full and must be flushed. */
  acquire(): number {
    if (this.#used === this.slots) return -1
    this.#setLength(this.#used, 0)
    return this.#used++
  }

  /**
   * Sets the length and destination of a slot. A slot of length 0 is not sent. An IPv4 datagram with an `interfaceIndex`
   * uses only the routes of that interface.
   */
  commit(slot: number, length: number, ip: Ip, port: number, interfaceIndex = 0): void {
    this.#interfaces[slot] = interfaceIndex
    this.#setLength(slot, length)
    this.#parts[slot] = 0
    writeSockaddr(this.headers.view, this.names + slot * nameBytes, ip, port)
  }

  /** Returns whether {@link commitMany} works for an address. */
  canSegment(ip: Ip): boolean {
    return this.#segmented && !this.#unsegmented.has(ip)
  }

  /**
   * Does the same as {@link commit} for a slot with several datagrams of `part` bytes each; the last one may be
   * shorter.
   */
  commitMany(slot: number, length: number, part: number, ip: Ip, port: number): void {
    this.commit(slot, length, ip, port)
    this.#parts[slot] = part
  }

  /**
   * Sends and frees all slots. A datagram that the kernel refuses for any reason is counted in `dropped` and does not
   * delay other datagrams.
   */
  flush(fd: number): void {
    let messages = this.#writeHeaders(0, 0)
    let sent = 0
    let retries = 0
    while (sent < messages) {
      const header = sent * headerBytes
      const count = sendMany(fd, this.headers.address + header, messages - sent, MSG_DONTWAIT) as number
      if (count > 0) {
        sent += count
        retries = 0
        continue
      }
      const error = lastErrno()
      const first = this.#first[sent] as number
      if (error === errno.EAGAIN) {
        // The socket's buffer is full: the remaining datagrams are dropped too.
        this.dropped += this.#used - first
        break
      }
      const isQueueFull = error === errno.ENOBUFS
      if (!isQueueFull && retries++ < maxRetries) continue
      retries = 0
      const segments = this.headers.view.getUint32(header + iovecCountField, true)
      if (segments > 1 && !isQueueFull) {
        // Either each datagram or only the whole message is too long. Send the datagrams one by one to find out.
        if (error === errno.EIO) this.#neverSegment(first)
        messages = this.#writeHeaders(first, first + segments)
        sent = 0
        continue
      }
      if (error === errno.EIO && this.#parts[first] !== 0) this.#neverSegment(first)
      this.dropped += segments
      sent++
    }
    this.#used = 0
  }

  /**
   * Disables segmentation for a slot's address. The kernel reports EIO if the route uses IPsec or a device without
   * checksum offload.
   */
  #neverSegment(slot: number): void {
    if (this.#unsegmented.size === maxUnsegmented) this.#unsegmented.clear()
    this.#unsegmented.add(this.#ip(slot))
  }

  /**
   * Writes the message headers for the slots from `from` on, and returns their number. Each slot before `singleUntil`
   * gets its own message.
   */
  #writeHeaders(from: number, singleUntil: number): number {
    const { view } = this.headers
    let messages = 0
    for (let slot = from; slot < this.#used;) {
      const length = this.#length(slot)
      if (length === 0) {
        slot++
        continue
      }
      const part = this.#parts[slot] as number
      const count = part === 0 && this.#segmented && slot >= singleUntil ? this.#run(slot, length) : 1
      const header = messages * headerBytes
      const name = this.names + slot * nameBytes
      this.point(header + nameField, name)
      view.setUint32(header + nameLengthField, sockaddrLength(view, name), true)
      this.point(header + iovecField, this.iovecs + slot * 16)
      view.setUint32(header + iovecCountField, count, true)
      this.#writeControl(messages, slot, part === 0 && count > 1 ? length : part)
      this.#first[messages++] = slot
      slot += count
    }
    return messages
  }

  /** Writes the control data of a message that starts with `slot`. `segment`: length of its datagrams; 0: it has one. */
  #writeControl(message: number, slot: number, segment: number): void {
    const { view } = this.headers
    const header = message * headerBytes
    const control = this.controls + message * controlBytes
    const interfaceIndex = this.#interfaces[slot] as number
    const usedBytes = segment !== 0 || this.#tos !== 0 ? optionBytes : 0
    if (segment !== 0) view.setUint16(control + 16, segment, true)
    else if (this.#tos !== 0) this.#setTosType(control, isIpv6At(view, this.names + slot * nameBytes))
    view.setUint32(control + optionBytes + 16, interfaceIndex, true)
    this.point(header + controlField, control + optionBytes - usedBytes)
    view.setUint32(header + controlLengthField, usedBytes + (interfaceIndex === 0 ? 0 : interfaceBytes), true)
  }

  #setTosType(control: number, isIpv6: boolean): void {
    const { view } = this.headers
    view.setInt32(control + 8, isIpv6 ? IPPROTO_IPV6 : IPPROTO_IP, true)
    view.setInt32(control + 12, isIpv6 ? IPV6_TCLASS : IP_TOS, true)
  }

  /**
   * Returns how many slots from `slot` on can be sent as one message. They must have equal addresses and lengths; only
   * the last one may be shorter.
   */
  #run(slot: number, length: number): number {
    if (this.#unsegmented.size > 0 && this.#unsegmented.has(this.#ip(slot))) return 1
    const { view } = this.headers
    const name = this.names + slot * nameBytes
    const maxCount = Math.min(maxSegments, Math.floor(maxMessageBytes / length), this.#used - slot)
    let count = 1
    while (count < maxCount) {
      const next = this.#length(slot + count)
      const isSameAddress = isSameSockaddr(view, name, name + count * nameBytes)
      if (!isSameAddress || next === 0 || next > length || this.#parts[slot + count] !== 0) break
      if (this.#interfaces[slot + count] !== this.#interfaces[slot]) break
      count++
      if (next < length) break
    }
    return count
  }

  #ip(slot: number): Ip {
    return readIp(this.headers.view, this.names + slot * nameBytes)
  }

  #length(slot: number): number {
    return this.headers.view.getUint32(this.iovecs + slot * 16 + 8, true)
  }

  #setLength(slot: number, length: number): void {
    this.headers.view.setUint32(this.iovecs + slot * 16 + 8, length, true)
  }
}
