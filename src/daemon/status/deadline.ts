/** The time limit of a command that starts machines. */
export class Deadline implements Disposable {
  readonly #abort = new AbortController()
  readonly #outlastsServices: boolean
  #remainingMs: number
  /** Null: the time does not count now. */
  #running: { readonly since: number; readonly timer: NodeJS.Timeout } | null = null

  constructor(timeoutMs: number, outlastsServices: boolean) {
    this.#outlastsServices = outlastsServices
    this.#remainingMs = timeoutMs
    this.#resume()
  }

  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** The time in which a job or a starting service runs does not count. The pauses between its restarts do, so a loop ends. */
  setWorking(isWorking: boolean): void {
    if (!this.#outlastsServices) return
    if (isWorking) this.#pause()
    else this.#resume()
  }

  [Symbol.dispose](): void {
    this.#pause()
  }

  #resume(): void {
    const expire = (): void => this.#abort.abort(new DOMException('The operation timed out.', 'TimeoutError'))
    this.#running ??= { since: performance.now(), timer: setTimeout(expire, this.#remainingMs).unref() }
  }

  #pause(): void {
    if (this.#running === null) return
    clearTimeout(this.#running.timer)
    this.#remainingMs = Math.max(0, this.#remainingMs - (performance.now() - this.#running.since))
    this.#running = null
  }
}
