/** The time limit of a command that starts machines. */
export class Deadline implements Disposable {
  readonly #abort = new AbortController()
  readonly #timer: NodeJS.Timeout
  readonly #outlastsServices: boolean
  #isWorking = false

  constructor(timeoutMs: number, outlastsServices: boolean) {
    this.#outlastsServices = outlastsServices
    this.#timer = setTimeout(() => this.#expire(), timeoutMs).unref()
  }

  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** Notes whether a job or a starting service is within its own time limits. */
  setWorking(isWorking: boolean): void {
    if (!this.#outlastsServices || this.signal.aborted) return
    if (this.#isWorking && !isWorking) this.#timer.refresh()
    this.#isWorking = isWorking
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer)
  }

  #expire(): void {
    if (!this.#isWorking) this.#abort.abort(new DOMException('The operation timed out.', 'TimeoutError'))
  }
}
