/** Starts and stops the forwarding worker from the main thread. */
import { randomInt } from 'node:crypto'
import { Worker } from 'node:worker_threads'
import type { HostKey } from '#core/base/ids.ts'
import { closeEventfd, openEventfd, wake } from '#syscalls/eventfd.ts'
import type { Command, ForwarderStart, Report, ThreadDescriptors } from '../forwarder/base/contract.ts'

/**
 * A worker that does not stop within this time is terminated without waiting for its end, because its thread may hang.
 */
const stopMs = 2_000

export interface ForwarderOptions {
  readonly self: HostKey
  /** Bound, non-blocking UDP socket for trunks, which the caller closes; -1: no trunks. */
  readonly udpFd: number
  /** The other forwarding threads of the slice, whose descriptors the caller closes; absent: there are none. */
  readonly threads?: ThreadDescriptors
  /** Called on the main thread for every report of the worker. */
  readonly onReport: (report: Report) => void
  /** Called if the worker fails. Its ports and sessions are lost. */
  readonly onFailed: (error: Error) => void
  /** Replaces worker.ts, for tests. */
  readonly program?: URL
}

export interface Forwarder extends AsyncDisposable {
  /** Posts a command and wakes the worker. */
  post(command: Command): void
  /** Resolves when the worker has closed its ports and stopped. */
  stop(): Promise<void>
}

/** Starts a forwarding worker; it reports `ready` when it runs. */
export function startForwarder(options: ForwarderOptions): Forwarder {
  const wakeFd = openEventfd()
  const start: ForwarderStart = {
    self: options.self,
    udpFd: options.udpFd,
    wakeFd,
    seed: randomInt(2 ** 32),
    ...(options.threads === undefined ? {} : { threads: options.threads })
  }
  const worker = new Worker(options.program ?? ownProgram(), { workerData: start })
  let stopping = false
  let ended = false
  const post = (command: Command): void => {
    if (ended) return
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
    worker.postMessage(command)
    wake(wakeFd)
  }
  // Stop the worker at exit. Otherwise a worker that is blocked in epoll would keep the process alive.
  const atExit = (): void => post({ kind: 'stop' })
  process.once('exit', atExit)
  worker.on('message', (report: Report) => options.onReport(report))
  worker.on('error', (error: unknown) => {
    if (!stopping) options.onFailed(error instanceof Error ? error : new Error(String(error)))
  })
  const { promise: exited, resolve: resolveExited } = Promise.withResolvers<void>()
  worker.once('exit', () => {
    ended = true
    process.removeListener('exit', atExit)
    closeEventfd(wakeFd)
    resolveExited()
  })
  const stop = async (): Promise<void> => {
    stopping = true
    post({ kind: 'stop' })
    const timer = setTimeout(() => {
      void worker.terminate()
      resolveExited()
    }, stopMs)
    await exited
    clearTimeout(timer)
  }
  return { post, stop, [Symbol.asyncDispose]: stop }
}

function ownProgram(): URL {
  return new URL(
    import.meta.url.endsWith('.ts') ? '../forwarder/worker.ts' : './forwarder-worker.js',
    import.meta.url
  )
}
