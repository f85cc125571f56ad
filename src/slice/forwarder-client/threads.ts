/** Starts the forwarding threads of a slice, and connects them to each other (thread-links.ts). */
import type { HostKey, LanKey } from '#core/base/ids.ts'
import { close } from '#syscalls/libc.ts'
import { openSocketPair } from '#syscalls/sockets/socket-pair.ts'
import type { ThreadSockets } from '../contract.ts'
import type { Command, Report } from '../forwarder/base/contract.ts'
import { type Forwarder, startForwarder } from './forwarder.ts'

/** Limit of the data that waits for one thread. The kernel may permit less (net.core.wmem_max). */
const inboxBytes = 4 * 1024 * 1024

export interface ForwarderThreadsOptions {
  readonly self: HostKey
  /** The sockets for the trunks of each thread; the caller closes them. */
  readonly sockets: readonly ThreadSockets[]
  readonly onReport: (thread: number, report: Report) => void
  readonly onFailed: (thread: number, error: Error) => void
  /** Replaces forwarder-worker.ts, for tests. */
  readonly program?: URL
}

export class ForwarderThreads {
  readonly #options: ForwarderThreadsOptions
  readonly #forwarders: Forwarder[]
  /** By thread: the sockets from which it receives, and to which the others send. Empty for a single thread. */
  readonly #links: readonly (readonly [inbox: number, outbox: number])[]

  constructor(options: ForwarderThreadsOptions) {
    this.#options = options
    const { sockets } = options
    this.#links = sockets.length === 1 ? [] : sockets.map(() => openSocketPair(inboxBytes))
    this.#forwarders = sockets.map((_, thread) => this.#start(thread))
  }

  get count(): number {
    return this.#forwarders.length
  }

  post(thread: number, command: Command): void {
    this.#forwarders[thread]?.post(command)
  }

  postAll(command: Command): void {
    for (const forwarder of this.#forwarders) forwarder.post(command)
  }

  /** Starts a new worker in place of one that failed. */
  replace(thread: number): void {
    this.#forwarders[thread] = this.#start(thread)
  }

  async stop(): Promise<void> {
    await Promise.all(this.#forwarders.map((forwarder) => forwarder.stop()))
    for (const fd of this.#links.flat()) close(fd)
  }

  #start(thread: number): Forwarder {
    const { self, sockets, onReport, onFailed, program } = this.#options
    const link = this.#links[thread]
    const { shared, own } = sockets[thread] as ThreadSockets
    return startForwarder({
      self,
      udpFd: shared,
      onReport: (report) => onReport(thread, report),
      onFailed: (error) => onFailed(thread, error),
      ...(link === undefined
        ? {}
        : {
            threads: {
              own: thread,
              inbox: link[0],
              outboxes: this.#links.map(([, outbox]) => outbox),
              ...(own === undefined ? {} : { socket: own })
            }
          }),
      ...(program === undefined ? {} : { program })
    })
  }
}

/**
 * Returns the threads that send the frames of each vLAN, its own first. Threads without a vLAN help those with one. A vLAN
 * with FEC is sent only by its own thread.
 */
export function sendingThreads(
  lans: readonly { readonly lan: LanKey; readonly thread: number; readonly usesFec?: boolean }[],
  count: number
): ReadonlyMap<LanKey, readonly number[]> {
  const busy = new Set(lans.map(({ thread }) => thread % count))
  const idle = Array.from({ length: count }, (_, thread) => thread).filter((thread) => !busy.has(thread))
  const helped = lans.filter(({ usesFec }) => usesFec !== true)
  return new Map(
    helped.map(({ lan, thread }, index) => {
      const helpers = idle.filter((_, position) => position % helped.length === index)
      return [lan, [thread % count, ...helpers]]
    })
  )
}
