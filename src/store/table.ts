/** Reads and writes one section of the store with typed keys and values. A value that cannot be decoded stays on the disk. */
import type { Codec } from './codecs.ts'
import type { Change, Store } from './contract.ts'
import type { Section } from './sections.ts'

export class Table<Key extends string, Value> {
  readonly #store: Store
  readonly #section: Section
  readonly #codec: Codec<Value>

  constructor(store: Store, section: Section, codec: Codec<Value>) {
    this.#store = store
    this.#section = section
    this.#codec = codec
  }

  /** Returns whether a key is stored, whatever its value. */
  has(key: Key): boolean {
    return this.#store.get(this.#section, key) !== null
  }

  get(key: Key): Value | undefined {
    const bytes = this.#store.get(this.#section, key)
    return bytes === null ? undefined : this.#codec.decode(bytes)
  }

  /** Returns the rows that can be decoded, ordered by key. */
  all(): (readonly [Key, Value])[] {
    return this.#store.entries(this.#section).flatMap(({ key, value: bytes }) => {
      const value = this.#codec.decode(bytes)
      return value === undefined ? [] : [[key as Key, value] as const]
    })
  }

  /** Stores a row; undefined deletes it. It survives a power loss unless `sync` is false. */
  set(key: Key, value: Value | undefined, options?: { readonly sync: boolean }): Promise<void> {
    return this.#store.write([this.change(key, value)], options ?? { sync: true })
  }

  /** As {@link set}, but skips the write of a text or number that the row already has. */
  async update(key: Key, value: Value | undefined): Promise<void> {
    if (value !== this.get(key)) await this.set(key, value)
  }

  /** Returns a change for `Store.write`, which writes several atomically. */
  change(key: Key, value: Value | undefined): Change {
    return { section: this.#section, key, value: value === undefined ? null : this.#codec.encode(value) }
  }
}
