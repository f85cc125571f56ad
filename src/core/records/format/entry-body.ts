/** The body of the record in which a host states its own entry in a private network (layout/stated-entries.ts). */
import { keyBytes } from '../../admission/host-id.ts'
import { readKey } from '../../admission/link.ts'
import {
  type UnknownFields,
  readBytes,
  readExtensibleMap,
  readInteger,
  readList,
  readName,
  readOneOf,
  readText
} from '../../base/cbor.ts'
import { hex, unhex } from '../../base/derive.ts'
import type { PublicKey, ViolinId, WallTime } from '../../base/ids.ts'
import { maxOfferedRoutes } from '../../layout/networks.ts'
import type { StatedEntry } from '../../networks/stated-entries.ts'

/** Longest address or route, characters. */
export const maxEntryText = 64
/** One for IPv4, and one for IPv6. */
export const maxEntryAddresses = 2

/** The signature of another member, which found the name and the addresses of an entry free. */
export interface Confirmation {
  readonly witness: PublicKey
  readonly at: WallTime
  readonly signature: Uint8Array
}

export interface EntryBody {
  readonly violin: ViolinId
  /** `withdrawn`: the owner's version alone counts. */
  readonly entry: StatedEntry | 'left' | 'withdrawn'
  readonly confirmation: Confirmation | null
  readonly unknown?: UnknownFields
}

export function entryBodyToWire({ violin, entry, confirmation, unknown }: EntryBody): unknown {
  return {
    ...unknown,
    violin: unhex(violin),
    entry: typeof entry === 'string' ? entry : [entry.name, entry.addresses, entry.routes],
    confirmation:
      confirmation === null ? null : [keyBytes(confirmation.witness), confirmation.at, confirmation.signature]
  }
}

/** Reverses {@link entryBodyToWire}. Throws MalformedDataError. */
export function entryBodyFromWire(value: unknown): EntryBody {
  const { fields: wire, ...more } = readExtensibleMap(value, 'entry', ['violin', 'entry', 'confirmation'])
  return {
    violin: hex(readBytes(wire.violin, 'violin', 32, 32)) as ViolinId,
    entry: Array.isArray(wire.entry)
      ? readEntry(wire.entry)
      : readOneOf(wire.entry, 'entry', ['left', 'withdrawn'] as const),
    confirmation: wire.confirmation === null ? null : readConfirmation(wire.confirmation),
    ...more
  }
}

function readEntry(value: unknown): StatedEntry {
  const [name, addresses, routes] = readList(value, 'entry', 3, 3)
  const texts = (list: unknown, field: string, max: number): readonly string[] =>
    readList(list, field, 0, max).map((item) => readText(item, field, maxEntryText))
  return {
    name: readName(name, 'name of an entry'),
    addresses: texts(addresses, 'addresses', maxEntryAddresses),
    routes: texts(routes, 'routes', maxOfferedRoutes)
  }
}

function readConfirmation(value: unknown): Confirmation {
  const [witness, at, signature] = readList(value, 'confirmation', 3, 3)
  return {
    witness: readKey(witness, 'witness'),
    at: readInteger(at, 'date', 1, Number.MAX_SAFE_INTEGER) as WallTime,
    signature: readBytes(signature, 'signature', 64, 64)
  }
}
