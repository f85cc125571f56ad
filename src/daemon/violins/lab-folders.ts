/** Remembers the folder from which this host applied a lab. Labs are often named after their folder, so names clash. */
import type { ViolinId } from '#core/base/ids.ts'
import type { Store } from '#store/contract.ts'

const section = 'lab-folders'

export class LabFolders {
  readonly #store: Store

  constructor(store: Store) {
    this.#store = store
  }

  /** Returns the folder of a VIOLIN's lab; undefined: this host did not apply it as a lab. */
  get(violin: ViolinId): string | undefined {
    const folder = Buffer.from(this.#store.get(section, violin) ?? []).toString()
    return folder === '' ? undefined : folder
  }

  async set(violin: ViolinId, folder: string | undefined): Promise<void> {
    if (folder === this.get(violin)) return
    const value = folder === undefined ? null : Buffer.from(folder)
    await this.#store.write([{ section, key: violin, value }], { sync: true })
  }
}
