/**
 * Decides whether a trunk loses too many datagrams for frames with offload. Such a frame of 64 KiB takes 46 datagrams,
 * and the whole frame is lost if one of them is lost.
 */

/** Number of datagrams after which the loss is evaluated again. */
export const judgedDatagrams = 10_000
/** Shares of lost datagrams above which the loss is high, and below which it is low again. */
export const highLoss = 0.0003
export const lowLoss = 0.0001

export class LossWatch {
  isHigh = false
  #received = 0
  #lost = 0

  /** Updates {@link isHigh} from a trunk's counters, which start at 0 with each session. */
  update(received: number, lost: number): void {
    const arrived = received - this.#received
    // A negative number means that a new session has started.
    if (arrived >= 0 && arrived < judgedDatagrams) return
    const share = arrived > 0 ? (lost - this.#lost) / arrived : 0
    this.#received = received
    this.#lost = lost
    this.isHigh = share > (this.isHigh ? lowLoss : highLoss)
  }
}
