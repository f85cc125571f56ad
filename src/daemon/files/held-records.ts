/**
 * Keeps the record of a VIOLIN that does not name this host, although kept files are here. That happens if a version is signed
 * before this host has published their arrival. Without the record, it could not hand them over.
 */
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Records } from '../records/records.ts'

export class HeldRecords {
  readonly #self: HostId
  readonly #records: Records
  readonly #holds = new Map<ViolinId, AsyncDisposable>()

  constructor(self: HostId, records: Records) {
    this.#self = self
    this.#records = records
  }

  /** `withFiles`: the VIOLINs whose machines need files that are here. */
  update(withFiles: ReadonlySet<ViolinId>): void {
    for (const violin of withFiles)
      if (!this.#holds.has(violin) && !this.#isNamedIn(violin))
        this.#holds.set(violin, this.#records.hold(violin))
    for (const [violin, hold] of this.#holds) {
      if (withFiles.has(violin) && !this.#isNamedIn(violin)) continue
      this.#holds.delete(violin)
      void hold[Symbol.asyncDispose]()
    }
  }

  #isNamedIn(violin: ViolinId): boolean {
    return this.#records.view.violins.get(violin)?.holders.has(this.#self) === true
  }
}
