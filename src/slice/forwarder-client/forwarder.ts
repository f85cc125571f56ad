/** Starts and stops the forwarding worker from the main thread. */
import { randomInt } from 'node:crypto'
import type { HostKey } from '#core/base/ids.ts'
import { EpollWorker } from '#syscalls/epoll-worker.ts'
import type { Command, ForwarderStart, Report, ThreadDescriptors } from '../forwarder/base/contract.ts'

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
  /** Replaces forwarder-worker.ts, for tests. */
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
  const start: Omit<ForwarderStart, 'wakeFd'> = {
    self: options.self,
    udpFd: options.udpFd,
    seed: randomInt(2 ** 32),
    ...(options.threads === undefined ? {} : { threads: options.threads })
  }
  let isStopping = false
  const worker = new EpollWorker<Command, Report>(options.program ?? ownProgram(), start, {
    onReport: options.onReport,
    onError: (error) => (isStopping ? undefined : options.onFailed(error))
  })
  const stop = (): Promise<void> => {
    isStopping = true
    return worker.stop()
  }
  return { post: (command) => worker.post(command), stop, [Symbol.asyncDispose]: stop }
}

function ownProgram(): URL {
  return new URL(
    import.meta.url.endsWith('.ts') ? '../forwarder-worker.ts' : './forwarder-worker.js',
    import.meta.url
  )
}
