/**
 * Messages of vhost-user as used by QEMU and by Linux's virtio_uml (QEMU, docs/interop/vhost-user.rst;
 * arch/um/drivers/virtio_uml.c): a 12-byte header (request, flags, size) and a payload, little endian. The sender may
 * be a compromised machine, so every field is checked here before it is used.
 */
import { VhostProtocolError } from './fault.ts'

export const headerBytes = 12
/**
 * Maximum payload length. The longest payload in the specification, a configuration space of 256 bytes, is far shorter.
 */
export const maxPayloadBytes = 4096
/** Largest ring; UML's driver uses 256. */
export const maxRingSize = 1024
/** Largest memory of a guest, bytes. */
export const maxMemoryBytes: number = 64 * 2 ** 30
/** Maximum number of regions of a guest's memory, that of the specification. */
const maxRegions = 8
const regionBytes = 32

/** Requests of the front end. */
export const request = {
  getFeatures: 1,
  setFeatures: 2,
  setOwner: 3,
  resetOwner: 4,
  setMemoryTable: 5,
  setLogBase: 6,
  setRingSize: 8,
  setRingAddress: 9,
  setRingBase: 10,
  getRingBase: 11,
  setKick: 12,
  setCall: 13,
  setError: 14,
  getProtocolFeatures: 15,
  setProtocolFeatures: 16,
  enableRing: 18,
  setBackendChannel: 21,
  getConfig: 24,
  setConfig: 25
} as const

/** Request of the back end on the channel that the front end opened. */
const configChanged = 2

/** Header flags: version 1 in two bits, reply, and a required acknowledgement. */
const version = 1
const versionBits = 3
const replyBit = 4
const needReplyBit = 8

/** Features of every device: negotiation of protocol features, and virtio 1. */
export const protocolFeaturesBit: bigint = 1n << 30n
export const version1Bit: bigint = 1n << 32n
/**
 * QEMU saves a machine only if its back ends offer to log the pages that they write: VHOST_F_LOG_ALL, and the protocol
 * feature LOG_SHMFD. Machines are saved only while they are paused, when all rings are stopped, so the log stays empty.
 */
export const frontEndFeatures: Readonly<Record<FrontEnd, bigint>> = { uml: 0n, qemu: 1n << 26n }
/** Protocol features. */
const sharedLog = 1n << 1n
const replyAck = 1n << 3n
const backendChannel = 1n << 5n
const configSpace = 1n << 9n
/**
 * Protocol features for each front end. Without the back end's channel, UML's driver would request interrupt 0, which
 * belongs to the timer. QEMU has the configuration space of a vNIC itself.
 */
export const protocolFeatures: Readonly<Record<FrontEnd, bigint>> = {
  uml: replyAck | backendChannel | configSpace,
  qemu: replyAck | sharedLog
}

export type FrontEnd = 'uml' | 'qemu'

export interface Header {
  readonly request: number
  readonly size: number
  readonly needReply: boolean
}

/** A parsed message. */
export type Message =
  | { readonly kind: 'get-features' | 'get-protocol-features' | 'log' | 'ignored' }
  | { readonly kind: 'set-features' | 'set-protocol-features'; readonly features: bigint }
  | { readonly kind: 'memory'; readonly regions: readonly MemoryRegion[] }
  | { readonly kind: 'ring-size' | 'ring-base'; readonly ring: number; readonly value: number }
  | { readonly kind: 'get-ring-base'; readonly ring: number }
  | { readonly kind: 'ring-address'; readonly ring: number; readonly address: RingAddress }
  | { readonly kind: 'kick' | 'call' | 'error'; readonly ring: number; readonly withDescriptor: boolean }
  | { readonly kind: 'enable'; readonly ring: number; readonly enabled: boolean }
  | { readonly kind: 'channel' }
  | { readonly kind: 'get-config'; readonly offset: number; readonly size: number }

/** A region of a machine's memory. UML has one; QEMU leaves gaps for devices. */
export interface MemoryRegion {
  /** Physical address in the guest, used by descriptors. */
  readonly guest: number
  readonly size: number
  /** Address in the front end's process, used by ring addresses. */
  readonly user: number
  /** Offset in the file. */
  readonly offset: number
}

/** Addresses of a ring's three parts in the front end's process. */
export interface RingAddress {
  readonly table: number
  readonly used: number
  readonly available: number
}

/** Parses a header. Throws {@link VhostProtocolError}. */
export function parseHeader(bytes: Uint8Array): Header {
  const view = viewOf(bytes)
  const flags = view.getUint32(4, true)
  const size = view.getUint32(8, true)
  if ((flags & versionBits) !== version || (flags & replyBit) !== 0)
    throw new VhostProtocolError(`message with flags ${flags}`)
  if (size > maxPayloadBytes) throw new VhostProtocolError(`message of ${size} bytes`)
  return { request: view.getUint32(0, true), size, needReply: (flags & needReplyBit) !== 0 }
}

