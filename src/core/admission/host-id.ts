/**
 * Converts between Ed25519 keys and libp2p peer ids: base58btc of an identity multihash over the protobuf PublicKey {
 * type: Ed25519, data } (libp2p specs, peer-ids). Every such id begins with `12D3KooW`.
 */
import { base58btc } from 'multiformats/bases/base58'
import { hex, unhex } from '../base/derive.ts'
import type { HostId, PublicKey } from '../base/ids.ts'

/** identity multihash, 36 bytes; field 1 = 1 (Ed25519); field 2 = 32 bytes. */
const header = [0x00, 0x24, 0x08, 0x01, 0x12, 0x20] as const
const idLength = header.length + 32
/** Checked first, because the decoder throws on other characters, and takes quadratic time. */
const idPattern = /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/

/** Returns the 32 bytes of a key. Throws RangeError for anything but 64 lower-case hex digits. */
export function keyBytes(key: PublicKey): Uint8Array {
  const bytes = unhex(key)
  if (bytes?.length !== 32) throw new RangeError('a public key is 64 hex digits')
  return bytes
}

/** Returns the key of 32 bytes; the caller has checked the length. */
export function keyFromBytes(bytes: Uint8Array): PublicKey {
  return hex(bytes) as PublicKey
}

/** Returns the peer id of an Ed25519 key. */
export function hostIdOf(key: PublicKey): HostId {
  const bytes = new Uint8Array(idLength)
  bytes.set(header)
  bytes.set(keyBytes(key), header.length)
  return base58btc.baseEncode(bytes) as HostId
}

/** Keys of the ids that were decoded last, because each decision about an entity looks up its hosts. */
const decodedKeys = new Map<string, PublicKey>()
const maxDecodedKeys = 10_000

/** Returns the Ed25519 key in a peer id; null: the text is no such id. */
export function publicKeyOf(host: string): PublicKey | null {
  const known = decodedKeys.get(host)
  if (known !== undefined) return known
  if (!idPattern.test(host)) return null
  const bytes = base58btc.baseDecode(host)
  if (!header.every((byte, i) => bytes[i] === byte)) return null
  const key = hex(bytes.subarray(header.length)) as PublicKey
  if (decodedKeys.size >= maxDecodedKeys) decodedKeys.clear()
  decodedKeys.set(host, key)
  return key
}

/** Returns whether a text is a peer id of an Ed25519 key. */
export function isHostId(text: string): text is HostId {
  return publicKeyOf(text) !== null
}
