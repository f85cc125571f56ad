import { watchersPerSide } from '#core/liveness/settings.ts'
import type { Host, World } from '../contract.ts'
import { maxWeatherStallMs } from '../inject-fault.ts'
import type { Invariant } from './invariant.ts'

/** Time until a fault has no effect any more: the longest timeout and the end of isolation. */
const stableMs = 20_000

/** No host reports another one dead that runs and that it and most watchers can reach. */
export const noFalseDeath: Invariant = {
  name: 'no-false-death',
  why: 'a host reported dead loses its entities to others: packet loss and short stalls must not cause that',
  createChecker(world) {
    return {
      onEvent(event) {
        if (event.kind !== 'liveness' || event.state !== 'dead') return
        const host = world.host(event.host)
        const about = world.host(event.about)
        if (world.clock.now - world.topologyChangedAt < stableMs || !isHealthy(world, about)) return
        if (!world.network.connects(host.index, about.index)) return
        world.violate('no-false-death', `host ${host.index} reports host ${about.index} dead, which is alive`)
      }
    }
  }
}

function isHealthy(world: World, about: Host): boolean {
  if (!about.running || about.threads.daemon.stalledMs > maxWeatherStallMs) return false
  const watchers = world.ring
    .nearest(about.id, watchersPerSide, () => false)
    .map((id) => world.hostById(id) as Host)
    .filter((watcher) => watcher.running)
  const hear = watchers.filter((watcher) => world.network.connects(watcher.index, about.index))
  return 2 * hear.length > watchers.length
}
