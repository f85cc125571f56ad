/** Runs attempts in parallel, each a little later than the one before, as in Happy Eyeballs (RFC 8305). */
import { setMaxListeners } from 'node:events'

/**
 * Returns the result of the first attempt that succeeds, and aborts the others. The next attempt starts after
 * `headStartMs`, or as soon as an attempt fails. Throws an AggregateError with the errors in the order of `candidates`.
 */
export function firstSuccess<Candidate, Result>(
  candidates: readonly Candidate[],
  attempt: (candidate: Candidate, signal: AbortSignal) => Promise<Result>,
  headStartMs: number,
  signal: AbortSignal
): Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>()
  const ended = new AbortController()
  const both = AbortSignal.any([signal, ended.signal])
  setMaxListeners(0, both)
  const errors: unknown[] = []
  let started = 0
  let running = 0
  let timer: NodeJS.Timeout | undefined
  const startNext = (): void => {
    clearTimeout(timer)
    if (started === candidates.length || both.aborted) {
      if (running === 0) reject(new AggregateError(errors, 'every attempt failed'))
      return
    }
    const index = started++
    running += 1
    timer = setTimeout(startNext, headStartMs)
    attempt(candidates[index] as Candidate, both).then(resolve, (error: unknown) => {
      errors[index] = error
      running -= 1
      startNext()
    })
  }
  startNext()
  return promise.finally(() => {
    clearTimeout(timer)
    ended.abort()
  })
}
