/** Stores one text for each VIOLIN that this host has applied. No record contains it, so no other host learns it. */
import type { ViolinId } from '#core/base/ids.ts'
import type { Store } from '#store/contract.ts'

export class LocalTexts {
  readonly #store: Store
  readonly #section: string

  constructor(store: Store, section: string) {
    this.#store = store
    this.#section = section
  }

  get(violin: ViolinId): string | undefined {
    const text = Buffer.from(this.#store.get(this.#section, violin) ?? []).toString()
    return text === '' ? undefined : text
  }

  /** Returns whether the text has changed. */
  async set(violin: ViolinId, text: string | undefined): Promise<boolean> {
    if (text === this.get(violin)) return false
    const value = text === undefined ? null : Buffer.from(text)
    await this.#store.write([{ section: this.#section, key: violin, value }], { sync: true })
    return true
  }
}
