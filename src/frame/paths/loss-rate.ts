/** Estimates the share of datagrams that a path loses, from the counters of its receiver. */

/** Number of datagrams after which the estimate changes. */
const countedDatagrams = 500
/** Weight of the latest share if it is lower than the estimate. A higher one counts at once. */
const newestWeight = 0.2

export class LossRate {
  /** Share of lost datagrams; null: too few have arrived. */
  share: number | null = null
  #received = 0
  #lost = 0

  /** Updates {@link share} from counters that start at 0 with each session. */
  update(received: number, lost: number): void {
    if (received < this.#received || lost < this.#lost) this.#received = this.#lost = 0
    const arrived = received - this.#received
    const missing = lost - this.#lost
    if (arrived + missing < countedDatagrams) return
    const latest = missing / (arrived + missing)
    const former = this.share ?? 0
    this.share = latest >= former ? latest : former + newestWeight * (latest - former)
    this.#received = received
    this.#lost = lost
  }
}
