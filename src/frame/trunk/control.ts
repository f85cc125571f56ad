/**
 * The plaintext of a control datagram: a list of items `type u8 │ vLAN u32 │ length u16 │ body`, big-endian.
 */

export const controlType = {
  /** Fills a datagram up to a required length. */
  padding: 0,
  /** A message of the vLAN's election; this file does not interpret it. */
  election: 1,
  /** 8 bytes. The peer returns them in an `answer` to the source address of the probe. */
  probe: 2,
  answer: 3,
  /** {@link Rekey}. */
  rekey: 4,
  /** Ends the session. */
  close: 5,
  /**
   * A probe to an address that is known only as the source of datagrams from the peer. Body and answer as for `probe`.
   */
  challenge: 6,
  /**
   * Two bytes: 1 if the sender takes frames with offload (offload.ts) from now on, 0 if not; then the same for frames with
   * several UDP packets.
   */
  offload: 7,
  /** The share of datagrams that the sender misses, in millionths (u32); 0xffffffff: too few have arrived. */
  loss: 8,
  /** The keys of the hosts at the sender's site, 8 bytes each. */
  neighbours: 9,
  /** A datagram of a train that measures the rate of the path (frame/paths/path-rate.ts). */
  train: 10,
  trainReport: 11,
  /** The sender's own port for data (u16), if it has one (frame/paths/data-port.ts). */
  dataPort: 12,
  /** A message about the vLAN's shortcuts (core/shortcuts/message.ts). */
  shortcut: 13,
  /** One byte: 0 while an end of the cable on the sender's host is down, 1 when it is up again. */
  cableEnd: 14,
  /** A segment from daemon to daemon (reliable-stream.ts). Empty: the sender has no daemon. */
  daemon: 15,
  /** The sender's ends of a wire (core/wires/message.ts). */
  wire: 16,
  /** The sender's counters of data: received and lost datagrams, and bytes (f64 each). */
  traffic: 17,
  /** One byte from a host with several uplinks: 1 if this datagram leaves through a further uplink, 0 if not. */
  uplink: 18,
  /** A message between the members of a private network (core/members/message.ts). */
  member: 19
} as const

export const controlItemHeaderBytes = 7
export const probeBytes = 8
const trafficBytes = 24

/** The data that a trunk has received. The counters of datagrams start at 0 with each session. */
export interface TrafficCounters {
  readonly received: number
  readonly lost: number
  readonly bytes: number
}

export interface ControlItem {
  readonly type: number
  readonly lan: number
  readonly body: Uint8Array
}

/** Returns the length of an item with this body. */
export function controlItemBytes(body: Uint8Array): number {
  return controlItemHeaderBytes + body.length
}

/** Writes an item at `at`; returns the offset after it. */
export function writeControlItem(memory: Uint8Array, view: DataView, at: number, item: ControlItem): number {
  view.setUint8(at, item.type)
  view.setUint32(at + 1, item.lan)
  view.setUint16(at + 5, item.body.length)
  memory.set(item.body, at + controlItemHeaderBytes)
  return at + controlItemHeaderBytes + item.body.length
}

/**
 * Reads a list of items and copies their bodies. Returns null if any byte is not part of a valid item. Items of
 * unknown type are returned too: the caller skips them.
 */
export function readControlItems(
  memory: Uint8Array,
  view: DataView,
  at: number,
  length: number
): readonly ControlItem[] | null {
  const items: ControlItem[] = []
  const end = at + length
  let next = at
  while (next < end) {
    if (end - next < controlItemHeaderBytes) return null
    const bytes = view.getUint16(next + 5)
    const body = next + controlItemHeaderBytes
    if (end - body < bytes) return null
    items.push({
      type: view.getUint8(next),
      lan: view.getUint32(next + 1),
      body: memory.slice(body, body + bytes)
    })
    next = body + bytes
  }
  return items
}

export function encodePort(port: number): Uint8Array {
  return Uint8Array.of(port >> 8, port & 0xff)
}

/** Returns the port, or 0 for an invalid body. */
export function decodePort(body: Uint8Array): number {
  return body.length === 2 ? ((body[0] as number) << 8) | (body[1] as number) : 0
}

const unknownLoss = 0xffff_ffff

export function encodeLoss(share: number | null): Uint8Array {
  const body = new Uint8Array(4)
  new DataView(body.buffer).setUint32(0, share === null ? unknownLoss : Math.round(share * 1e6))
  return body
}

/** Returns the share, or null if it is unknown or invalid. */
export function decodeLoss(body: Uint8Array): number | null {
  if (body.length !== 4) return null
  const millionths = new DataView(body.buffer, body.byteOffset).getUint32(0)
  return millionths < 1e6 ? millionths / 1e6 : null
}

export function encodeTraffic({ received, lost, bytes }: TrafficCounters): Uint8Array {
  const view = new DataView(new ArrayBuffer(trafficBytes))
  for (const [index, count] of [received, lost, bytes].entries()) view.setFloat64(8 * index, count)
  return new Uint8Array(view.buffer)
}

/** Returns null for an invalid body. */
export function decodeTraffic(body: Uint8Array): TrafficCounters | null {
  if (body.length !== trafficBytes) return null
  const view = new DataView(body.buffer, body.byteOffset)
  const counters = { received: view.getFloat64(0), lost: view.getFloat64(8), bytes: view.getFloat64(16) }
  return Object.values(counters).every((count) => Number.isSafeInteger(count)) ? counters : null
}

/** One side's part of the change to the next key phase. */
export interface Rekey {
  readonly phase: number
  readonly answer: boolean
  /** Fresh X25519 public key, 32 bytes. */
  readonly publicKey: Uint8Array
}

export function encodeRekey(rekey: Rekey): Uint8Array {
  const body = new Uint8Array(34)
  body[0] = rekey.phase
  body[1] = rekey.answer ? 1 : 0
  body.set(rekey.publicKey.subarray(0, 32), 2)
  return body
}

/** Returns null for anything that {@link encodeRekey} does not produce. */
export function decodeRekey(body: Uint8Array): Rekey | null {
  if (body.length !== 34 || (body[1] as number) > 1) return null
  return { phase: body[0] as number, answer: body[1] === 1, publicKey: body.slice(2) }
}
