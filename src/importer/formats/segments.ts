/** Converts the links of a drawn topology to networks. Switches and hubs that are linked become one network. */
import { type LinkField, linkParameters, type LinkSettings, mergeLinkSettings } from '#core/spec/link.ts'
import type { ForeignNic, Notes, Place } from '../foreign.ts'

/** An interface of a machine. */
export interface MachineEnd {
  readonly node: string
  readonly label: string
  readonly nic: string
  readonly mac?: string
}

/** A switch, one VLAN of it, or a hub. */
export interface SegmentEnd {
  readonly segment: string
  readonly label: string
  readonly isHub: boolean
}

export interface DrawnLink {
  readonly ends: readonly [MachineEnd | SegmentEnd, MachineEnd | SegmentEnd]
  /** They apply once in each direction. */
  readonly settings: LinkSettings
  readonly place: Place
}

/** Returns the interfaces of each machine by its `node`, sorted by name. */
export function nicsOfLinks(links: readonly DrawnLink[], notes: Notes): Map<string, ForeignNic[]> {
  const groups = joinSegments(links, notes)
  const nics = new Map<string, ForeignNic[]>()
  const networks = new Map<unknown, string>()
  const taken = new Set<string>()
  for (const link of links) {
    const { ends, settings, place } = link
    const segment = ends.find((end) => 'segment' in end)
    const group = segment === undefined ? undefined : groups.get(segment.segment)
    let network = networks.get(group ?? link)
    if (network === undefined) {
      const name = group?.[0]?.label ?? ends.map(({ label }) => label).join('-')
      network = taken.has(name) ? `${name}-${networks.size}` : name
      while (taken.has(network)) network += '-'
      taken.add(network)
      networks.set(group ?? link, network)
    }
    for (const [index, { node, label, nic, mac }] of ends.filter((end) => 'node' in end).entries()) {
      const own = nics.getOrInsert(node, [])
      if (own.some(({ name }) => name === nic))
        notes.add(place, 'links', `the link is not imported: ${nic} of ${label} has another one`)
      else
        own.push({
          name: nic,
          network,
          place,
          ...(index === 0 ? { link: settings } : {}),
          ...(mac === undefined ? {} : { mac }),
          ...(group?.some(({ isHub }) => isHub) === true ? { wiring: 'hub' } : {})
        })
    }
  }
  for (const own of nics.values()) own.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
  return nics
}

/** Returns the members of each segment's network; segments of one network share the list. */
function joinSegments(links: readonly DrawnLink[], notes: Notes): Map<string, SegmentEnd[]> {
  const groups = new Map<string, SegmentEnd[]>()
  for (const { ends, settings, place } of links) {
    const segments = ends.filter((end) => 'segment' in end)
    for (const end of segments) if (!groups.has(end.segment)) groups.set(end.segment, [end])
    const [large, small] = segments
      .map(({ segment }) => groups.get(segment) as SegmentEnd[])
      .toSorted((a, b) => b.length - a.length)
    if (large === undefined || small === undefined) continue
    const note = (text: string): void =>
      notes.add(place, 'links', `${ends[0].label} and ${ends[1].label} ${text}`)
    if (settings.down === true) note('stay separate vLANs, because their link is down')
    else if (Object.keys(settings).length > 0) note('become one vLAN, without the conditions of their link')
    if (segments[0]?.isHub !== segments[1]?.isHub) note('become one hub')
    if (settings.down === true || large === small) continue
    for (const end of small) groups.set(end.segment, large)
    large.push(...small)
  }
  return groups
}

/** Returns the settings of a link. Adds a note for each value that is not a number within its limits. */
export function conditionsOf(
  values: Partial<Record<LinkField, number>>,
  place: Place,
  notes: Notes
): LinkSettings {
  const valid = Object.entries(linkParameters).flatMap(([word, { field, least, max }]) => {
    const value = Math.round(values[field] ?? 0)
    if (value === 0 || (value >= least && value <= max)) return [[field, value] as const]
    notes.add(place, 'links', `the ${word} of the link is not imported: it is outside the limits of a vNIC`)
    return []
  })
  return mergeLinkSettings({}, Object.fromEntries(valid))
}
