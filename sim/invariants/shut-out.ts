import type { Chain } from '#core/admission/chain.ts'
import type { RecordSet } from '#core/records/set.ts'
import type { Host, World } from '../contract.ts'
import type { Invariant } from './invariant.ts'

/** Time to close all paths to a host after learning of its revocation. */
const closedMs = 2_000

/**
 * Hosts that know of a revocation keep no path to the revoked host, and at the end no record of a revoked
 * owner's VIOLINs.
 */
export const shutOut: Invariant = {
  name: 'shut-out',
  why: 'revocation must be effective against a stolen or hostile key: no path to it may stay open',
  createChecker(world) {
    /** Hosts to be revoked, and since when each other host knows it, by `host other`. */
    const revokedHosts = new Set<Host>()
    const since = new Map<string, number>()
    return {
      onEvent(event) {
        if (event.kind === 'fault' && event.fault.kind === 'revoke')
          revokedHosts.add(world.host(event.fault.host))
      },
      onSample() {
        for (const revoked of revokedHosts) for (const host of world.sampledHosts()) check(host, revoked)
      },
      onEnd() {
        const isRevoked = revokedIn(world)
        for (const index of world.scenario.violins.keys()) {
          const { id, owner } = world.violin(index)
          if (!isRevoked(owner.daemon.owner.chain)) continue
          const holder = world.hosts.find(
            (host) => !isRevoked(host.daemon.chain) && host.daemon.set.hasViolin(id)
          )
          if (holder !== undefined)
            world.violate('shut-out', `host ${holder.index} stores VIOLIN ${index}, whose owner is revoked`)
        }
      }
    }

    function check(host: Host, revoked: Host): void {
      const name = `${host.index} ${revoked.index}`
      if (host === revoked || !host.running || !host.daemon.hasRevoked(revoked))
        return void since.delete(name)
      const from = since.get(name) ?? world.clock.now
      since.set(name, from)
      const ranAt = host.stalled
        ? Infinity
        : Math.max(...Object.values(host.threads).map(({ resumedAt }) => resumedAt))
      if (world.clock.now - Math.max(from, ranAt) <= closedMs) return
      const path = pathTo(world, host, revoked)
      if (path !== null)
        world.violate(
          'shut-out',
          `host ${host.index} still has ${path} host ${revoked.index}, which is revoked`
        )
    }
  }
}

/** Returns the path that a host still has to another; null: none. */
function pathTo(world: World, host: Host, revoked: Host): string | null {
  if (host.daemon.connections.connected.has(revoked.index)) return 'a connection to'
  if (world.trunk(host, revoked)?.isUp(host) === true) return 'a trunk to'
  const tags = host.slice.tagsOf(revoked)
  if (tags.granted.size > 0 || tags.accepted.size > 0) return 'tags of'
  for (const { role } of host.slice.lans.values()) {
    if (role.kind !== 'edge' && role.downlinks.has(revoked.key)) return 'a downlink to'
    if (role.kind !== 'active' && role.uplink?.peer === revoked.key) return 'an uplink to'
  }
  return null
}

/** Returns a test for chains that any host knows to be revoked. */
export function revokedIn(world: World): (chain: Chain | null) => boolean {
  const sets = new Map<unknown, RecordSet>()
  for (const { daemon } of world.hosts) {
    const tree = daemon.set.tree('revocations')
    if (tree !== null) sets.set(tree, daemon.set)
  }
  return (chain) => [...sets.values()].some((set) => set.isRevoked(chain))
}
