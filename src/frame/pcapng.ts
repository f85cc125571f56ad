/**
 * Writes captured frames as pcapng (draft-ietf-opsawg-pcapng), the format of Wireshark and tcpdump: little-endian,
 * with timestamps in nanoseconds. A file has one section header, followed by blocks for interfaces, frames and
 * statistics. To merge the blocks of several sources, only their interfaces must be renumbered.
 */

/** Block types in use. */
export const blockType = { section: 0x0a0d0d0a, interface: 1, statistics: 5, frame: 6 } as const

/** Direction of a frame as seen by the machine of its interface (epb_flags). */
export const captureDirection = { inbound: 1, outbound: 2 } as const
export type CaptureDirection = (typeof captureDirection)[keyof typeof captureDirection]

/** Seconds and nanoseconds since 1970. */
export interface Timestamp {
  readonly seconds: number
  readonly nanoseconds: number
}

/** Bytes of a block besides its body: type, length, and length again. */
const frameworkBytes = 12
const byteOrder = 0x1a2b3c4d
const ethernet = 1
const options = {
  end: 0,
  application: 4,
  interfaceName: 2,
  hardwareAddress: 6,
  resolution: 9,
  flags: 2,
  received: 4,
  dropped: 5
} as const

/** Returns the section header, the first block of a file. */
export function sectionBlock(application: string): Uint8Array {
  const text = ascii(application)
  const block = open(blockType.section, 16 + optionBytes(text.length) + 4)
  block.setUint32(8, byteOrder, true)
  block.setUint16(12, 1, true)
  // -1: the section's length is unknown.
  block.setBigInt64(16, -1n, true)
  putOption(block, 24, options.application, text)
  return bytesOf(block)
}

/** Returns the description of an interface; a section numbers its interfaces 0, 1, … in order. */
export function interfaceBlock(
  name: string,
  mac: { readonly high: number; readonly low: number }
): Uint8Array {
  const text = ascii(name)
  const address = new Uint8Array(6)
  const addressView = new DataView(address.buffer)
  addressView.setUint16(0, mac.high)
  addressView.setUint32(2, mac.low)
  const block = open(blockType.interface, 8 + optionBytes(text.length) + optionBytes(6) + optionBytes(1) + 4)
  block.setUint16(8, ethernet, true)
  let at = putOption(block, 16, options.interfaceName, text)
  at = putOption(block, at, options.hardwareAddress, address)
  putOption(block, at, options.resolution, Uint8Array.of(9))
  return bytesOf(block)
}

/** Returns a block with an interface's number of frames, and the number of frames that the capture dropped. */
export function statisticsBlock(
  index: number,
  now: Timestamp,
  counts: { readonly received: number; readonly dropped: number }
): Uint8Array {
  const block = open(blockType.statistics, 12 + 2 * optionBytes(8) + 4)
  block.setUint32(8, index, true)
  putStamp(block, 12, now)
  const at = putOption(block, 20, options.received, count(counts.received))
  putOption(block, at, options.dropped, count(counts.dropped))
  return bytesOf(block)
}

/** Returns the length of a frame's block. */
export function frameBlockBytes(length: number): number {
  return frameworkBytes + 20 + padded(length) + optionBytes(4) + 4
}

/** Writes a frame's block at `at` and returns its end. `whole`: the frame's length before truncation. */
export function writeFrameBlock(
  out: Uint8Array,
  at: number,
  index: number,
  stamp: Timestamp,
  direction: CaptureDirection,
  frame: Uint8Array,
  whole: number = frame.length
): number {
  const length = frameBlockBytes(frame.length)
  const block = new DataView(out.buffer, out.byteOffset + at, length)
  const optionsAt = 28 + padded(frame.length)
  out.fill(0, at + 28 + frame.length, at + length)
  block.setUint32(0, blockType.frame, true)
  block.setUint32(4, length, true)
  block.setUint32(8, index, true)
  putStamp(block, 12, stamp)
  block.setUint32(20, frame.length, true)
  block.setUint32(24, whole, true)
  out.set(frame, at + 28)
  block.setUint16(optionsAt, options.flags, true)
  block.setUint16(optionsAt + 2, 4, true)
  block.setUint32(optionsAt + 4, direction, true)
  block.setUint32(length - 4, length, true)
  return at + length
}

/** A block of an interface, a frame or statistics. */
export interface Block {
  readonly type: number
  readonly bytes: Uint8Array
}