/** Parses a message with its whole payload. Throws {@link VhostProtocolError}. */
export function parseMessage(header: Header, payload: Uint8Array): Message {
  const view = viewOf(payload)
  const need = (bytes: number): void => {
    if (payload.length < bytes)
      throw new VhostProtocolError(`request ${header.request} of ${payload.length} bytes`)
  }
  switch (header.request) {
    case request.getFeatures:
      return { kind: 'get-features' }
    case request.getProtocolFeatures:
      return { kind: 'get-protocol-features' }
    case request.setOwner:
    case request.resetOwner:
    case request.setConfig:
      return { kind: 'ignored' }
    case request.setLogBase:
      return { kind: 'log' }
    case request.setBackendChannel:
      return { kind: 'channel' }
    case request.setFeatures:
    case request.setProtocolFeatures: {
      need(8)
      const kind = header.request === request.setFeatures ? 'set-features' : 'set-protocol-features'
      return { kind, features: view.getBigUint64(0, true) }
    }
    case request.setMemoryTable:
      need(8)
      return { kind: 'memory', regions: parseRegions(view, need) }
    case request.getConfig:
      need(12)
      return { kind: 'get-config', ...parseConfigRange(view, payload.length) }
    default:
      need(8)
      return parseRingMessage(header, view, need)
  }
}

function parseRingMessage(header: Header, view: DataView, need: (bytes: number) => void): Message {
  const ring = view.getUint32(0, true)
  const value = view.getUint32(4, true)
  switch (header.request) {
    case request.setRingSize:
      if (value < 1 || value > maxRingSize || (value & (value - 1)) !== 0)
        throw new VhostProtocolError(`ring of ${value} entries`)
      return { kind: 'ring-size', ring, value }
    case request.setRingBase:
      if (value > 0xffff) throw new VhostProtocolError(`ring base ${value}`)
      return { kind: 'ring-base', ring, value }
    case request.getRingBase:
      return { kind: 'get-ring-base', ring }
    case request.enableRing:
      return { kind: 'enable', ring, enabled: value !== 0 }
    case request.setRingAddress:
      need(40)
      return { kind: 'ring-address', ring, address: parseRingAddress(view) }
    case request.setKick:
      return { kind: 'kick', ...parseDescriptorRing(ring) }
    case request.setCall:
      return { kind: 'call', ...parseDescriptorRing(ring) }
    case request.setError:
      return { kind: 'error', ...parseDescriptorRing(ring) }
    default:
      throw new VhostProtocolError(`request ${header.request}`)
  }
}

/** Byte 0 is the ring; bit 8 means that there is no descriptor. */
function parseDescriptorRing(word: number): { ring: number; withDescriptor: boolean } {
  return { ring: word & 0xff, withDescriptor: (word & 0x100) === 0 }
}

function parseRegions(view: DataView, need: (bytes: number) => void): MemoryRegion[] {
  const count = view.getUint32(0, true)
  if (count < 1 || count > maxRegions) throw new VhostProtocolError(`${count} regions of memory`)
  need(8 + count * regionBytes)
  const regions = Array.from({ length: count }, (_, i) => parseRegion(view, 8 + i * regionBytes))
  const bytes = regions.reduce((sum, { size }) => sum + size, 0)
  if (bytes > maxMemoryBytes) throw new VhostProtocolError(`memory of ${bytes} bytes`)
  return regions
}

function parseRegion(view: DataView, at: number): MemoryRegion {
  const region = {
    guest: address(view, at),
    size: address(view, at + 8),
    user: address(view, at + 16),
    offset: address(view, at + 24)
  }
  if (region.size < 1) throw new VhostProtocolError('memory of 0 bytes')
  if (region.offset % 4096 !== 0 || region.offset > maxMemoryBytes)
    throw new VhostProtocolError(`memory at ${region.offset} of its file`)
  return region
}

function parseRingAddress(view: DataView): RingAddress {
  const parts = { table: address(view, 8), used: address(view, 16), available: address(view, 24) }
  // Linux aligns the parts of a ring to a cache line. Alignment to 8 makes the kernel's copy of an index atomic.
  if (parts.table % 16 !== 0 || parts.used % 8 !== 0 || parts.available % 8 !== 0)
    throw new VhostProtocolError('ring is not aligned')
  return parts
}

function parseConfigRange(view: DataView, length: number): { offset: number; size: number } {
  const offset = view.getUint32(0, true)
  const size = view.getUint32(4, true)
  if (size > length - 12 || offset > maxPayloadBytes)
    throw new VhostProtocolError(`configuration ${offset}+${size}`)
  return { offset, size }
}

/** Reads a 64-bit address. Throws {@link VhostProtocolError} for one outside the user space. */
function address(view: DataView, at: number): number {
  const high = view.getUint32(at + 4, true)
  if (high >= 2 ** 20) throw new VhostProtocolError('address out of range')
  return high * 2 ** 32 + view.getUint32(at, true)
}

/** Encodes the answer to a request; the driver accepts only the flags version and reply. */
export function encodeReply(to: number, payload: Uint8Array): Uint8Array<ArrayBuffer> {
  return encode(to, version | replyBit, payload)
}

export function encodeNumber(value: bigint): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(8)
  viewOf(bytes).setBigUint64(0, value, true)
  return bytes
}

/** Encodes a ring's number and a value, the answer to GET_VRING_BASE. */
export function encodeRingState(ring: number, value: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(8)
  viewOf(bytes).setUint32(0, ring, true)
  viewOf(bytes).setUint32(4, value, true)
  return bytes
}

/** Encodes the request to read the configuration again. */
export function encodeConfigChanged(): Uint8Array<ArrayBuffer> {
  return encode(configChanged, version, new Uint8Array(0))
}

function encode(number: number, flags: number, payload: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(headerBytes + payload.length)
  const view = viewOf(bytes)
  view.setUint32(0, number, true)
  view.setUint32(4, flags, true)
  view.setUint32(8, payload.length, true)
  bytes.set(payload, headerBytes)
  return bytes
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
