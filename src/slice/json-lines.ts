/** The codec of `control.sock`: one JSON object per line, byte arrays as base64. */
import { maxLineBytes } from './contract.ts'

/** Encodes a message as a line, newline included. */
export function encodeLine(message: unknown): string {
  return `${JSON.stringify(message, replaceBytes)}\n`
}

/** Reads the property itself, because `value` is the result of Buffer.toJSON. */
function replaceBytes(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const bytes = this[key]
  return bytes instanceof Uint8Array ? { $base64: Buffer.from(bytes).toString('base64') } : value
}

/** Decodes a line. Throws SyntaxError for invalid JSON. */
export function decodeLine(line: string): unknown {
  // A reviver makes parsing several times slower.
  if (!line.includes('"$base64"')) return JSON.parse(line)
  return JSON.parse(line, (_key, value: unknown) => {
    const base64 = typeof value === 'object' && value !== null && '$base64' in value ? value.$base64 : null
    return typeof base64 === 'string' ? new Uint8Array(Buffer.from(base64, 'base64')) : value
  })
}

/** Splits a byte stream into lines of at most {@link maxLineBytes}. */
export class LineSplitter {
  #parts: Buffer[] = []
  #length = 0
  #hasNewline = false

  push(chunk: Buffer): void {
    this.#parts.push(chunk)
    this.#length += chunk.length
    this.#hasNewline ||= chunk.includes(10)
  }

  /** Returns the next whole line without its newline, or null. Throws RangeError for a line that is too long. */
  next(): string | null {
    if (!this.#hasNewline) {
      if (this.#length > maxLineBytes) throw new RangeError(`line of more than ${maxLineBytes} bytes`)
      return null
    }
    const bytes = this.rest()
    const end = bytes.indexOf(10)
    if (end + 1 < bytes.length) this.push(bytes.subarray(end + 1))
    return bytes.toString('utf8', 0, end)
  }

  /** Removes and returns all bytes after the last returned line. */
  rest(): Buffer {
    const bytes = this.#parts.length === 1 ? (this.#parts[0] as Buffer) : Buffer.concat(this.#parts)
    this.#parts = []
    this.#length = 0
    this.#hasNewline = false
    return bytes
  }
}
