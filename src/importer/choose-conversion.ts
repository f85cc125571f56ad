/** Chooses how much of the image `router` a lab gets. Its hosts may lack that image or its memory, now or at its first `up`. */
import { ViolinError } from '#core/base/errors.ts'
import type { Topology } from '#core/spec/spec.ts'

interface Conversions {
  readonly preferred: () => Promise<Topology>
  /** The better ones come first. */
  readonly fallbacks: readonly (() => Promise<Topology>)[]
  /** Throws ViolinError if the hosts cannot run the topology. */
  readonly countRestarts?: ((next: Topology) => Promise<number>) | undefined
  readonly note: (text: string) => void
}

/** Returns the first conversion of a lab that this host can run with the fewest restarts of machines. Throws ViolinError. */
export async function chooseConversion({
  preferred,
  fallbacks,
  countRestarts,
  note
}: Conversions): Promise<Topology> {
  let best: { readonly topology: Topology; readonly restarts: number } | undefined
  let refusal: ViolinError | undefined
  for (const read of [preferred, ...fallbacks]) {
    try {
      const topology = await read()
      const restarts = (await countRestarts?.(topology)) ?? 0
      if (best === undefined || restarts < best.restarts) best = { topology, restarts }
      if (restarts === 0) break
    } catch (error: unknown) {
      if (!(error instanceof ViolinError)) throw error
      if (read === preferred) refusal = error
    }
  }
  if (best === undefined) throw refusal as ViolinError
  if (refusal !== undefined) note(`some commands of the lab may fail: ${refusal.message}; ${refusal.remedy}`)
  return best.topology
}
