/** The message in which a host of a wire announces its ends to another host. */
import { Reader, Writer } from '../election/bytes.ts'
import type { Port, SupersededPort } from '../election/ports.ts'
import type { Tag } from '../election/types.ts'
import { maxCableEnds } from '../spec/spec.ts'

export interface WireState {
  /** The tag under which the sender accepts the receiver's frames. */
  readonly tag: Tag
  /** The sender's open ports. */
  readonly ports: readonly Port[]
  /** The receiver's ports whose machines run on another host under a higher claim. */
  readonly superseded: readonly SupersededPort[]
}

export interface WireMessage extends WireState {
  /** Grows with each change of the state, from a random start. */
  readonly version: number
  /** The receiver's version that the sender has; null: none. */
  readonly acknowledged: number | null
  readonly wantsAnswer: boolean
}

export function encodeWireMessage(message: WireMessage): Uint8Array {
  const writer = new Writer()
  writer.u32(message.version)
  writer.u8(message.acknowledged === null ? 0 : 1)
  if (message.acknowledged !== null) writer.u32(message.acknowledged)
  writer.u8(message.wantsAnswer ? 1 : 0)
  writer.u16(message.tag)
  writer.u8(message.ports.length)
  for (const port of message.ports) writer.port(port)
  writer.u8(message.superseded.length)
  for (const port of message.superseded) {
    writer.port(port)
    writer.host(port.by)
  }
  return writer.done()
}

/** Returns null for invalid bytes. */
export function decodeWireMessage(bytes: Uint8Array): WireMessage | null {
  const reader = new Reader(bytes)
  const version = reader.u32()
  const acknowledged = reader.flag() ? reader.u32() : null
  const wantsAnswer = reader.flag()
  const tag = reader.u16() as Tag
  const ports = reader.many(reader.u8(), () => reader.port())
  const superseded = reader.many(reader.u8(), () => ({ ...reader.port(), by: reader.host() }))
  const isValid = reader.ended && tag !== 0 && Math.max(ports.length, superseded.length) <= maxCableEnds
  return isValid ? { version, acknowledged, wantsAnswer, tag, ports, superseded } : null
}
