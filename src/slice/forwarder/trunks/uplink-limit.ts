/**
 * Limits the bytes of one VIOLIN in the queue of the uplink's device, so that datagrams wait there for some
 * milliseconds only. All VIOLINs of a host share this queue, which is usually a FIFO, so each gets a rate in proportion to its bytes.
 *
 * All of them measure the same delay. In each period, a limit grows by a constant and loses a share that depends on
 * this delay alone. So all limits approach the same value.
 */

/** The delay is measured over at least this time. */
const periodMs = 10
const growthBytes = 4_096
/**
 * The limit loses a share of (delay / 27 ms)³, at most half. So the delay becomes 17 ms at 5 Mbit/s, 8 ms at 100 Mbit/s
 * and 5 ms at 1 Gbit/s. A steeper curve would turn small errors of the measured delay into unequal rates.
 */
const fullLossMs = 27
const maxLoss = 1 / 2
/** Growth when the queue ran empty while frames were waiting. */
const refill = 5 / 4
/** Time after that in which the limit does not shrink: this process runs too rarely for a shorter queue. */
const holdMs = 200
/** Largest growth without waiting frames. */
const maxRecovery = 2
/** Two datagrams. */
const minBytes = 4_096
/** More than the datagrams of one turn, so that a fast uplink never delays a frame. */
export const maxLimitBytes: number = 512 * 1024

/** Room for one long frame: before the rate is known, a slow uplink should not get more at once. */
const initialBytes = 64 * 1024

export class UplinkLimit {
  bytes: number = initialBytes
  #sentBytes = 0
  #elapsedMs = 0
  #heldMs = 0
  /** The limit when frames were waiting last. */
  #neededBytes: number = this.bytes

  /**
   * Adapts the limit after `elapsedMs`, in which the device sent datagrams and other frames had to wait. `before` and
   * `after`: bytes in the device's queue at the start and at the end of this time.
   */
  update(before: number, after: number, elapsedMs: number): void {
    if (after === 0) {
      this.#heldMs = holdMs
      return this.#set(this.bytes * refill + growthBytes)
    }
    this.#heldMs -= elapsedMs
    this.#sentBytes += before - after
    this.#elapsedMs += elapsedMs
    if (this.#elapsedMs < periodMs) return
    const delayMs = (this.bytes * this.#elapsedMs) / Math.max(1, this.#sentBytes)
    const loss = Math.min(maxLoss, (delayMs / fullLossMs) ** 3)
    const bytes = this.bytes * (1 - loss) + growthBytes
    this.#set(this.#heldMs > 0 ? Math.max(this.bytes, bytes) : bytes)
  }

  /**
   * Lets the limit grow in a time without waiting frames. So a VIOLIN whose programs got no processor time can catch up.
   */
  recover(elapsedMs: number): void {
    const bytes = this.bytes + (growthBytes * elapsedMs) / periodMs
    this.bytes = Math.max(this.bytes, Math.min(bytes, maxRecovery * this.#neededBytes, maxLimitBytes))
  }

  #set(bytes: number): void {
    this.bytes = Math.min(maxLimitBytes, Math.max(minBytes, bytes))
    this.#neededBytes = this.bytes
    this.#sentBytes = this.#elapsedMs = 0
  }
}
