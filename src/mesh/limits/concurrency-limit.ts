/**
 * Limits concurrency per key. Above a number of active operations, further ones wait in a queue; if the queue is full,
 * they fail.
 */
import { ViolinError } from '#core/base/errors.ts'

interface Queue {
  active: number
  readonly waiting: (() => void)[]
}

export class ConcurrencyLimit<Key extends string> {
  readonly #queues = new Map<Key, Queue>()
  readonly #maxActive: number
  readonly #maxWaiting: number

  constructor(maxActive: number, maxWaiting: number) {
    this.#maxActive = maxActive
    this.#maxWaiting = maxWaiting
  }

  /** Resolves with the function that releases the slot. Throws ViolinError `refused` if the queue is full. */
  async acquire(key: Key, signal: AbortSignal): Promise<() => void> {
    signal.throwIfAborted()
    const queue = this.#queues.getOrInsert(key, { active: 0, waiting: [] })
    if (queue.active >= this.#maxActive) await this.#wait(key, queue, signal)
    else queue.active += 1
    return () => this.#release(key, queue)
  }

  async #wait(key: Key, queue: Queue, signal: AbortSignal): Promise<void> {
    if (queue.waiting.length >= this.#maxWaiting) {
      throw new ViolinError(
        'refused',
        `${queue.waiting.length} requests to ${key} are already waiting`,
        'try again later'
      )
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const abort = (): void => {
      const index = queue.waiting.indexOf(resolve)
      // The slot was already assigned before the abort, so the caller gets the slot and must release it.
      if (index < 0) return
      queue.waiting.splice(index, 1)
      reject(signal.reason as Error)
    }
    queue.waiting.push(resolve)
    signal.addEventListener('abort', abort, { once: true })
    await promise
    signal.removeEventListener('abort', abort)
  }

  #release(key: Key, queue: Queue): void {
    const next = queue.waiting.shift()
    // The slot passes to the next operation, so `active` does not change.
    if (next !== undefined) next()
    else if (--queue.active === 0) this.#queues.delete(key)
  }
}
