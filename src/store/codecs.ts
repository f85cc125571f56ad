/** Converts the values of tables to bytes and back. */
import type * as z from 'zod'
import { parseJson } from '#core/base/json.ts'

export interface Codec<Value> {
  encode(value: Value): Uint8Array
  /** Returns undefined for a value that is damaged, or that only a newer release can read. */
  decode(bytes: Uint8Array): Value | undefined
}

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true })

export function encodeJson(value: unknown): Uint8Array {
  return encoder.encode(JSON.stringify(value))
}

/** Parses stored or received JSON; null: it is invalid. */
export function parseJsonBytes(bytes: Uint8Array): unknown {
  try {
    return parseJson(decoder.decode(bytes))
  } catch {
    return null
  }
}

export const asBytes: Codec<Uint8Array> = { encode: (bytes) => bytes, decode: (bytes) => bytes }

/** An empty text counts as none. */
export const asText: Codec<string> = {
  encode: (text) => encoder.encode(text),
  decode: (bytes) => Buffer.from(bytes).toString() || undefined
}

export function asJson<Value>(schema: z.ZodType<Value>): Codec<Value> {
  return { encode: encodeJson, decode: (bytes) => schema.safeParse(parseJsonBytes(bytes)).data }
}
