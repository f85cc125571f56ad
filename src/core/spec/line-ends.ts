/** Decides which files of a topology get Unix line ends, and converts them. */
import { decodeText } from '../base/text-file.ts'

/** Declared here because the core uses no platform types. Every platform has this class, and it has no side effects. */
declare const TextEncoder: new () => { encode(text: string): Uint8Array }

/** Paths of configuration files, and of scripts that need no `#!`. */
const unixPaths = /^\/etc\/|\.(?:ba)?sh$|\/\.(?:bashrc|bash_profile|profile)$/

/** Larger files arrive unchanged, because a conversion needs several copies. */
const maxConvertedBytes: number = 4 * 1024 * 1024

/** Returns the content with which a file arrives at a path in an entity. Only scripts and files under /etc are converted. */
export function contentAt(path: string, data: Uint8Array): Uint8Array {
  if (data.length > maxConvertedBytes) return data
  const text = withUnixLines(data)
  const isScript = text[0] === 0x23 && text[1] === 0x21
  return isScript || unixPaths.test(path) ? text : data
}

/**
 * Converts a text file for Linux: lines end with LF, and no byte-order mark precedes `#!`. Keeps the encoding of the
 * text and all binary content.
 */
export function withUnixLines(data: Uint8Array): Uint8Array {
  // Most files need no change. A byte-order mark begins with one of these bytes, and UTF-16 has zeros.
  if (!data.includes(0x0d) && !data.includes(0) && (data[0] ?? 0) < 0xef) return data
  let text = data
  try {
    text = new TextEncoder().encode(decodeText(data))
  } catch {
    // Not UTF-8: a code page, or binary.
  }
  return text.some(isBinary) ? data : text.filter((byte, index) => byte !== 0x0d || text[index + 1] !== 0x0a)
}

/** Returns whether a byte occurs only in binary files: a control character other than white space and escape. */
function isBinary(byte: number): boolean {
  return byte < 0x20 && byte !== 0x1b && (byte < 0x09 || byte > 0x0d)
}
