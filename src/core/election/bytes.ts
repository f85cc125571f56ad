/** Writes and reads the fields of messages inside trunks, big-endian. */
import type { HostKey, Mac } from '../base/ids.ts'
import type { Port } from './ports.ts'
import { maxCounter } from './settings.ts'
import type { Term } from './types.ts'

/** No path carries a longer control datagram. */
const maxMessageBytes = 1_200

/** Shared buffer: allocating one per message would cost more than the encoding. */
const written = new DataView(new ArrayBuffer(maxMessageBytes))

export class Writer {
  #at = 0

  u8(value: number): void {
    written.setUint8(this.#at, value)
    this.#at += 1
  }

  u16(value: number): void {
    written.setUint16(this.#at, value)
    this.#at += 2
  }

  u32(value: number): void {
    written.setUint32(this.#at, value)
    this.#at += 4
  }

  host(key: HostKey): void {
    this.u32(Number.parseInt(key.slice(0, 8), 16))
    this.u32(Number.parseInt(key.slice(8, 16), 16))
  }

  key(key: HostKey | null): void {
    this.u8(key === null ? 0 : 1)
    if (key !== null) this.host(key)
  }

  term(term: Term | null): void {
    this.u8(term === null ? 0 : 1)
    if (term === null) return
    this.u32(term.counter)
    this.host(term.host)
  }

  mac(mac: Mac): void {
    for (let i = 0; i < 17; i += 3) this.u8(Number.parseInt(mac.slice(i, i + 2), 16))
  }

  port({ mac, claim }: Port): void {
    this.mac(mac)
    this.u32(claim)
  }

  done(): Uint8Array {
    return new Uint8Array(written.buffer.slice(0, this.#at))
  }
}

/** Reads fields in order. After an invalid field `bad` stays true and all later values are meaningless. */
export class Reader {
  bad = false
  readonly #view: DataView
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  /** Whether all bytes were read and valid. */
  get ended(): boolean {
    return !this.bad && this.#at === this.#view.byteLength
  }

  u8(): number {
    return this.#take(1) ? this.#view.getUint8(this.#at - 1) : 0
  }

  u16(): number {
    return this.#take(2) ? this.#view.getUint16(this.#at - 2) : 0
  }

  u32(): number {
    return this.#take(4) ? this.#view.getUint32(this.#at - 4) : 0
  }

  counter(): number {
    const counter = this.u32()
    if (counter > maxCounter) this.bad = true
    return counter
  }

  flag(): boolean {
    const flag = this.u8()
    if (flag > 1) this.bad = true
    return flag === 1
  }

  host(): HostKey {
    return (hex(this.u32(), 8) + hex(this.u32(), 8)) as HostKey
  }

  key(): HostKey | null {
    return this.flag() ? this.host() : null
  }

  term(): Term | null {
    return this.flag() ? { counter: this.counter(), host: this.host() } : null
  }

  mac(): Mac {
    let text = hex(this.u8(), 2)
    for (let i = 1; i < 6; i++) text += `:${hex(this.u8(), 2)}`
    return text as Mac
  }

  port(): Port {
    return { mac: this.mac(), claim: this.u32() }
  }

  many<T>(count: number, read: () => T): T[] {
    return Array.from({ length: this.bad ? 0 : count }, read)
  }

  #take(bytes: number): boolean {
    if (this.#at + bytes > this.#view.byteLength) this.bad = true
    else this.#at += bytes
    return !this.bad
  }
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0')
}
