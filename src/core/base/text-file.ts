/** Text of files that people write, in the encodings that editors, Windows and spreadsheets save. */
import { ViolinError } from './errors.ts'

/** Declared here because the core uses no platform types. Every platform has this class, and it has no side effects. */
declare const TextDecoder: new (
  encoding?: string,
  options?: { readonly fatal: boolean }
) => { decode(bytes: Uint8Array): string }

/**
 * Returns the text of a file: UTF-8 with or without a byte-order mark, or UTF-16 with one. Throws ViolinError `usage`
 * for any other content, with `name`, the likely encoding and the first line that shows it.
 */
export function decodeText(bytes: Uint8Array, name = 'the file'): string {
  const encoding = markedEncoding(bytes)
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    if (encoding !== 'utf-8')
      throw refuse(name, 'is damaged: it starts with a UTF-16 byte-order mark but is not UTF-16')
    if (bytes.includes(0)) throw refuse(name, describeZeros(bytes))
    const validText = new TextDecoder().decode(bytes).split('\ufffd', 1)[0] as string
    throw refuse(
      `${name}:${validText.split('\n').length}`,
      'is not UTF-8, but probably Windows-1252 or another code page'
    )
  }
  if (text.includes('\0')) throw refuse(name, describeZeros(bytes))
  return text
}

/** Bytes 0x80 to 0x9f of Windows-1252. Some releases of Node decode that encoding as Latin-1. */
const windowsCharacters = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ'

/** As {@link decodeText}, but reads text that is not Unicode as Windows-1252, in which Excel saves CSV. */
export function decodeSpreadsheetText(bytes: Uint8Array, name: string): string {
  try {
    return decodeText(bytes, name)
  } catch (error: unknown) {
    const hasUtf8Mark = bytes[0] === 0xef && bytes[1] === 0xbb
    if (hasUtf8Mark || markedEncoding(bytes) !== 'utf-8' || bytes.includes(0)) throw error
    return Array.from(bytes, (byte) => windowsCharacters[byte - 0x80] ?? String.fromCodePoint(byte)).join('')
  }
}

function markedEncoding(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  return bytes[0] === 0xfe && bytes[1] === 0xff ? 'utf-16be' : 'utf-8'
}

/**
 * Describes a file with zero bytes. In UTF-16 text of Latin letters, nearly all of them are at even or at odd offsets.
 */
function describeZeros(bytes: Uint8Array): string {
  const zeros = bytes.reduce((count, byte) => count + (byte === 0 ? 1 : 0), 0)
  const even = bytes.reduce((count, byte, index) => count + (byte === 0 && index % 2 === 0 ? 1 : 0), 0)
  const isUtf16 = zeros > bytes.length / 4 && Math.min(even, zeros - even) < zeros / 8
  return isUtf16 ? 'is UTF-16 without a byte-order mark' : 'is binary, not text'
}

function refuse(location: string, what: string): ViolinError {
  return new ViolinError('usage', `${location} ${what}`, 'save it as UTF-8')
}

/** Decodes byte by byte: a user's file may have any encoding. */
export function latin1Text(bytes: Uint8Array): string {
  let text = ''
  for (const byte of bytes) text += String.fromCharCode(byte)
  return text
}
