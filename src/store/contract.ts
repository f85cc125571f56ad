/** Stores values durably, for one process at a time. Identity keys are in files beside the store. */

export interface Change {
  readonly section: string
  readonly key: string
  readonly value: Uint8Array | null
}

export interface Store {
  /** Returns the value of a key, or null. */
  get(section: string, key: string): Uint8Array | null
  /** Returns all values of a section, ordered by key. */
  entries(section: string): readonly { readonly key: string; readonly value: Uint8Array }[]
  /**
   * Writes and deletes (null) atomically. Once the promise resolves, the changes survive kill -9; with `sync`, they
   * also survive power loss.
   */
  write(changes: readonly Change[], options?: { readonly sync?: boolean }): Promise<void>
  close(): Promise<void>
}
