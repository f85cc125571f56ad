/** Stores the records of this host. Failed writes stay in memory and are retried. */
import { hex } from '#core/base/derive.ts'
import { errorData } from '#core/base/errors.ts'
import type { RecordName } from '#core/records/record.ts'
import type { Store } from '#store/contract.ts'
import type { Section } from '#store/sections.ts'
import { crypto } from '../local/crypto.ts'
import type { EventLog } from '../events/event-log.ts'

const section: Section = 'records'

/** A record, or the last signed version of a VIOLIN, to store, or to delete (`value` is null). */
export interface RecordChange {
  /** Absent: records that this release reads. */
  readonly section?: 'signed' | 'unread'
  readonly key: string
  readonly value: Uint8Array | null
}

export class RecordStore {
  readonly #store: Store
  readonly #eventLog: Pick<EventLog, 'add'>
  #failed = false
  /** Failed writes, by section and key. */
  readonly #pending = new Map<string, RecordChange>()

  constructor(store: Store, eventLog: Pick<EventLog, 'add'>) {
    this.#store = store
    this.#eventLog = eventLog
  }

  entries(): readonly { readonly key: string; readonly value: Uint8Array }[] {
    return this.#store.entries(section)
  }

  /** Records that could not be read at the last attempt, such as those of a newer release; they stay unchanged. */
  unread(): readonly { readonly key: string; readonly value: Uint8Array }[] {
    return this.#store.entries('unread')
  }

  /** The last versions signed by this host, by VIOLIN. */
  signed(): readonly { readonly key: string; readonly value: Uint8Array }[] {
    return this.#store.entries('signed')
  }

  get(key: string): Uint8Array | null {
    return this.#store.get(section, key)
  }

  /**
   * Writes all changes or none. Once the promise resolves, the changes survive a power loss. Rejects if writing fails.
   */
  async writeDurably(changes: readonly RecordChange[]): Promise<void> {
    try {
      await this.#store.write(
        changes.map((change) => ({ section, ...change })),
        { sync: true }
      )
    } catch (error: unknown) {
      this.#reportFailure(error)
      throw error
    }
  }

  /**
   * Writes these changes and those whose writes failed before. With `sync`, they survive power loss. Failed writes are
   * retried later.
   */
  async write(changes: readonly RecordChange[], sync: boolean): Promise<void> {
    const all = new Map(this.#pending)
    for (const change of changes) all.set(`${change.section ?? section} ${change.key}`, change)
    if (all.size === 0) return
    try {
      const writes = Array.from(all.values(), (change) => ({ section, ...change }))
      await this.#store.write(writes, { sync: sync || this.#failed })
    } catch (error: unknown) {
      this.#reportFailure(error)
      for (const [key, change] of all) this.#pending.set(key, change)
      return
    }
    for (const [key, change] of all) if (this.#pending.get(key) === change) this.#pending.delete(key)
    if (!this.#failed || this.#pending.size > 0) return
    this.#failed = false
    this.#eventLog.add('store-well', null, 'the store can be written again')
  }

  #reportFailure(error: unknown): void {
    const { message, remedy } = errorData(error)
    if (!this.#failed) this.#eventLog.add('store-failed', null, `${message}; ${remedy}`)
    this.#failed = true
  }
}

/** Returns the key of a record. */
export function storeKey(record: RecordName): string {
  const kind = record.kind === 'unknown' ? `kind${record.kindNumber}` : record.kind
  return `${kind} ${record.author} ${record.key}`
}

/**
 * Returns the key of a record that this release cannot read. Each record has its own key, so that none replaces
 * another.
 */
export function unreadKey(key: string, value: Uint8Array): string {
  return `${hex(crypto.sha256(value).subarray(0, 8))} ${key}`
}

/** Reverses {@link unreadKey}: returns the key that the record has once it can be read. */
export function keyOfUnread(key: string): string {
  return key.slice(key.indexOf(' ') + 1)
}
