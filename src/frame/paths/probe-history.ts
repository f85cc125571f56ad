/** Keeps the results of the latest probes of a path, as evidence of loss and of queues. */

const keptProbes = 30
/** Answers in a row that a queue must delay. A stall of the peer delays fewer. */
const queuedAnswers = 5
/** Time after which the shortest round trip expires, because the route may have become longer. */
const baseLifeMs = 600_000

export class ProbeHistory {
  /** Infinity: the probe was lost. */
  #roundTripsMs: readonly number[] = []
  #base = { ms: Infinity, atMs: 0 }

  /** Adds an answer, and the probes that were lost before it. */
  add(roundTripMs: number, lost: number, nowMs: number): void {
    const losses = Array.from({ length: lost }, () => Infinity)
    this.#roundTripsMs = [...this.#roundTripsMs, ...losses, roundTripMs].slice(-keptProbes)
    if (roundTripMs <= this.#base.ms || nowMs > this.#base.atMs + baseLifeMs)
      this.#base = { ms: Math.min(...this.#roundTripsMs), atMs: nowMs }
  }

  /** The shortest round trip. */
  get baseMs(): number {
    return this.#base.ms
  }

  get summary(): { sent: number; lost: number; queueMs: number } {
    const sent = this.#roundTripsMs.length
    const answers = this.#roundTripsMs.filter((ms) => ms < Infinity)
    const queueMs = sent === 0 ? 0 : Math.min(...answers.slice(-queuedAnswers)) - this.#base.ms
    return { sent, lost: sent - answers.length, queueMs }
  }
}
