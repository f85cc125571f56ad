/**
 * Encodes bytes as text that people copy: base64url (RFC 4648 §5, no padding) with a prefix, the length and a CRC-32.
 * Length and CRC-32 distinguish a shortened text from an altered one.
 */
import { concatBytes } from '../base/cbor.ts'

/** Prefix of every invite. */
export const tokenPrefix = 'violin1-'

const base64urlDigits = /^[A-Za-z0-9_-]*$/
const lengthBytes = 2
const checksumBytes = 4

/** Encodes a payload of at most 65,535 bytes. Throws RangeError above. */
export function armour(payload: Uint8Array): string {
  if (payload.length > 0xffff) throw new RangeError(`a payload of ${payload.length} bytes`)
  const head = concatBytes(Uint8Array.of(payload.length >>> 8, payload.length & 0xff), payload)
  const checksum = new Uint8Array(checksumBytes)
  new DataView(checksum.buffer).setUint32(0, crc32(head))
  return tokenPrefix + base64url(concatBytes(head, checksum))
}

/** Decodes a text, or returns what is wrong with it. Ignores white space, which mail programs insert. */
export function unarmour(text: string): Uint8Array | 'foreign' | 'cut-short' | 'altered' {
  const compact = text.replaceAll(/\s/g, '')
  if (!compact.startsWith(tokenPrefix)) return tokenPrefix.startsWith(compact) ? 'cut-short' : 'foreign'
  const digits = compact.slice(tokenPrefix.length)
  const bytes = unbase64url(digits)
  if (bytes === null) return base64urlDigits.test(digits) ? 'cut-short' : 'altered'
  if (bytes.length < lengthBytes) return 'cut-short'
  const expectedLength = lengthBytes + (((bytes[0] as number) << 8) | (bytes[1] as number)) + checksumBytes
  if (bytes.length !== expectedLength) return bytes.length < expectedLength ? 'cut-short' : 'altered'
  const head = bytes.subarray(0, expectedLength - checksumBytes)
  const checksum = new DataView(bytes.buffer).getUint32(expectedLength - checksumBytes)
  return crc32(head) === checksum ? head.slice(lengthBytes) : 'altered'
}

function base64url(bytes: Uint8Array): string {
  return bytes.toBase64({ alphabet: 'base64url', omitPadding: true })
}

/** Decodes base64url; null: other characters, impossible lengths, or left-over bits that are not zero. */
function unbase64url(text: string): Uint8Array | null {
  if (text.length % 4 === 1 || !base64urlDigits.test(text)) return null
  const bytes = Uint8Array.fromBase64(text, { alphabet: 'base64url' })
  return base64url(bytes) === text ? bytes : null
}

/** Returns the CRC-32 (ISO 3309, as in zip and Ethernet), which detects every run of up to 32 altered bits. */
function crc32(bytes: Uint8Array): number {
  let crc = 0xffff_ffff
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb8_8320 : 0)
  }
  return (crc ^ 0xffff_ffff) >>> 0
}
