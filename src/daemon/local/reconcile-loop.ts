/** Repeats an update that makes this host match a desired state, retries what fails, and reports a lasting failure once. */
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData } from '#core/base/errors.ts'
import { Backoff } from './backoff.ts'

export class ReconcileLoop<Subject = never> {
  /** Runs the updates, and the commands that must not overlap with one. */
  readonly queue: SerialQueue = new SerialQueue()
  readonly #update: () => void | Promise<void>
  readonly #report: ((failure: string, subject: Subject) => void) | undefined
  readonly #failures = new Map<Subject, string>()
  readonly #backoff = new Backoff<Subject>(() => void this.update())
  /** The end of the running turn of each subject. */
  readonly #turns = new Map<Subject, Promise<void>>()
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  /** `update` must handle its errors, as by {@link attempt}. `report` gets a failure unless it repeats the last one. */
  constructor(update: () => void | Promise<void>, report?: (failure: string, subject: Subject) => void) {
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

  /** Returns whether an update may work on a subject: it has no turn, and waits for no retry. */
  isDue(subject: Subject): boolean {
    return !this.#isClosed && !this.#turns.has(subject) && !this.#backoff.isWaiting(subject)
  }

  get hasTurns(): boolean {
    return this.#turns.size > 0
  }

  /** Waits for the only turn of a subject. Turns run beside the updates, and an update follows each. */
  async turn(subject: Subject): Promise<Disposable> {
    while (this.#turns.has(subject)) await this.#turns.get(subject)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#turns.set(subject, promise)
    const end = (): void => {
      this.#turns.delete(subject)
      resolve()
      void this.update()
    }
    return { [Symbol.dispose]: end }
  }

  /** Runs a step in a turn. Rejects with its error, after which the subject waits for a retry. */
  async run<T>(subject: Subject, step: () => Promise<T>): Promise<T> {
    using _turn = await this.turn(subject)
    try {
      const result = await step()
      this.succeeded(subject)
      return result
    } catch (error: unknown) {
      this.setFailure(subject, errorData(error).message)
      this.retryLater(subject)
      throw error
    }
  }

  /** Makes a subject due again after a pause, which doubles until it has {@link succeeded}. */
  retryLater(subject: Subject, firstPauseMs?: number): void {
    this.#backoff.failed(subject, firstPauseMs)
  }

  succeeded(subject: Subject): void {
    this.#failures.delete(subject)
    this.#backoff.succeeded(subject)
  }

  get failedSubjects(): Subject[] {
    return [...this.#failures.keys()]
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

  /** Starts no further update. Resolves when the running one, the turns and the queued commands have ended. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.repeat(null)
    this.#backoff.close()
    await Promise.all([this.queue.settled(), ...this.#turns.values()])
  }
}
