/** Derives the conditions of a link from the attributes of a graph's edge and of its ends. */
import { listFirst } from '#core/base/list-first.ts'
import { linkParameters, type LinkSettings, mergeLinkSettings, parseLinkParameter } from '#core/spec/link.ts'
import type { Notes, Place } from '../foreign.ts'

/** A node or an edge, with its attributes by name. */
export interface GraphElement {
  readonly place: Place
  readonly data: ReadonlyMap<string, string>
}

export interface GraphLink extends GraphElement {
  readonly settings: LinkSettings
  /** False: neither the edge nor the places of its ends give a delay. */
  readonly isDelayKnown: boolean
}

const edgeAttributes: ReadonlySet<string> = new Set(['LinkSpeedRaw', 'delay'])
/** Maximum number of attributes that a note names. */
const maxNamed = 12
/** Distance that light travels in fibre in a millisecond, km. */
const kmPerMs = 200
const earthKm = 6_371

/** Returns the link of an edge. Without a `delay`, it has the delay of the distance between its ends. */
export function linkOf(edge: GraphElement, from: GraphElement, to: GraphElement, notes: Notes): GraphLink {
  const rateBps = Math.round(Number(edge.data.get('LinkSpeedRaw') ?? 0))
  const delayUs = statedDelayUs(edge, notes) ?? fibreDelayUs(from, to)
  const { least, max } = linkParameters.rate
  const settings = mergeLinkSettings(
    {},
    {
      ...(rateBps >= least && rateBps <= max ? { rateBps } : {}),
      ...(delayUs === null ? {} : { delayUs })
    }
  )
  return { place: edge.place, data: edge.data, settings, isDelayKnown: delayUs !== null }
}

/** Adds one note for all links without a delay, and one for all attributes of edges that have no effect. */
export function noteGaps(links: readonly GraphLink[], notes: Notes): void {
  const withoutDelay = links.filter(({ isDelayKnown }) => !isDelayKnown)
  if (withoutDelay[0] !== undefined)
    notes.add(
      withoutDelay[0].place,
      'links',
      `no delay on ${withoutDelay.length} of ${links.length} links: give each edge a \`delay\`, or both of its nodes \`Latitude\` and \`Longitude\``
    )
  const unreadOf = ({ data }: GraphLink): string[] =>
    [...data.keys()].filter((name) => !edgeAttributes.has(name))
  const first = links.find((link) => unreadOf(link).length > 0)
  if (first === undefined) return
  const names = Array.from(new Set(links.flatMap(unreadOf)), (name) => JSON.stringify(name.slice(0, 60)))
  notes.add(first.place, 'settings', `attributes of edges are not imported: ${listFirst(names, maxNamed)}`)
}

/** Rejects a number without a unit: some tools mean seconds, and others milliseconds. */
function statedDelayUs({ data, place }: GraphElement, notes: Notes): number | null {
  const text = data.get('delay')?.trim() ?? ''
  if (text === '') return null
  const delayUs = parseLinkParameter('delay', text)
  if (delayUs === null)
    notes.add(
      place,
      'links',
      `the delay ${JSON.stringify(text.slice(0, 60))} is not imported: write up to 10s with a unit, such as 5ms`
    )
  return delayUs
}

/** Returns the delay of the great-circle distance; null if a place is unknown. */
function fibreDelayUs(from: GraphElement, to: GraphElement): number | null {
  const [lat1, lon1] = radiansOf(from)
  const [lat2, lon2] = radiansOf(to)
  const half = (angle: number): number => Math.sin(angle / 2) ** 2
  const chord = half(lat2 - lat1) + Math.cos(lat1) * Math.cos(lat2) * half(lon2 - lon1)
  const km = 2 * earthKm * Math.asin(Math.min(1, Math.sqrt(chord)))
  return Number.isFinite(km) ? Math.round((km / kmPerMs) * 1_000) : null
}

function radiansOf({ data }: GraphElement): readonly [latitude: number, longitude: number] {
  const angle = (name: string): number => (Number(data.get(name)?.trim() || NaN) * Math.PI) / 180
  return [angle('Latitude'), angle('Longitude')]
}
