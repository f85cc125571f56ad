/**
 * The header of every trunk datagram, big-endian:
 *
 *     0 type u8 │ 1 phase u8 │ 2 zero u16 │ 4 receiver u32 │ 8 counter u64 │ 16 sealed … │ tag 16
 *
 * Bytes 0-15 are authenticated with the sealed part. The nonce is the direction's IV xor the counter
 * (RFC 9001, 5.3). Counters stay below 2³², so the upper half is zero.
 *
 * In a VIOLIN with several forwarding threads, the upper three bits of the phase are the number of the thread that the
 * datagram belongs to, and phases count modulo 32. Each thread has keys of its own. Relays ignore the phase, so all
 * threads use the same paths.
 */

export const datagramType = {
  data: 1,
  control: 2,
  /** Contains a host's key (8 bytes) and a datagram that is sealed for that host: the receiver forwards it. */
  relay: 3,
  /** Contains a datagram that a third host sealed. The sender only forwards the datagram. */
  relayed: 4,
  /** Makes up for lost `data` datagrams (repair.ts). Only hosts that report their loss understand it. */
  repair: 5
} as const
export const datagramHeaderBytes = 16
export const sealTagBytes = 16
export const nonceBytes = 12

/** UDP payload that fits an IPv4 path of 1,500 bytes unfragmented. */
export const maxDatagramBytes = 1472
/** Difference between the headers of IPv6 and IPv4. */
export const ipv6HeaderExtraBytes = 20
/** Bytes of a datagram besides its plaintext. */
export const datagramOverheadBytes: number = datagramHeaderBytes + sealTagBytes
/** Length of the host's key in a `relay` datagram. */
export const relayKeyBytes = 8
/** Longest plaintext of a datagram. */
export const maxPlaintextBytes: number = maxDatagramBytes - datagramOverheadBytes

/** Number of later datagrams that can overtake one without a loss of frames: 48 ms at 1 Gbit/s. */
export const reorderWindow = 4_096

/** Number of datagrams sealed with one key after which a session ends (RFC 9001, B.1 allows 2²⁸ of this size). */
export const maxCounter: number = 2 ** 27

/** Position of the phase in a datagram, and of the thread's number in the phase. */
export const phaseAt = 1
export const threadShift = 5

/** Returns the phase after `phase`, which belongs to the same thread if there are several. */
export function nextPhase(phase: number, hasThreads: boolean): number {
  const counted = hasThreads ? (1 << threadShift) - 1 : 0xff
  return (phase & ~counted) | ((phase + 1) & counted)
}

/** Writes the header at `at`. */
export function writeHeader(
  view: DataView,
  at: number,
  type: number,
  phase: number,
  receiver: number,
  counter: number
): void {
  view.setUint32(at, ((type << 24) | (phase << 16)) >>> 0)
  view.setUint32(at + 4, receiver)
  view.setUint32(at + 8, 0)
  view.setUint32(at + 12, counter)
}

/** Checks that `length` bytes at `at` can be a trunk datagram: its length, a known type, reserved bytes zero. */
export function isDatagram(view: DataView, at: number, length: number): boolean {
  if (length < datagramOverheadBytes || length > maxDatagramBytes) return false
  const type = view.getUint8(at)
  if (type < datagramType.data || type > datagramType.repair) return false
  return view.getUint16(at + 2) === 0 && view.getUint32(at + 8) === 0
}

/** Writes the nonce of a counter at `at`: the IV (12 bytes at `iv`) xor the counter in its last four bytes. */
export function writeNonce(view: DataView, at: number, iv: number, counter: number): void {
  view.setUint32(at, view.getUint32(iv))
  view.setUint32(at + 4, view.getUint32(iv + 4))
  view.setUint32(at + 8, (view.getUint32(iv + 8) ^ counter) >>> 0)
}