/** Splits bytes into blocks. Throws RangeError for incomplete or unknown blocks. */
export function parseBlocks(bytes: Uint8Array): Block[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const blocks: Block[] = []
  for (let at = 0; at < bytes.length;) {
    if (bytes.length - at < frameworkBytes) throw new RangeError('a block is cut off')
    const type = view.getUint32(at, true)
    const length = view.getUint32(at + 4, true)
    const least = leastBytes.get(type)
    if (least === undefined) throw new RangeError(`a block of type ${type}`)
    if (length < least || length % 4 !== 0 || length > bytes.length - at)
      throw new RangeError(`a block of ${length} bytes`)
    if (view.getUint32(at + length - 4, true) !== length) throw new RangeError('a block with two lengths')
    if (type === blockType.frame && padded(view.getUint32(at + 20, true)) > length - least)
      throw new RangeError('a frame longer than its block')
    blocks.push({ type, bytes: bytes.subarray(at, at + length) })
    at += length
  }
  return blocks
}

const leastBytes: ReadonlyMap<number, number> = new Map([
  [blockType.interface, frameworkBytes + 8],
  [blockType.statistics, frameworkBytes + 12],
  [blockType.frame, frameworkBytes + 20]
])

/** Returns the interface of a frame or statistics block. */
export function blockInterface({ bytes }: Block): number {
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(8, true)
}

/** Changes the interface of a frame or statistics block, in place. */
export function setBlockInterface({ bytes }: Block, index: number): void {
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(8, index, true)
}

export interface CapturedFrame {
  /** Microseconds since 1970. */
  readonly atUs: number
  /** Length before truncation. */
  readonly length: number
  readonly bytes: Uint8Array
}

/** Returns the content of a frame block from {@link parseBlocks}. */
export function parseFrame({ bytes }: Block): CapturedFrame {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const nanoseconds = (BigInt(view.getUint32(12, true)) << 32n) | BigInt(view.getUint32(16, true))
  return {
    atUs: Number(nanoseconds / 1_000n),
    length: view.getUint32(24, true),
    bytes: bytes.subarray(28, 28 + view.getUint32(20, true))
  }
}

/** Returns the counters of a statistics block; a missing one is 0. */
export function parseStatistics({ bytes }: Block): { readonly received: number; readonly dropped: number } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const counts = { received: 0, dropped: 0 }
  const end = bytes.length - 4
  for (let at = 20; at + 4 <= end;) {
    const code = view.getUint16(at, true)
    const length = view.getUint16(at + 2, true)
    if (code === options.end || at + 4 + length > end) break
    if (length === 8 && code === options.received) counts.received = Number(view.getBigUint64(at + 4, true))
    if (length === 8 && code === options.dropped) counts.dropped = Number(view.getBigUint64(at + 4, true))
    at += 4 + padded(length)
  }
  return counts
}

function open(type: number, bodyBytes: number): DataView {
  const length = frameworkBytes + bodyBytes
  const block = new DataView(new ArrayBuffer(length))
  block.setUint32(0, type, true)
  block.setUint32(4, length, true)
  block.setUint32(length - 4, length, true)
  return block
}

/** Writes an option; returns its end. The end-of-options mark is all zeroes, as a new block already is. */
function putOption(block: DataView, at: number, code: number, value: Uint8Array): number {
  block.setUint16(at, code, true)
  block.setUint16(at + 2, value.length, true)
  bytesOf(block).set(value, at + 4)
  return at + optionBytes(value.length)
}

/** Writes nanoseconds since 1970. The number exceeds 2⁵³, so each 32-bit half is computed from smaller products. */
function putStamp(block: DataView, at: number, { seconds, nanoseconds }: Timestamp): void {
  const upper = Math.floor(seconds / 65_536) * 1e9
  const lower = (upper % 65_536) * 65_536 + (seconds % 65_536) * 1e9 + nanoseconds
  block.setUint32(at, Math.floor(upper / 65_536) + Math.floor(lower / 2 ** 32), true)
  block.setUint32(at + 4, lower % 2 ** 32, true)
}

function count(value: number): Uint8Array {
  const bytes = new DataView(new ArrayBuffer(8))
  bytes.setBigUint64(0, BigInt(value), true)
  return bytesOf(bytes)
}

/** Encodes a name as ASCII: one byte per character. */
function ascii(text: string): Uint8Array {
  return Uint8Array.from(text, (letter) => letter.charCodeAt(0) & 0x7f)
}

function optionBytes(length: number): number {
  return 4 + padded(length)
}

function padded(length: number): number {
  return Math.ceil(length / 4) * 4
}

function bytesOf(view: DataView): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
}
