/** Caches the list of problems for scrapes, because listing them asks other hosts and probes firewalls. */
import type { Service } from '#api/contract.ts'
import type { Problem } from '#core/status/problems/problem.ts'

export const maxAgeMs = 30_000
/** How long a scrape waits for a new list before it uses the former one. */
export const maxWaitMs = 2_000

export class RecentProblems {
  readonly #list: Service['problems']
  #problems: readonly Problem[] | null = null
  #listedAt = -Infinity
  #listing: Promise<void> | null = null

  constructor(list: Service['problems']) {
    this.#list = list
  }

  /** Returns null until the first list is complete, and after a failure. Never rejects. */
  async read(now: number = performance.now()): Promise<readonly Problem[] | null> {
    if (this.#listing === null && now - this.#listedAt >= maxAgeMs) {
      this.#listedAt = now
      this.#listing = this.#refresh().finally(() => (this.#listing = null))
    }
    if (this.#listing !== null) {
      const timeout = Promise.withResolvers<void>()
      const timer = setTimeout(timeout.resolve, maxWaitMs)
      await Promise.race([this.#listing, timeout.promise])
      clearTimeout(timer)
    }
    return this.#problems
  }

  async #refresh(): Promise<void> {
    const report = await this.#list({}).catch(() => null)
    this.#problems = report?.problems ?? null
  }
}
