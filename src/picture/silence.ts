/** Distinguishes the hosts that are out of reach from those whose daemon alone is. */
import type { Show } from '#api/results.ts'

/** Returns the hosts that neither answer nor pass frames. */
export function silentHosts({ stale, framesOnly = [] }: Pick<Show, 'stale' | 'framesOnly'>): string[] {
  return stale.filter((host) => !framesOnly.includes(host))
}
