/** Runs the tasks of tasks.ts in a thread, so that the daemon answers meanwhile. An idle daemon has no such thread. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { type ErrorData, errorFrom } from '#core/base/errors.ts'
import type { Spec, Topology } from '#core/spec/spec.ts'
import { runTask, type Tasks } from './tasks.ts'

/** Up to this number of vLANs, entities and vNICs, a task takes no longer than the start of a thread. */
const maxSmallParts = 4_000
const idleMs = 10_000

export function isLarge(violin: Topology | Spec | null): boolean {
  let parts = violin?.lans.length ?? 0
  for (const { nics } of violin?.entities ?? []) parts += 1 + nics.length
  return parts > maxSmallParts
}

export class TaskThread {
  readonly #program: URL
  readonly #queue = new SerialQueue()
  #worker: Worker | null = null
  #idleTimer: NodeJS.Timeout | undefined

  constructor(program: URL = new URL(`./task-worker${import.meta.url.slice(-3)}`, import.meta.url)) {
    this.#program = program
  }

  /** Runs a task in the thread if it is long, and otherwise at once. */
  async runIf<Name extends keyof Tasks>(
    isLong: boolean,
    name: Name,
    ...args: Parameters<Tasks[Name]>
  ): Promise<ReturnType<Tasks[Name]>> {
    return isLong ? this.run(name, ...args) : runTask(name, args)
  }

  /** Runs a task after all earlier ones. Rejects with its error, or with that of a thread that has crashed. */
  run<Name extends keyof Tasks>(
    name: Name,
    ...args: Parameters<Tasks[Name]>
  ): Promise<ReturnType<Tasks[Name]>> {
    return this.#queue.run(async () => {
      clearTimeout(this.#idleTimer)
      const worker = (this.#worker ??= new Worker(this.#program).on('error', () => this.#stop()))
      worker.ref()
      try {
        worker.postMessage([name, args], [])
        const [answer] = (await once(worker, 'message')) as [
          { result: ReturnType<Tasks[Name]> } | { error: ErrorData }
        ]
        if ('error' in answer) throw errorFrom(answer.error)
        return answer.result
      } finally {
        worker.unref()
        this.#idleTimer = setTimeout(() => this.#stop(), idleMs).unref()
      }
    })
  }

  #stop(): void {
    void this.#worker?.terminate()
    this.#worker = null
  }
}
