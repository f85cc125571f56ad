/** Work that continues after the call that started it, and ends at the latest with its owner. */

/** Rows that arrive over time. Leaving a `for await` loop ends the subscription, as disposal does. */
export interface Subscription<Row> extends AsyncIterableIterator<Row>, AsyncDisposable {}

/** The running processes, captures and subscriptions of a VIOLIN or a client. */
export class Resources {
  readonly #open = new Set<AsyncDisposable>()
  readonly #parent: Resources | undefined

  constructor(parent?: Resources) {
    this.#parent = parent
  }

  /** Keeps a resource until `ended` settles. */
  add(resource: AsyncDisposable, ended: Promise<unknown>): void {
    this.#open.add(resource)
    const remove = (): void => void this.#open.delete(resource)
    ended.then(remove, remove)
    this.#parent?.add(resource, ended)
  }

  /** Returns the rows that `expand` makes of each row of a stream of the API. */
  subscribe<From, Row>(
    source: AsyncIterator<From>,
    expand: (row: From) => readonly Row[]
  ): Subscription<Row> {
    const ended = Promise.withResolvers<void>()
    const rows = (async function* () {
      try {
        for (let row = await source.next(); row.done !== true; row = await source.next())
          yield* expand(row.value)
      } finally {
        ended.resolve()
      }
    })()
    const close = async (): Promise<IteratorResult<Row>> => {
      ended.resolve()
      // The source ends first, because a generator that waits for a row cannot be cancelled.
      await source.return?.()
      return rows.return()
    }
    const subscription: Subscription<Row> = {
      next: () => rows.next(),
      return: close,
      [Symbol.asyncIterator]: () => subscription,
      [Symbol.asyncDispose]: async () => {
        await close()
      }
    }
    this.add(subscription, ended.promise)
    return subscription
  }

  /** Ends all resources, then throws the first error. */
  async close(): Promise<void> {
    const results = await Promise.allSettled([...this.#open].map(async (one) => one[Symbol.asyncDispose]()))
    for (const result of results) if (result.status === 'rejected') throw result.reason
  }
}
