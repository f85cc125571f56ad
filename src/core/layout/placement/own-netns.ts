/** Hides the driver that a host keeps for its own VIOLINs (../own-namespaces.ts) from a placement. */
import type { PlacementHost } from './placement.ts'

/** Returns a host that keeps `netns` for itself, as the placement of a VIOLIN with another owner must see it. */
export function withoutOwnNetns(host: PlacementHost): PlacementHost {
  if (!host.drivers.includes('netns')) return host
  return {
    ...host,
    drivers: host.drivers.filter((driver) => driver !== 'netns'),
    missingDrivers: new Map(host.missingDrivers).set('netns', 'own-only')
  }
}
