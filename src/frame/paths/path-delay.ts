/** Estimates the delay of a path itself from its latest round trips. A queue or a busy host only ever adds to them. */

/** About half a minute of probes. A longer route shows after this time, and a shorter one at once. */
const keptSamples = 30
/** Answers in a row that must be late before the path counts as slow at present. */
const recentSamples = 2
/** With fewer samples, a busy host may have delayed all of them. */
const trustedSamples = 10
/** For this many probes, reports show that the path has become shorter. */
const shorteningSamples = 2

export class PathDelay {
  /** The shortest round trip; null: there is no sample. */
  baseMs: number | null = null
  #samplesMs: readonly number[] = []
  /** The values of {@link baseMs} before each of the latest samples, if they were trusted. */
  #formerBasesMs: readonly number[] = []

  add(roundTripMs: number): void {
    if (this.isTrusted && this.baseMs !== null)
      this.#formerBasesMs = [...this.#formerBasesMs, this.baseMs].slice(-shorteningSamples)
    this.#samplesMs = [...this.#samplesMs, roundTripMs].slice(-keptSamples)
    this.baseMs = Math.min(...this.#samplesMs)
  }

  /** The round trip at present, with any lasting queue. */
  get recentMs(): number | null {
    return this.baseMs === null ? null : Math.min(...this.#samplesMs.slice(-recentSamples))
  }

  /** The longer estimate that the latest samples have replaced; null: the path has not become shorter. */
  get formerBaseMs(): number | null {
    const longestMs = Math.max(...this.#formerBasesMs)
    return this.baseMs !== null && longestMs > this.baseMs ? longestMs : null
  }

  get isTrusted(): boolean {
    return this.#samplesMs.length >= trustedSamples
  }
}
