/** A worker thread that blocks in epoll. Messages alone do not wake it, so each is followed by a write to an eventfd. */
import { Worker } from 'node:worker_threads'
import { asError } from '#core/base/errors.ts'
import { openEventfd, wake } from './eventfd.ts'
import { close } from './libc.ts'

/** A worker that does not stop within this time is terminated without waiting for its end, because it may hang. */
const stopMs = 2_000
const stop = { kind: 'stop' } as const

export interface WorkerEvents<Report> {
  onReport(report: Report): void
  /** The worker has thrown. `onExit` follows. */
  onError(error: Error): void
  onExit?(): void
}

export class EpollWorker<Command, Report> {
  readonly #wakeFd = openEventfd()
  readonly #worker: Worker
  readonly #exited = Promise.withResolvers<void>()
  #hasEnded = false

  /** The worker gets `start` and `wakeFd` as its data. */
  constructor(program: URL, start: object, events: WorkerEvents<Report>) {
    this.#worker = new Worker(program, { workerData: { ...start, wakeFd: this.#wakeFd } })
    // A worker that is blocked in epoll would keep the process alive.
    const atExit = (): void => this.post(stop)
    process.once('exit', atExit)
    this.#worker.on('message', (report: Report) => events.onReport(report))
    this.#worker.on('error', (error: unknown) => events.onError(asError(error)))
    this.#worker.once('exit', () => {
      this.#hasEnded = true
      process.removeListener('exit', atExit)
      close(this.#wakeFd)
      events.onExit?.()
      this.#exited.resolve()
    })
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  post(command: Command | typeof stop, transfer: readonly ArrayBuffer[] = []): void {
    if (this.#hasEnded) return
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
    this.#worker.postMessage(command, transfer)
    wake(this.#wakeFd)
  }

  async stop(): Promise<void> {
    this.post(stop)
    const timer = setTimeout(() => {
      void this.#worker.terminate()
      this.#exited.resolve()
    }, stopMs)
    await this.#exited.promise
    clearTimeout(timer)
  }
}
