/** Repeats an update that makes this host match a desired state, and reports a lasting failure once. */
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData } from '#core/base/errors.ts'

export class ReconcileLoop<Subject = never> {
  /** Runs the updates, and the commands that must not overlap with one. */
  readonly queue: SerialQueue = new SerialQueue()
  readonly #update: () => Promise<void>
  readonly #report: ((failure: string, subject: Subject) => void) | undefined
  readonly #failures = new Map<Subject, string>()
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  /** `update` must handle its errors, as by {@link attempt}. `report` gets a failure unless it repeats the last one. */
  constructor(update: () => Promise<void>, report?: (failure: string, subject: Subject) => void) {
    this.#update = update
    this.#report = report
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Resolves after an update that starts later than this call. Simultaneous calls share one. */
  update(): Promise<void> {
    return this.queue.coalesce(async () => (this.#isClosed ? undefined : this.#update()))
  }

  /** Updates at this interval from now on; null: only on request. */
  repeat(intervalMs: number | null): void {
    clearInterval(this.#timer)
    if (intervalMs !== null && !this.#isClosed)
      this.#timer = setInterval(() => void this.update(), intervalMs)
  }

  /** Runs a step of an update, and sets or clears the failure of its subject. */
  attempt(subject: Subject, step: () => Promise<void>): Promise<void> {
    return step().then(
      () => this.setFailure(subject, null),
      (error: unknown) => this.setFailure(subject, errorData(error).message)
    )
  }

  /** Returns why the last step of a subject failed; null: it succeeded. */
  failureOf(subject: Subject): string | null {
    return this.#failures.get(subject) ?? null
  }

  setFailure(subject: Subject, failure: string | null): void {
    if (failure === null) return void this.#failures.delete(subject)
    if (failure !== this.failureOf(subject)) this.#report?.(failure, subject)
    this.#failures.set(subject, failure)
  }

  /** Starts no further update. Resolves when the running one and the queued commands have ended. */
  close(): Promise<void> {
    this.#isClosed = true
    this.repeat(null)
    return this.queue.settled()
  }
}
