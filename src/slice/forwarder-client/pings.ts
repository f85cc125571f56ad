/** Repeats the request of a ping until a worker reports its reply. */
import { randomInt } from 'node:crypto'
import type { PingOutcome } from '#core/status/ping.ts'

/** A request can be lost, or meet a failover. */
const repeatMs = 150

export class Pings {
  readonly #waiting = new Map<number, (outcome: PingOutcome) => void>()

  /** Calls `send` with the id of each request. Ids are random, so that a machine cannot guess them. */
  async run(timeoutMs: number, send: (id: number, isRepeated: boolean) => void): Promise<PingOutcome> {
    const { promise, resolve } = Promise.withResolvers<PingOutcome>()
    const ids: number[] = []
    const attempt = (): void => {
      // Counting the attempts leaves out the time in which this process stalls.
      if (ids.length * repeatMs >= timeoutMs) return void setImmediate(resolve, { kind: 'no-reply' })
      const id = randomInt(2 ** 32)
      ids.push(id)
      this.#waiting.set(id, resolve)
      send(id, ids.length > 1)
    }
    using _timer = setInterval(attempt, repeatMs)
    attempt()
    const outcome = await promise
    for (const id of ids) this.#waiting.delete(id)
    return outcome
  }

  finish(id: number, outcome: PingOutcome): void {
    this.#waiting.get(id)?.(outcome)
  }
}
