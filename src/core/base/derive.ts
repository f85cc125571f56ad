/** Derives names that every host computes alike: short keys, MACs, the id of a VIOLIN. */
import type { Crypto, HostId, HostKey, LanKey, Mac, ViolinId } from './ids.ts'

type Hash = Pick<Crypto, 'sha256'>

/** Encodes ASCII, such as host ids and names, which were checked on entry. */
export function ascii(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < bytes.length; i++) bytes[i] = text.charCodeAt(i) & 0x7f
  return bytes
}

/** Returns the lower-case hex digits of `bytes`. */
export function hex(bytes: Uint8Array): string {
  return bytes.toHex()
}

/** Returns the bytes of lower-case hex digits; null: `text` is invalid. */
export function unhex(text: string): Uint8Array | null {
  if (text.length % 2 !== 0 || !/^[0-9a-f]*$/.test(text)) return null
  return Uint8Array.fromHex(text)
}

/** Returns the key of a host in trunks and elections. */
export function hostKeyOf(hash: Hash, host: HostId): HostKey {
  return hex(hash.sha256(ascii(`violin host ${host}`)).subarray(0, 8)) as HostKey
}

/** Returns the key of a VIOLIN's vLAN in trunks and elections. */
export function lanKeyOf(hash: Hash, lan: string): LanKey {
  const digest = hash.sha256(ascii(`violin lan ${lan}`))
  return new DataView(digest.buffer, digest.byteOffset).getUint32(0) as LanKey
}

/** Returns the MAC of a vNIC: unicast, locally administered (IEEE 802), 40 bits of hash. */
export function macOf(hash: Hash, violin: ViolinId, entity: string, nic: string): Mac {
  // Copied, because the slice of a Node Buffer shares the hash's bytes.
  const bytes = Uint8Array.from(hash.sha256(ascii(`violin mac ${violin} ${entity} ${nic}`)).subarray(0, 6))
  bytes[0] = 0x02
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(':') as Mac
}

/** Returns the 32-bit hash FNV-1a. It distinguishes texts only if nobody chose them to collide. */
export function fnv1a(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash >>> 0
}
