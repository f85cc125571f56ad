/**
 * Records in the store that this release cannot read. They stay in the store, and new versions must not replace them.
 */
import { ViolinError } from '#core/base/errors.ts'
import type { SignedRecord, ViolinRecord } from '#core/records/record.ts'
import { type UnreadableRecord, readUnknownVersion } from '#core/records/format/unknown-version.ts'
import { storeKey } from './record-store.ts'

export class UnreadRecords {
  /** Records by {@link storeKey}. */
  readonly #records = new Map<string, UnreadableRecord>()

  add(key: string, value: Uint8Array): void {
    const record = readUnknownVersion(value)
    if (record.version >= this.versionOf(key)) this.#records.set(key, record)
  }

  get size(): number {
    return this.#records.size
  }

  keys(): Iterable<string> {
    return this.#records.keys()
  }

  /** Returns the version of a record; 0: there is none. */
  versionOf(key: string): number {
    return this.#records.get(key)?.version ?? 0
  }

  /** Describes these records for people; null: there are none. */
  get notice(): string | null {
    if (this.size === 0) return null
    const names = [...this.#records.values()].flatMap(({ name }) => name ?? [])
    const violins = names.length === 0 ? '' : `, of the VIOLINs ${[...new Set(names)].join(', ')} among them`
    return `${this.size} records in the store were written by a newer release${violins}; they are kept, and apply again once that release is started`
  }

  /** Throws if the store has an unreadable VIOLIN of that name. */
  assertReadable(name: string): void {
    if ([...this.#records.values()].some((one) => one.name === name)) throw writtenByNewer(name)
  }

  /** Throws if the current version of a VIOLIN is unreadable, because a new version would discard its content. */
  assertNewestReadable({ kind, author, key }: ViolinRecord, knownRecord: SignedRecord | null): void {
    const unread = this.#records.get(storeKey({ kind, author, key }))
    if (unread !== undefined && (knownRecord === null || knownRecord.version < unread.version))
      throw writtenByNewer(unread.name ?? key)
  }
}

function writtenByNewer(violin: string): ViolinError {
  return new ViolinError(
    'refused',
    `${violin} was signed by a newer release, and this one cannot read it`,
    'start that release again on this host'
  )
}
