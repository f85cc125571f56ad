/**
 * Detects that the machine was suspended or restored from a snapshot: the boot or wall clock then jumps ahead of the
 * monotonic clock. After such a jump, the session keys must be replaced. A hibernation image or snapshot may contain
 * them, or a clone of the machine may use them with the same counters.
 */

/** Shortest suspend that is detected. The boot clock includes suspended time; the monotonic clock does not. */
export const suspendMs = 100
/**
 * Smallest jump of the wall clock that counts as a restore; smaller steps are clock corrections. A restored machine has
 * the time of its snapshot until its wall clock is set.
 */
export const restoreMs = 1_000
/** If reading the clocks took longer than this, the readings are not compared, because the thread was interrupted. */
const maxReadingMs: number = suspendMs / 2

export class ClockJumps {
  /** Offsets of the boot clock and the wall clock from the monotonic clock. */
  #bootMs = Infinity
  #wallMs = Infinity

  /**
   * Returns whether a clock has jumped since the last call. Read the monotonic clock before (`beforeMs`) and after
   * (`afterMs`) the two other clocks.
   */
  check(beforeMs: number, bootMs: number, wallMs: number, afterMs: number): boolean {
    if (afterMs - beforeMs > maxReadingMs) return false
    const boot = bootMs - afterMs
    const wall = wallMs - afterMs
    const hasJumped = boot > this.#bootMs + suspendMs || wall > this.#wallMs + restoreMs
    // Between suspends this offset is constant.
    if (hasJumped || this.#bootMs === Infinity) this.#bootMs = boot
    this.#wallMs = wall
    return hasJumped
  }
}
