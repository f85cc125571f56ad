import type { Host } from '../contract.ts'
import { maxWeatherStallMs } from '../inject-fault.ts'
import type { Invariant } from './invariant.ts'

/** Paths and vSwitches count once they have been stable for this long. */
const stableMs = 3_000

/** No host takes over from an active that most of the other reachable hosts still receive. */
export const noFalseTakeover: Invariant = {
  name: 'no-false-takeover',
  why: 'a takeover interrupts the whole vLAN: a lost datagram or one broken path must not cause it',
  createChecker(world) {
    /** Start of each host's current term as active, by `lan host`. */
    const activeSince = new Map<string, number>()
    const isStable = (a: Host, b: Host): boolean => {
      const quiet = [a, b].every((host) => host.running && !host.threads.worker.stalled)
      return quiet && world.trunk(a, b)?.stableFor(stableMs) === true
    }
    /** Votes also arrive through a relay, and on a path that has just come up. */
    const canVote = (voter: Host, candidate: Host): boolean =>
      voter.running && world.trunk(voter, candidate)?.isLinked === true
    return {
      onEvent(event) {
        if (event.kind !== 'effect' || event.effect.kind !== 'role') return
        const name = `${event.lan} ${event.host}`
        const host = world.host(event.host)
        const { role } = event.effect
        const former = host.slice.lans.get(event.lan)?.role
        if (role.kind !== 'active') return void activeSince.delete(name)
        if (activeSince.has(name)) return
        activeSince.set(name, world.clock.now)
        if (former?.kind !== 'edge') return
        const left = former.uplink === null ? null : world.hostByKey(former.uplink.peer)
        const since = left === null ? undefined : activeSince.get(`${event.lan} ${left.index}`)
        const plan = world.scenario.lans[event.lan]
        if (left === null || since === undefined || plan === undefined || !left.running) return
        // The decision rests on messages that left up to two round trips ago.
        const graceMs = maxWeatherStallMs + 2 * world.network.rttMs(host.index, left.index)
        if (world.clock.now - world.topologyChangedAt < graceMs) return
        if (world.clock.now - since < stableMs || world.clock.now - left.threads.worker.resumedAt < stableMs)
          return
        if (left.threads.worker.stalled || left.slice.lans.get(event.lan)?.role.kind !== 'active') return
        const others = plan.hosts
          .map((index) => world.host(index))
          .filter((other) => other !== host && other !== left && canVote(other, host))
        const reaching = others.filter((other) => isStable(other, host) && isStable(other, left))
        if (others.length < 2 || 2 * reaching.length <= others.length) return
        world.violate(
          'no-false-takeover',
          `host ${event.host} took over vLAN ${event.lan} from host ${left.index}, which ${reaching.length} of ${others.length} others still reach`
        )
      }
    }
  }
}
