/** Keeps a lab working as under release 0.3.0, which read its scripts by patterns. */
import { ViolinError } from '#core/base/errors.ts'
import type { Topology } from '#core/spec/spec.ts'

interface Readings {
  readonly current: () => Promise<Topology>
  readonly earlier: () => Promise<Topology>
  readonly countRestarts?: ((next: Topology) => Promise<number>) | undefined
  readonly note: (text: string) => void
}

/**
 * Returns the current reading of a lab, unless the earlier one restarts fewer machines or is the only one that this host
 * can run. Throws ViolinError.
 */
export async function chooseReading({ current, earlier, countRestarts, note }: Readings): Promise<Topology> {
  const wanted = await current().catch(asRefusal)
  if (wanted instanceof ViolinError) {
    const fallback = await earlier().catch(asRefusal)
    if (fallback instanceof ViolinError) throw wanted
    note(`some commands of the lab may fail: ${wanted.message}; ${wanted.remedy}`)
    return fallback
  }
  const restarts = (await countRestarts?.(wanted)) ?? 0
  if (countRestarts === undefined || restarts === 0) return wanted
  const chosen = await earlier()
    .then(async (other) => ((await countRestarts(other)) < restarts ? other : wanted))
    .catch(asRefusal)
  return chosen instanceof ViolinError ? wanted : chosen
}

function asRefusal(error: unknown): ViolinError {
  if (error instanceof ViolinError) return error
  throw error
}
