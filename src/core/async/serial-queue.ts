/** Runs asynchronous tasks one at a time, in the order of their calls. A failure reaches only the caller of its task. */
export class SerialQueue<Key = never> {
  /** The end of the last task of each busy key; never rejects. */
  readonly #ends = new Map<Key | undefined, Promise<void>>()
  /** The task of {@link coalesce} that has not started. */
  #waiting: Promise<void> | null = null

  /** Queues a task. It never starts during this call. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    return this.runFor(undefined, task)
  }

  /** Queues a task that waits only for those with the same key. */
  runFor<T>(key: Key | undefined, task: () => T | Promise<T>): Promise<T> {
    const result = this.settled(key).then(task)
    const forget = (): void => {
      if (this.#ends.get(key) === end) this.#ends.delete(key)
    }
    const end: Promise<void> = result.then(forget, forget)
    this.#ends.set(key, end)
    return result
  }

  /** As {@link run}, but returns the task of an earlier call if that has not started yet. */
  coalesce(task: () => Promise<void>): Promise<void> {
    return (this.#waiting ??= this.run(() => {
      this.#waiting = null
      return task()
    }))
  }

  /** Resolves when the tasks so far have ended: those of a key, or else those without one. Never rejects. */
  settled(key?: Key): Promise<void> {
    return this.#ends.get(key) ?? Promise.resolve()
  }

  /** Returns the keys with a task that runs or waits. */
  busyKeys(): Key[] {
    return [...this.#ends.keys()].filter((key) => key !== undefined)
  }
}
