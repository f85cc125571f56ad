/** Keeps a lab working as it did under release 0.3.0, or before its host had the image `router`. */
import { ViolinError } from '#core/base/errors.ts'
import type { Topology } from '#core/spec/spec.ts'

interface Readings {
  readonly current: () => Promise<Topology>
  /** The better ones come first. */
  readonly earlier: readonly (() => Promise<Topology>)[]
  /** Throws ViolinError if the hosts cannot run the topology. */
  readonly countRestarts?: ((next: Topology) => Promise<number>) | undefined
  readonly note: (text: string) => void
}

/** Returns the first reading of a lab that this host can run with the fewest restarts of machines. Throws ViolinError. */
export async function chooseReading({ current, earlier, countRestarts, note }: Readings): Promise<Topology> {
  let best: { readonly topology: Topology; readonly restarts: number } | undefined
  let refusal: ViolinError | undefined
  for (const read of [current, ...earlier]) {
    try {
      const topology = await read()
      const restarts = (await countRestarts?.(topology)) ?? 0
      if (best === undefined || restarts < best.restarts) best = { topology, restarts }
      if (restarts === 0) break
    } catch (error: unknown) {
      if (!(error instanceof ViolinError)) throw error
      if (read === current) refusal = error
    }
  }
  if (best === undefined) throw refusal as ViolinError
  if (refusal !== undefined) note(`some commands of the lab may fail: ${refusal.message}; ${refusal.remedy}`)
  return best.topology
}
