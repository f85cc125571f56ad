/**
 * Shortens large specifications: each vLAN and each entity has only the fields that differ from the one before it. An
 * item that lacks a field of the one before is in a list of its own, with all its fields.
 *
 * In a large record, an entity also refers to its hosts relative to the first host of the entity before it. So the removal
 * of a host leaves the bytes of the other entities as they are, and a delta stays short.
 */
import { specLimits } from '../../spec/limits.ts'
import { encodeCbor, MalformedDataError, readOpenMap, sameBytes, readList } from '../../base/cbor.ts'

type Item = Readonly<Record<string, unknown>>

/** `large`: the record needs the capability `largeRecords`. */
export type Packing = true | 'large'

/** Largest size of a list after unpacking, bytes: a short list could otherwise stand for gigabytes. */
export const maxUnpackedBytes: number = 8 * 1024 * 1024
/** The same for a record that is not large. */
const maxSmallUnpackedBytes: number = 2 * 1024 * 1024

/** Maximum number of fields of a specification. */
const maxFields = 32

interface Lists {
  readonly lans: readonly Item[]
  readonly entities: readonly Item[]
}

/** Packs an encoded specification. */
export function packSpec(wire: unknown, packing: Packing = true): unknown {
  const spec = wire as Lists
  const entities = packing === 'large' ? shiftHosts(spec.entities, -1) : spec.entities
  return { ...spec, lans: packList(spec.lans), entities: packList(entities) }
}

/** Reverses {@link packSpec}. Throws {@link MalformedDataError}. */
export function unpackSpec(value: unknown, packing: Packing = true): unknown {
  const spec = readOpenMap(value, 'spec', maxFields)
  const maxBytes = packing === 'large' ? maxUnpackedBytes : maxSmallUnpackedBytes
  const entities = unpackList(spec['entities'], 'entities', maxBytes, specLimits.entities)
  return {
    ...spec,
    lans: unpackList(spec['lans'], 'lans', maxBytes, specLimits.lans),
    entities: packing === 'large' ? shiftHosts(entities, 1) : entities
  }
}

/** Returns whether a record that is not large may have this encoded specification. */
export function fitsSmallRecord(wire: unknown): boolean {
  const { lans, entities } = wire as Lists
  const bytesOf = (items: readonly Item[]): number =>
    items.reduce((sum, one) => sum + encodeCbor(one).length, 0)
  return Math.max(bytesOf(lans), bytesOf(entities)) <= maxSmallUnpackedBytes
}

/** Makes the indexes of hosts relative (-1), or absolute again (1). The reader of entities checks the result. */
function shiftHosts(entities: readonly Item[], sign: 1 | -1): Item[] {
  let origin = 0
  const shifted = (indexes: unknown): unknown =>
    Array.isArray(indexes)
      ? indexes.map((index: unknown) => (typeof index === 'number' ? index + sign * origin : index))
      : indexes
  return entities.map((entity) => {
    const { hosts, by } = entity
    const result = { ...entity, hosts: shifted(hosts), ...(by === undefined ? {} : { by: shifted(by) }) }
    const absolute = sign === 1 ? result.hosts : hosts
    if (Array.isArray(absolute) && typeof absolute[0] === 'number') origin = absolute[0]
    return result
  })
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
export function unpackList(
  value: unknown,
  field: string,
  maxBytes: number = maxSmallUnpackedBytes,
  maxItems: number = Infinity
): Item[] {
  const items: Item[] = []
  let bytes = 0
  for (const packed of readList(value, field, 0, maxItems)) {
    const item = merge(items.at(-1), packed, field, unpackField)
    bytes += encodeCbor(item).length
    if (bytes > maxBytes) throw new MalformedDataError(`${field} exceeds ${maxBytes} bytes`)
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
  if (a === b) return true
  if (a instanceof Uint8Array && b instanceof Uint8Array) return sameBytes(a, b)
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((one, index) => isSame(one, b[index]))
  if (!isItem(a) || !isItem(b)) return false
  const keys = Object.keys(a)
  return (
    keys.length === Object.keys(b).length &&
    keys.every((key) => Object.hasOwn(b, key) && isSame(a[key], b[key]))
  )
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
