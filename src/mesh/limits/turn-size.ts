/** Sizes the frames and the send queue of a connection by its rate: small on a slow path, and large on a fast one. */
import { minTurnBytes, turnMs } from '../bounds.ts'

/** The rate is an exponential average over this many turns. */
const averagedTurns = 10

export class TurnSize {
  #average = 0
  #updatedAt = 0

  /** Counts sent bytes. */
  add(bytes: number, now: number): void {
    this.#average = this.#averageAt(now) + bytes / averagedTurns
    this.#updatedAt = now
  }

  /** Returns the bytes that the connection sends in {@link turnMs}, as a power of two so that they rarely change. */
  bytes(now: number): number {
    return Math.max(minTurnBytes, 2 ** Math.round(Math.log2(this.#averageAt(now))))
  }

  #averageAt(now: number): number {
    return this.#average * Math.exp((this.#updatedAt - now) / (averagedTurns * turnMs))
  }
}
