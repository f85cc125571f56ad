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

  async set(violin: ViolinId, text: string | undefined): Promise<void> {
    if (text === this.get(violin)) return
    const value = text === undefined ? null : Buffer.from(text)
    await this.#store.write([{ section: this.#section, key: violin, value }], { sync: true })
  }
}
