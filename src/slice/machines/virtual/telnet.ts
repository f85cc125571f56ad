/**
 * The part of TELNET (RFC 854, RFC 1073) that busybox's telnetd needs for a terminal. With TELNET, the terminal's data
 * and its size can share one port. Pure.
 */

const IAC = 255
const SB = 250
const SE = 240
const WILL = 251
const DONT = 254
const optionSize = 31
const carriageReturn = 13

/** src/guest/login prints these bytes after its program has ended. UTF-8 contains none of them. */
const endMark = [254, 249, 252, 245, 253, 247, 251, 246]

/** Encodes a terminal's input: doubles 255, and adds a zero after each carriage return. */
export function encodeTelnet(bytes: Uint8Array): Uint8Array {
  const encoded = new Uint8Array(bytes.length * 2)
  let length = 0
  for (const byte of bytes) {
    encoded[length++] = byte
    if (byte === IAC) encoded[length++] = IAC
    // telnetd drops a line feed or a zero that follows.
    if (byte === carriageReturn) encoded[length++] = 0
  }
  return encoded.subarray(0, length)
}

/** Encodes the terminal's size. telnetd reads exactly nine bytes, so 255 is not doubled here. */
export function encodeSize(rows: number, columns: number): Uint8Array {
  return Uint8Array.of(IAC, SB, optionSize, columns >>> 8, columns & 255, rows >>> 8, rows & 255, IAC, SE)
}

/** Removes TELNET commands and the end mark from telnetd's output. No option needs an answer. */
export class TelnetDecoder {
  #state: 'data' | 'command' | 'option' | 'sub' | 'sub-command' = 'data'
  /** The number of withheld bytes, which may begin the end mark. */
  #marked = 0

  /** Returns whether the program's output is complete. */
  get hasEnded(): boolean {
    return this.#marked === endMark.length
  }

  /** Returns the terminal's data in `chunk`. */
  push(chunk: Uint8Array): Uint8Array {
    const bytes = new Uint8Array(endMark.length + chunk.length)
    let length = 0
    const add = (byte: number): void => {
      if (this.hasEnded) return
      if (this.#marked > 0 && byte !== endMark[this.#marked]) {
        bytes.set(endMark.slice(0, this.#marked), length)
        length += this.#marked
        this.#marked = 0
      }
      if (byte === endMark[this.#marked]) this.#marked++
      else bytes[length++] = byte
    }
    for (const byte of chunk) {
      if (this.#state === 'data' && byte !== IAC) add(byte)
      else if (this.#state === 'command' && byte === IAC) {
        add(IAC)
        this.#state = 'data'
      } else this.#state = this.#nextState(byte)
    }
    return bytes.subarray(0, length)
  }

  #nextState(byte: number): 'data' | 'command' | 'option' | 'sub' | 'sub-command' {
    switch (this.#state) {
      case 'data':
        return 'command'
      case 'command':
        if (byte === SB) return 'sub'
        return byte >= WILL && byte <= DONT ? 'option' : 'data'
      case 'option':
        return 'data'
      case 'sub':
        return byte === IAC ? 'sub-command' : 'sub'
      case 'sub-command':
        return byte === SE ? 'data' : 'sub'
    }
  }
}
