/** Counts the starts of the daemon. Slices obey the daemon with the highest count. */
import { asBytes } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'

/**
 * Returns the count of this start. A repaired store may have an old count and a lost one has none; then the clock's
 * seconds are used, which exceed every count.
 */
export async function nextGeneration(store: Store, wasMended: boolean): Promise<number> {
  const table = new Table(store, 'daemon', asBytes)
  const stored = table.get('generation')
  const formerGeneration = stored === undefined ? NaN : Number(new TextDecoder().decode(stored))
  const counted = Number.isSafeInteger(formerGeneration) ? formerGeneration + 1 : 0
  const generation = counted === 0 || wasMended ? Math.max(counted, Math.floor(Date.now() / 1000)) : counted
  await table.set('generation', new TextEncoder().encode(String(generation)))
  return generation
}
