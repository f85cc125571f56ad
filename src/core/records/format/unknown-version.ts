/**
 * Reads the version and name of a record that this release does not understand, such as a record of a newer release
 * after a rollback. These fields are not verified. They are used only to sign a higher version and to name the record,
 * never to apply it.
 */
import { MalformedDataError, decodeCbor, readList } from '../../base/cbor.ts'
import { isName } from '../../base/name.ts'

export interface UnreadableRecord {
  /** 0 if the frame has no readable version. */
  readonly version: number
  /** Name of a VIOLIN; null: another kind of record, or no name. */
  readonly name: string | null
}

/** Returns the readable fields of a record's frame. */
export function readUnknownVersion(bytes: Uint8Array): UnreadableRecord {
  try {
    const [, , , , version, , , , body] = readList(decodeCbor(bytes, bytes.length), 'record', 9, Infinity)
    return { version: Number.isSafeInteger(version) ? (version as number) : 0, name: nameIn(body) }
  } catch (error: unknown) {
    if (error instanceof MalformedDataError) return { version: 0, name: null }
    throw error
  }
}

function nameIn(body: unknown): string | null {
  const { spec, ended } = (body ?? {}) as { readonly spec?: unknown; readonly ended?: unknown }
  const { name } = (spec ?? ended ?? {}) as { readonly name?: unknown }
  return typeof name === 'string' && isName(name) ? name : null
}
