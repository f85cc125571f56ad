/** Time from a fault of its host until an entity runs on another host. */
import type { Figure } from './figure.ts'
import type { World } from './contract.ts'

/** Measures the failover of entities in a world. */
export function measureFailover(world: World): { readonly figures: () => Figure[] } {
  const runners = new Map<string, number>()
  const waits = new Map<string, { readonly from: number; readonly at: number }>()
  const moved: number[] = []
  world.subscribe((event) => {
    if (event.kind === 'fault' && event.began) {
      const { fault } = event
      const ref = fault.kind === 'cut' ? fault.from[0] : 'host' in fault ? fault.host : undefined
      const from = ref === undefined ? undefined : world.resolve(ref)?.index
      for (const [entity, index] of runners)
        if (index === from) waits.set(entity, { from, at: world.clock.now })
    }
    if (event.kind !== 'entity' || event.state !== 'running') return
    const entity = `${event.violin} ${event.name}`
    const wait = waits.get(entity)
    runners.set(entity, event.host)
    if (wait === undefined) return
    waits.delete(entity)
    if (wait.from !== event.host) moved.push(world.clock.now - wait.at)
  })
  return {
    figures() {
      const sorted = moved.toSorted((a, b) => a - b)
      return [
        { name: 'an entity runs elsewhere after', unit: 'ms', values: moved },
        { name: 'its p99', unit: 'ms', values: [sorted[Math.ceil(0.99 * sorted.length) - 1] ?? 0] },
        { name: 'entities that did not move', unit: '', values: [waits.size] }
      ]
    }
  }
}
