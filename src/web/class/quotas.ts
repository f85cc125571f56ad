/** Limits how often a link causes work in machines or on the disk. */
import { Refusal, type Visitor } from './guard.ts'

/** Most requests of one kind that a link makes in a minute. */
export const maxMinuteRequests = 30
/** Most of these that are in progress at once. */
export const maxOpenRequests = 2

interface Use {
  startsMs: readonly number[]
  open: number
}

export class Quotas {
  readonly #now: () => number
  readonly #uses = new Map<string, Use>()

  constructor(now: () => number) {
    this.#now = now
  }

  /** Counts a request as open until it is disposed. `kind` is a plural. Throws {@link Refusal} above a limit. */
  take({ link }: Visitor, kind: string): Disposable {
    const key = `${kind}/${link.holder ?? ''}`
    const nowMs = this.#now()
    const use = this.#uses.get(key) ?? { startsMs: [], open: 0 }
    const recent = use.startsMs.filter((atMs) => Math.abs(nowMs - atMs) < 60_000)
    if (use.open >= maxOpenRequests)
      throw new Refusal(`this link has ${maxOpenRequests} ${kind} in progress`, 'wait until one ends')
    if (recent.length >= maxMinuteRequests)
      throw new Refusal(`this link has asked for ${maxMinuteRequests} ${kind} in a minute`, 'wait a minute')
    use.startsMs = [...recent, nowMs]
    use.open++
    this.#uses.set(key, use)
    return { [Symbol.dispose]: () => use.open-- }
  }
}
