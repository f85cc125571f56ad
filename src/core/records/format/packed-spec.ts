/**
 * Shortens large specifications: each vLAN and each entity has only the fields that differ from the one before it. An
 * item that lacks a field of the one before is in a list of its own, with all its fields.
 */
import { encodeCbor, MalformedDataError, readOpenMap, sameBytes } from '../../base/cbor.ts'

type Item = Readonly<Record<string, unknown>>

/** Largest size of a list after unpacking, bytes: a short list could otherwise stand for gigabytes. */
export const maxUnpackedBytes: number = 8 * 1024 * 1024

/** Maximum number of fields of a specification. */
const maxFields = 32

/** Packs an encoded specification. */
export function packSpec(wire: unknown): unknown {
  const spec = wire as { readonly lans: readonly Item[]; readonly entities: readonly Item[] }
  return { ...spec, lans: packList(spec.lans), entities: packList(spec.entities) }
}

/** Reverses {@link packSpec}. Throws {@link MalformedDataError}. */
export function unpackSpec(value: unknown): unknown {
  const spec = readOpenMap(value, 'spec', maxFields)
  return {
    ...spec,
    lans: unpackList(spec['lans'], 'lans'),
    entities: unpackList(spec['entities'], 'entities')
  }
}

/** Packs a list of maps. Lists of maps in their fields are packed against the same field of the previous item. */
export function packList(items: readonly Item[]): unknown[] {
  return items.map((item, index) => {
    const previous = items[index - 1]
    // Such a value of a newer release would be read as a packed list.
    const isAmbiguous = Object.entries(item).some(
      ([key, value]) => isItems(previous?.[key]) && isPackedList(value)
    )
    return isAmbiguous ? [item] : difference(previous, item, packField)
  })
}

/** Reverses {@link packList}. Throws {@link MalformedDataError}. */
export function unpackList(value: unknown, field: string): Item[] {
  if (!Array.isArray(value)) throw new MalformedDataError(`${field} is not a list`)
  const items: Item[] = []
  let bytes = 0
  for (const packed of value as readonly unknown[]) {
    const item = merge(items.at(-1), packed, field, unpackField)
    bytes += encodeCbor(item).length
    if (bytes > maxUnpackedBytes) throw new MalformedDataError(`${field} exceeds ${maxUnpackedBytes} bytes`)
    items.push(item)
  }
  return items
}

/** Packs or unpacks the value of a field, given its value in the previous item. */
type FieldCoding = (previous: unknown, value: unknown, field: string) => unknown

const keepField: FieldCoding = (_, value) => value

const packField: FieldCoding = (previous, value) =>
  isItems(previous) && isItems(value)
    ? [value.map((item, index) => difference(previous[index], item, keepField))]
    : value

const unpackField: FieldCoding = (previous, value, field) =>
  isItems(previous) && isPackedList(value)
    ? value[0].map((item, index) => merge(previous[index], item, field, keepField))
    : value

function difference(previous: Item | undefined, item: Item, encode: FieldCoding): unknown {
  if (previous === undefined || Object.keys(previous).some((key) => !Object.hasOwn(item, key))) return [item]
  const changed = Object.entries(item).filter(
    ([key, value]) => !Object.hasOwn(previous, key) || !isSame(previous[key], value)
  )
  return Object.fromEntries(changed.map(([key, value]) => [key, encode(previous[key], value, key)]))
}

function merge(previous: Item | undefined, packed: unknown, field: string, decode: FieldCoding): Item {
  if (Array.isArray(packed) && packed.length === 1 && isItem(packed[0])) return packed[0]
  if (previous === undefined || !isItem(packed))
    throw new MalformedDataError(`${field} has an item without a predecessor`)
  const changed = Object.entries(packed).map(([key, value]) => [key, decode(previous[key], value, field)])
  return { ...previous, ...(Object.fromEntries(changed) as Item) }
}

function isSame(a: unknown, b: unknown): boolean {
  const arePlain = typeof a !== 'object' || typeof b !== 'object' || a === null || b === null
  return a === b || (!arePlain && sameBytes(encodeCbor(a), encodeCbor(b)))
}

function isItem(value: unknown): value is Item {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array)
  )
}

/** Returns whether a value is a list of maps, and not empty. */
function isItems(value: unknown): value is readonly Item[] {
  return Array.isArray(value) && value.length > 0 && value.every(isItem)
}

function isPackedList(value: unknown): value is readonly [readonly unknown[]] {
  return Array.isArray(value) && value.length === 1 && Array.isArray(value[0])
}
