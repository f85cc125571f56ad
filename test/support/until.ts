import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'

/** Longest pause between two questions of {@link until}. Many start a program, which slows down the hosts. */
const maxPauseMs = 1_000

/** Polls, ever less often, until the answer matches. Throws after `timeoutMs` with the last answer. */
export async function until<T>(
  what: string,
  ask: () => T | Promise<T>,
  good: (answer: T) => boolean,
  timeoutMs = 60_000
): Promise<T> {
  const began = performance.now()
  for (;;) {
    const answer = await ask()
    if (good(answer)) return answer
    const waitedMs = performance.now() - began
    if (waitedMs > timeoutMs) assert.fail(`${what} did not come: ${JSON.stringify(answer)}`)
    await pause(Math.min(maxPauseMs, waitedMs / 3))
  }
}
