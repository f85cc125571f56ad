/** Remembers the slices that do not start, or that end before one of their entities runs. */
import type { ViolinId } from '#core/base/ids.ts'

/** Why the slice of a VIOLIN does not start. */
export interface StartFailure {
  /** The version of the last attempt. */
  readonly version: number
  readonly message: string
  readonly remedy: string
}

export class StartFailures {
  /** Null: the slice has failed, but there is nothing to report now. */
  readonly #failures = new Map<ViolinId, StartFailure | null>()

  /** Returns the failure from the second one in a row, because a single one often passes. */
  of(violin: ViolinId): StartFailure | null {
    return this.#failures.get(violin) ?? null
  }

  add(violin: ViolinId, failure: StartFailure): void {
    this.#failures.set(violin, this.#failures.has(violin) ? failure : null)
  }

  /** Reports nothing until the current attempt has failed, too. */
  withhold(violin: ViolinId): void {
    if (this.#failures.has(violin)) this.#failures.set(violin, null)
  }

  forget(violin: ViolinId): void {
    this.#failures.delete(violin)
  }
}
