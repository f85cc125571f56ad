import type { WallTime } from '#core/base/ids.ts'
import { dueExpiryWarning } from '#core/records/renewal.ts'

/** Reports each warning before an expiry once. */
export class ExpiryNotices {
  /** The last warning of each subject, as its time before the expiry, ms. */
  readonly #reported = new Map<string, number>()

  report(subject: string, endsAt: WallTime, now: WallTime, warn: (isOver: boolean) => void): void {
    const notice = dueExpiryWarning(endsAt, now)
    if (notice === null) this.#reported.delete(subject)
    else if (this.#reported.get(subject) !== notice) {
      this.#reported.set(subject, notice)
      warn(notice === 0)
    }
  }
}
