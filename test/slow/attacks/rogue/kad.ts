/** Encodes kad-dht messages without local checks: type in field 1, key in 2, record in 3, closer peers in 8. */

export const kadTypes = { putValue: 0, getValue: 1, findNode: 4, ping: 5 } as const

export interface KadMessage {
  readonly type: number
  readonly key: Uint8Array
}

/** Encodes a request to store a value. */
export function putValue(key: Uint8Array, value: Uint8Array): Uint8Array {
  return Buffer.concat([field(2, key), field(3, recordOf(key, value))])
}

/** Encodes an answer with an optional value and closer peers. */
export function kadAnswer(
  { type, key }: KadMessage,
  value: Uint8Array | null,
  closer: readonly Uint8Array[]
): Uint8Array {
  return Buffer.concat([
    Uint8Array.of(1 << 3, type),
    field(2, key),
    ...(value === null ? [] : [field(3, recordOf(key, value))]),
    ...closer.map((id) => field(8, field(1, id)))
  ])
}

/** Decodes the type and key of a request. */
export function readKad(bytes: Uint8Array): KadMessage {
  let at: number = 0
  let type: number = 0
  let key: Uint8Array = new Uint8Array(0)
  const varint = (): number => {
    let value = 0
    for (let shift = 0; ; shift += 7) {
      const byte = bytes[at++] ?? 0
      value += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) return value
    }
  }
  while (at < bytes.length) {
    const tag = varint()
    const value = varint()
    if ((tag & 7) === 0) {
      if (tag >> 3 === 1) type = value
      continue
    }
    if (tag >> 3 === 2) key = bytes.slice(at, at + value)
    at += value
  }
  return { type, key }
}

function recordOf(key: Uint8Array, value: Uint8Array): Buffer {
  const now = new TextEncoder().encode(new Date().toISOString())
  return Buffer.concat([field(1, key), field(2, value), field(5, now)])
}

/** Encodes a length-delimited field of protobuf. */
function field(number: number, bytes: Uint8Array): Buffer {
  const length: number[] = []
  for (let rest = bytes.length; ; rest >>>= 7) {
    length.push(rest > 0x7f ? (rest & 0x7f) | 0x80 : rest)
    if (rest <= 0x7f) break
  }
  return Buffer.concat([Uint8Array.of((number << 3) | 2, ...length), bytes])
}
