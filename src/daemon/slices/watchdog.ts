/** Probes a slice, and samples its threads while it does not answer. core/run/slice-silence.ts judges the samples. */
import { ViolinError } from '#core/base/errors.ts'
import { evidenceOf, isHung, noSilence, sampleEveryMs, withSample } from '#core/run/slice-silence.ts'
import { sampleThreads } from './threads.ts'

const probeEveryMs = 5_000
/** Time for which `violin status` waits for the answer to a probe. */
export const briefWaitMs = 200

/** When a report gives up on a slice: `brief` after {@link briefWaitMs}, `prompt` at the first sample. */
export type Haste = 'brief' | 'prompt'

interface WatchdogOptions {
  /** The first process of the jail. */
  readonly pid: number
  /** Sends a request that the slice answers at once. */
  readonly probe: () => void
  /** Called when {@link Watchdog.evidence} has changed. */
  readonly onChange: () => void
  readonly onHung: () => void
}

export class Watchdog {
  readonly #options: WatchdogOptions
  readonly #probes: NodeJS.Timeout
  /** Runs while a probe is unanswered. */
  #samples: NodeJS.Timeout | undefined
  #briefWait: NodeJS.Timeout | undefined
  #isBriefWaitOver = false
  #silence = noSilence
  #evidence: string | null = null
  #isClosed = false
  /** Each ends its request if the silence has become too long for it. */
  readonly #waiting = new Set<() => void>()

  constructor(options: WatchdogOptions) {
    this.#options = options
    this.#probes = setInterval(() => this.#probe(), probeEveryMs).unref()
  }

  /** Why the slice does not answer; null: it does. */
  get evidence(): string | null {
    return this.#evidence
  }

  /** Handles any message of the slice. */
  heard(): void {
    clearInterval(this.#samples)
    clearTimeout(this.#briefWait)
    this.#samples = undefined
    this.#isBriefWaitOver = false
    this.#silence = noSilence
    this.#setEvidence(null)
  }

  /** Throws ViolinError `timeout` while the slice does not answer. */
  assertAnswers(): void {
    if (this.#evidence !== null) throw silenceError(this.#evidence)
  }

  /** Sends a request. Throws ViolinError `timeout` as soon as the slice counts as not answering. */
  unlessSilent<T>(request: () => Promise<T>): Promise<T> {
    return this.#unless(() => this.#evidence, request)
  }

  /** Sends a request. Throws ViolinError `timeout` as soon as a probe is overdue, even of a busy slice. */
  unlessLate<T>(request: () => Promise<T>, haste: Haste = 'prompt'): Promise<T> {
    const isLate = (): boolean => (haste === 'brief' ? this.#isBriefWaitOver : this.#silence.silentMs > 0)
    return this.#unless(() => (isLate() ? 'a probe is overdue' : null), request)
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#briefWait)
    clearInterval(this.#probes)
    clearInterval(this.#samples)
  }

  async #unless<T>(reasonToEnd: () => string | null, request: () => Promise<T>): Promise<T> {
    const known = reasonToEnd()
    if (known !== null) throw silenceError(known)
    this.#probe()
    const { promise, reject } = Promise.withResolvers<never>()
    const check = (): void => {
      const reason = reasonToEnd()
      if (reason !== null) reject(silenceError(reason))
    }
    this.#waiting.add(check)
    try {
      return await Promise.race([request(), promise])
    } finally {
      this.#waiting.delete(check)
    }
  }

  #probe(): void {
    if (this.#samples !== undefined || this.#isClosed) return
    this.#samples = setInterval(() => this.#sample(), sampleEveryMs).unref()
    this.#briefWait = setTimeout(() => {
      this.#isBriefWaitOver = true
      this.#checkWaiting()
    }, briefWaitMs).unref()
    this.#options.probe()
  }

  #sample(): void {
    this.#silence = withSample(this.#silence, sampleThreads(this.#options.pid))
    this.#setEvidence(evidenceOf(this.#silence) ?? this.#evidence)
    this.#checkWaiting()
    if (!isHung(this.#silence)) return
    this.close()
    this.#options.onHung()
  }

  #checkWaiting(): void {
    // If the daemon was the busy process, it first reads an answer that has arrived meanwhile.
    for (const check of this.#waiting) setImmediate(check)
  }

  #setEvidence(evidence: string | null): void {
    if (evidence === this.#evidence) return
    this.#evidence = evidence
    this.#options.onChange()
  }
}

export function silenceError(evidence: string): ViolinError {
  return new ViolinError(
    'timeout',
    `the slice does not answer: ${evidence}`,
    'run `violin status` on its host'
  )
}
