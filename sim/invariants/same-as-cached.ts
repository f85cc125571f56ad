import type { Invariant } from './invariant.ts'

/** The kernel sends a cached frame exactly where the fabric would. */
export const sameAsCached: Invariant = {
  name: 'same-as-cached',
  why: 'a cached flow that outlives its port bypasses the fencing of claims',
  createChecker: (world) => ({
    onEvent(event) {
      if (event.kind !== 'flow-cached' || event.targets.join() === String(event.port)) return
      const { host, port, targets } = event
      world.violate(
        'same-as-cached',
        `the cache of host ${host} chose port ${port}, and its fabric [${targets.join()}]`
      )
    }
  })
}
