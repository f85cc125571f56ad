/** Rates the places of a cable's ends. A long cable hides the path between two hosts, and a short or fast one cannot. */
import type { HostId } from '../../base/ids.ts'
import { entitiesOn } from '../../spec/lan-index.ts'
import { conditionsIn, type LinkSettings, linkDirections } from '../../spec/link.ts'
import type { Topology } from '../../spec/spec.ts'
import { delaysOf, roundTripOf } from '../../wires/delays.ts'
import { cableRoundTripMs, isTooLong } from '../../wires/long-links.ts'
import type { CostlyPair, RoundTrip } from './shorten-paths.ts'

/** A wrong delay outweighs any imbalance of the hosts' loads. */
const tooLongCostMs = 10_000
/** The path between two hosts may carry less than this rate, and encrypting it takes most of a core. */
const fastBps = 1e9
/** A fast cable crosses hosts only to relieve one that has about a hundred entities more. */
const fastCostMs = 100

/**
 * Returns the cables with a delay or a high rate, by their names. `exact`: the round trips of the hosts; `bySite`: the same,
 * but 0 within a site.
 */
export function cableCosts(
  { lans, entities }: Topology,
  exact: RoundTrip,
  bySite: RoundTrip
): Map<string, CostlyPair> {
  const cables = new Map<string, CostlyPair>()
  for (const { name } of lans.filter(({ cable }) => cable === true)) {
    const [one, other] = entitiesOn(entities, name).flatMap((entity) =>
      entity.nics.flatMap(({ lan, link }) => (lan === name ? [{ entity: entity.name, link }] : []))
    )
    if (one === undefined || other === undefined) continue
    const delays = [delaysOf(one.link), delaysOf(other.link)] as const
    const statedMs = roundTripOf(delays)
    const rateCostMs = isFast(one.link, other.link) ? fastCostMs : 0
    if (statedMs === 0 && rateCostMs === 0) continue
    const delayCostMs = (a: HostId, b: HostId): number => {
      if (statedMs === 0) return bySite(a, b)
      const realMs = cableRoundTripMs(...delays, { baseMs: exact(a, b), recentMs: exact(a, b) })
      return Math.max(0, realMs - statedMs) + (isTooLong(statedMs, realMs) ? tooLongCostMs : 0)
    }
    cables.set(name, {
      entities: [one.entity, other.entity],
      costMs: (a, b) => delayCostMs(a, b) + rateCostMs
    })
  }
  return cables
}

/** Returns whether the slower end of one direction has a high rate. */
function isFast(one: LinkSettings = {}, other: LinkSettings = {}): boolean {
  return linkDirections.some((direction) => {
    const opposite = direction === 'send' ? 'receive' : 'send'
    const rates = [conditionsIn(one, direction), conditionsIn(other, opposite)].flatMap(
      ({ rateBps }) => rateBps ?? []
    )
    return rates.length > 0 && Math.min(...rates) >= fastBps
  })
}
