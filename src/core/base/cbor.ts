/**
 * Encodes and decodes records, chains and tokens as deterministic CBOR (RFC 8949 §4.2.1), with strict readers that
 * check every received field once.
 */
import { decode, encode } from 'cborg'
import { isName, maxNameLength } from './name.ts'

/** Why received bytes are invalid: thrown by the readers, caught where a format is decoded. */
export class MalformedDataError extends Error {
  override readonly name = 'MalformedDataError'
}

/** Encodes plain data as canonical CBOR: maps as objects, bytes as Uint8Array, integers. */
export function encodeCbor(value: unknown): Uint8Array {
  // For keys that are texts, the default order is that of RFC 8949, and several times as fast as `rfc8949EncodeOptions`.
  return encode(value)
}

/**
 * Decodes canonical CBOR. Throws {@link MalformedDataError} above `maxBytes`, for anything that is not CBOR, and if encoding the
 * result again gives other bytes (unsorted keys, long integers, bad UTF-8).
 */
export function decodeCbor(bytes: Uint8Array, maxBytes: number): unknown {
  if (bytes.length > maxBytes)
    throw new MalformedDataError(`${bytes.length} bytes exceed the limit of ${maxBytes}`)
  let value: unknown
  let reencoded: Uint8Array
  try {
    // Deep nesting causes a RangeError, which this catch turns into a rejection.
    value = decode(plain(bytes), strict)
    reencoded = encodeCbor(value)
  } catch (error: unknown) {
    throw new MalformedDataError('not CBOR', { cause: error })
  }
  if (!sameBytes(reencoded, bytes)) throw new MalformedDataError('not in canonical form')
  return value
}

const strict = {
  strict: true,
  allowIndefinite: false,
  allowUndefined: false,
  allowInfinity: false,
  allowNaN: false,
  allowBigInt: false,
  rejectDuplicateMapKeys: true
} as const

/**
 * Returns the same bytes as a plain Uint8Array. From a Buffer, the decoder would return all byte strings as Buffers.
 */
function plain(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

export function concatBytes(...parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const joined = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0))
  let at = 0
  for (const part of parts) {
    joined.set(part, at)
    at += part.length
  }
  return joined
}

/** Reads a map with exactly these keys. */
export function readMap<K extends string>(
  value: unknown,
  field: string,
  keys: readonly K[]
): Readonly<Record<K, unknown>> {
  const map = readOpenMap(value, field, Infinity)
  if (Object.keys(map).length !== keys.length || !keys.every((key) => Object.hasOwn(map, key))) {
    throw new MalformedDataError(`${field} must have exactly the fields ${keys.join(', ')}`)
  }
  return value as Record<K, unknown>
}

/** Fields that a newer release added to a record. This release keeps them as they are. */
export type UnknownFields = Readonly<Record<string, unknown>>

/** Limit of {@link UnknownFields} in one map. */
const maxUnknownFields = 16

/**
 * Returns the fields of a map that has at least `keys`; `unknown` has all others, and is absent where there are none.
 */
export function readExtensibleMap<K extends string>(
  value: unknown,
  field: string,
  keys: readonly K[]
): { readonly fields: Readonly<Record<K, unknown>>; readonly unknown?: UnknownFields } {
  const all = readOpenMap(value, field, keys.length + maxUnknownFields)
  const knownKeys = new Set<string>(keys)
  if (!keys.every((key) => Object.hasOwn(all, key)))
    throw new MalformedDataError(`${field} has not all of the fields ${keys.join(', ')}`)
  const others = Object.entries(all).filter(([key]) => !knownKeys.has(key))
  if (others.length === 0) return { fields: all as Record<K, unknown> }
  for (const [key] of others)
    if (!/^[a-z][A-Za-z0-9]{0,39}$/.test(key))
      throw new MalformedDataError(`${field} has a field with an invalid name`)
  return { fields: all as Record<K, unknown>, unknown: Object.fromEntries(others) }
}

/** Reads a map with any keys and at most `maxEntries` entries. */
export function readOpenMap(
  value: unknown,
  field: string,
  maxEntries: number
): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value) || value instanceof Uint8Array) {
    throw new MalformedDataError(`${field} is not a map`)
  }
  if (Object.keys(value).length > maxEntries)
    throw new MalformedDataError(`${field} has more than ${maxEntries} entries`)
  return value as Record<string, unknown>
}

export function readList(value: unknown, field: string, min: number, max: number): readonly unknown[] {
  if (!Array.isArray(value)) throw new MalformedDataError(`${field} is not a list`)
  if (value.length < min || value.length > max)
    throw new MalformedDataError(`${field} has ${value.length} entries, and ${min} to ${max} are allowed`)
  return value as readonly unknown[]
}

/** Reads a text of at most `max` UTF-16 units. */
export function readText(value: unknown, field: string, max: number): string {
  if (typeof value !== 'string') throw new MalformedDataError(`${field} is not a text`)
  if (value.length > max) throw new MalformedDataError(`${field} is longer than ${max}`)
  return value
}

export function readInteger(value: unknown, field: string, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value))
    throw new MalformedDataError(`${field} is not an integer`)
  if (value < min || value > max) throw new MalformedDataError(`${field} is not within ${min} to ${max}`)
  return value
}

export function readBoolean(value: unknown, field: string): boolean {
  if (typeof value !== 'boolean') throw new MalformedDataError(`${field} is not true or false`)
  return value
}

/** Reads a field that is either true or absent. */
export function readFlag(value: unknown, field: string): true {
  if (value === true) return value
  throw new MalformedDataError(`${field} is not valid`)
}

export function readBytes(value: unknown, field: string, min: number, max: number): Uint8Array {
  if (!(value instanceof Uint8Array)) throw new MalformedDataError(`${field} is not bytes`)
  if (value.length < min || value.length > max)
    throw new MalformedDataError(`${field} has ${value.length} bytes`)
  return value
}

/** Reads one of a closed list of words. Throws {@link MalformedDataError}. */
export function readOneOf<T extends string>(value: unknown, field: string, words: readonly T[]): T {
  const word = words.find((candidate) => candidate === value)
  if (word === undefined) throw new MalformedDataError(`${field} is not one of ${words.join(', ')}`)
  return word
}

/** Reads an optional value, which is null on the wire. */
export function readOptional<T>(value: unknown, read: (value: unknown) => T): T | undefined {
  return value === null ? undefined : read(value)
}

/** Reads a name. Throws {@link MalformedDataError}. */
export function readName(value: unknown, field: string): string {
  const name = readText(value, field, maxNameLength)
  if (!isName(name)) throw new MalformedDataError(`${field} is not a name`)
  return name
}

/** Adds a name to the names read so far. Throws {@link MalformedDataError} for a duplicate. */
export function addUnique(names: Set<string>, name: string): void {
  if (names.has(name)) throw new MalformedDataError(`duplicate name ${name}`)
  names.add(name)
}

/** Returns the result of `read`; null: its data is malformed. */
export function unlessMalformed<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error: unknown) {
    if (error instanceof MalformedDataError) return null
    throw error
  }
}
