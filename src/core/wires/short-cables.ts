/**
 * Finds the cables that were too fast a moment ago. A cable leaves a part of its delay to the path between its hosts.
 * When that path becomes shorter, so does the cable, until the next probe. Pure.
 */
import { entitiesOn } from '../spec/lan-index.ts'
import type { Spec, SpecLan } from '../spec/spec.ts'
import { delaysOf, roundTripOf } from './delays.ts'
import { cableRoundTripMs, toleranceMs, type Surroundings } from './long-links.ts'
import { canBeWire } from './wired-lans.ts'

/** Returns the names of the cables whose paths have just become shorter by more than the tolerance. */
export function findShortCables(spec: Spec, surroundings: Surroundings): string[] {
  return spec.lans
    .filter((lan) => lan.cable === true && canBeWire(spec, lan) && wasTooShort(spec, lan, surroundings))
    .map(({ name }) => name)
}

/** Returns a warning that names the cables, with its remedy; null: there are none. */
export function describeShortCables(names: readonly string[]): string | null {
  if (names.length === 0) return null
  const problem = `a path between hosts became shorter, which shortened the delay of ${names.join(', ')} for up to a second`
  return `${problem}; repeat the run`
}

function wasTooShort(spec: Spec, lan: SpecLan, { hostOf, pathOf }: Surroundings): boolean {
  const [a, b] = entitiesOn(spec.entities, lan.name).flatMap((entity) => {
    const host = hostOf(entity)
    const nics = entity.nics.filter((nic) => nic.lan === lan.name)
    return host === null ? [] : nics.map(({ link }) => ({ host, ...delaysOf(link) }))
  })
  if (a === undefined || b === undefined || a.host === b.host) return false
  const path = pathOf(a.host, b.host)
  if (path?.formerBaseMs === undefined) return false
  const statedMs = roundTripOf([a, b])
  const realMs = cableRoundTripMs(a, b, { baseMs: path.formerBaseMs, recentMs: path.baseMs })
  return statedMs - realMs > toleranceMs(statedMs)
}
