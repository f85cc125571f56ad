/** Finds the links whose stated delay the real path between two hosts lengthens. Pure. */
import type { Diagnosis } from '../base/diagnosis.ts'
import type { HostId } from '../base/ids.ts'
import { entitiesOn } from '../spec/lan-index.ts'
import type { Spec, SpecEntity, SpecLan } from '../spec/spec.ts'
import { delaysOf, type EndDelays, formatMs, replacedByPath, roundTripOf } from './delays.ts'
import { canBeWire } from './wired-lans.ts'

/** A path may add this share of a round trip, or this time if that is more. */
const toleratedShare = 0.1
const toleratedMs = 1
/** Links that one warning describes. */
const maxDescribed = 3

/** The round trips of a path: the one that counts towards the delay of cables, and the one that frames have at present. */
export interface PathRoundTrips {
  readonly baseMs: number
  readonly recentMs: number
  /** The longer round trip that counted until a moment ago; absent: the path has not become shorter. */
  readonly formerBaseMs?: number
}

export interface LongLink<Host = string> {
  readonly lan: string
  readonly hosts: readonly [Host, Host]
  /** Round trips between two of its vNICs. */
  readonly statedMs: number
  readonly realMs: number
}

export interface Surroundings {
  /** Null: the entity does not run. */
  readonly hostOf: (entity: SpecEntity) => HostId | null
  /** Null: the path is unknown. */
  readonly pathOf: (a: HostId, b: HostId) => PathRoundTrips | null
  /** Null or absent: the first candidate of a vLAN is its vSwitch. */
  readonly vswitchOf?: (lan: string) => HostId | null
}

interface End extends EndDelays {
  readonly host: HostId
}

/** Returns the round trip of a cable whose ends are on two hosts. */
export function cableRoundTripMs(a: EndDelays, b: EndDelays, { baseMs, recentMs }: PathRoundTrips): number {
  const replaced = [replacedByPath(a, b, baseMs), replacedByPath(b, a, baseMs)]
  return roundTripOf([a, b]) - roundTripOf(replaced) + recentMs
}

/** A link without a delay states none, so no path is too long for it. */
export function isTooLong(statedMs: number, realMs: number): boolean {
  return statedMs > 0 && realMs - statedMs > toleranceMs(statedMs)
}

/** Returns by how much a real round trip may differ from the stated one. */
export function toleranceMs(statedMs: number): number {
  return Math.max(toleratedMs, toleratedShare * statedMs)
}

/** Returns the worst pair of hosts of each vLAN that is too long. */
export function findLongLinks(
  spec: Spec,
  surroundings: Surroundings,
  nameOf: (host: HostId) => string
): LongLink[] {
  const stretch = ({ statedMs, realMs }: LongLink): number => realMs / statedMs
  return spec.lans.flatMap((lan) =>
    crossingsOf(spec, lan, surroundings)
      .filter(({ statedMs, realMs }) => isTooLong(statedMs, realMs))
      .toSorted((a, b) => stretch(b) - stretch(a))
      .slice(0, 1)
      .map(({ hosts: [a, b], ...link }) => ({ ...link, hosts: [nameOf(a), nameOf(b)] as const }))
  )
}

/** Returns a warning that names all links, with its remedy; null: there are none. */
export function describeLongLinks(links: readonly LongLink[]): Diagnosis | null {
  if (links.length === 0) return null
  const figures = links
    .slice(0, maxDescribed)
    .map(
      ({ lan, hosts, statedMs, realMs }) =>
        `${lan} from ${formatMs(statedMs)} to ${formatMs(realMs)} (${hosts.join(' – ')})`
    )
  const others = links.slice(maxDescribed).map(({ lan }) => lan)
  const rest = others.length === 0 ? '' : `, and those of ${others.join(', ')}`
  const remedy = 'run the machines of such a link on one host, with `on:` or `near:`'
  return {
    detail: `the path between hosts lengthens the round trip of ${figures.join(', of ')}${rest}`,
    remedy
  }
}

/** Returns the round trips between the ends of a vLAN that are on different hosts. */
function crossingsOf(
  spec: Spec,
  lan: SpecLan,
  { hostOf, pathOf, vswitchOf }: Surroundings
): LongLink<HostId>[] {
  const ends = shortestEnds(spec, lan, hostOf)
  const isWire = canBeWire(spec, lan)
  const vswitch =
    isWire || lan.switching === undefined ? null : (vswitchOf?.(lan.name) ?? lan.hosts[0] ?? null)
  const delayed = ends.filter((end) => roundTripOf([end]) > 0)
  return delayed.flatMap((a) =>
    ends.flatMap((b): LongLink<HostId>[] => {
      const path = a.host === b.host ? null : pathOf(a.host, b.host)
      if (path === null) return []
      const statedMs = roundTripOf([a, b])
      const pathMs = detourMs(a.host, vswitch, b.host, pathOf) ?? path.recentMs
      const realMs = isWire && lan.cable === true ? cableRoundTripMs(a, b, path) : statedMs + pathMs
      return [{ lan: lan.name, hosts: [a.host, b.host], statedMs, realMs }]
    })
  )
}

/** Returns two ends of each host at most: one without a delay, and the one with the shortest delay. A path lengthens these most. */
function shortestEnds(spec: Spec, lan: SpecLan, hostOf: Surroundings['hostOf']): End[] {
  const ends = entitiesOn(spec.entities, lan.name).flatMap((entity) => {
    const host = hostOf(entity)
    const nics = entity.nics.filter((nic) => nic.lan === lan.name)
    return host === null ? [] : nics.map(({ link }) => ({ host, ...delaysOf(link) }))
  })
  const longestFirst = ends.toSorted((a, b) => roundTripOf([b]) - roundTripOf([a]))
  return [...new Map(longestFirst.map((end) => [`${end.host} ${roundTripOf([end]) > 0}`, end])).values()]
}

/** Returns the round trip through the vSwitch that all frames pass; null: they take the direct path, or that way is unknown. */
function detourMs(
  a: HostId,
  vswitch: HostId | null,
  b: HostId,
  pathOf: Surroundings['pathOf']
): number | null {
  if (vswitch === null || vswitch === a || vswitch === b) return null
  const first = pathOf(a, vswitch)
  const second = pathOf(vswitch, b)
  return first === null || second === null ? null : first.recentMs + second.recentMs
}
