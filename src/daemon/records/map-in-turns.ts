/** Maps a long list in several turns of the event loop, so that the daemon answers other requests meanwhile. */
import { setImmediate } from 'node:timers/promises'

const turnMs = 50

export async function mapInTurns<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => Result
): Promise<Result[]> {
  const results: Result[] = []
  let startedAt = performance.now()
  for (const item of items) {
    results.push(map(item))
    if (performance.now() - startedAt < turnMs) continue
    await setImmediate()
    startedAt = performance.now()
  }
  return results
}
