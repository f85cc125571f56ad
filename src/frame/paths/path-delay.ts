/** Estimates the delay of a path itself from its latest round trips. A queue or a busy host only ever adds to them. */

/** About half a minute of probes. A longer route shows after this time, and a shorter one at once. */
const keptSamples = 30
/** Answers in a row that must be late before the path counts as slow at present. */
const recentSamples = 5
/** With fewer samples, a busy host may have delayed all of them. */
const trustedSamples = 10

export class PathDelay {
  /** The shortest round trip; null: there is no sample. */
  baseMs: number | null = null
  #samplesMs: readonly number[] = []

  add(roundTripMs: number): void {
    this.#samplesMs = [...this.#samplesMs, roundTripMs].slice(-keptSamples)
    this.baseMs = Math.min(...this.#samplesMs)
  }

  /** The round trip at present, with any lasting queue. */
  get recentMs(): number | null {
    return this.baseMs === null ? null : Math.min(...this.#samplesMs.slice(-recentSamples))
  }

  get isTrusted(): boolean {
    return this.#samplesMs.length >= trustedSamples
  }
}
