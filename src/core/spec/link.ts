/**
 * Settings of a vNIC's link, and their changes. A condition is either at the top, for both directions, or in `send` and
 * `receive`. So equal links have equal settings.
 */
import { isDeepEqual } from './equality.ts'
import { type ConditionChange, conditionWords, type LinkConditions } from './link/conditions.ts'

export {
  formatLinkParameter,
  type LinkField,
  type LinkParameter,
  linkParameterHint,
  linkParameters,
  parseLinkParameter
} from './link/parameters.ts'

/** `send`: frames from the machine; `receive`: frames to it. */
export const linkDirections = ['send', 'receive'] as const
export type LinkDirectionName = (typeof linkDirections)[number]

/** Missing settings are off. */
export interface LinkSettings extends LinkConditions {
  readonly send?: LinkConditions
  readonly receive?: LinkConditions
  /** Makes the random decisions of the link repeatable. */
  readonly seed?: number
  /** All frames are dropped. */
  readonly down?: true
  /** Only with `down`: the machine's interface also loses its carrier. */
  readonly carrier?: false
}

/** Changes both directions, and then each one. */
export interface LinkChange extends ConditionChange {
  readonly send?: ConditionChange
  readonly receive?: ConditionChange
  readonly seed?: number
}

/** Formats all settings of a link for people, with keys such as `delay` and `send rate`; empty: none are set. */
export function formatLinkSettings(
  link: LinkChange & Pick<LinkSettings, 'down' | 'carrier'>
): Readonly<Record<string, string>> {
  const ofDirections = linkDirections.flatMap((direction) =>
    Object.entries(formatConditions(link[direction] ?? {})).map(
      ([word, text]) => [`${direction} ${word}`, text] as const
    )
  )
  const others = Object.entries({ ...(link.seed === undefined ? {} : { seed: link.seed }), ...cutOf(link) })
  return {
    ...formatConditions(link),
    ...Object.fromEntries([...ofDirections, ...others.map(([word, value]) => [word, String(value)] as const)])
  }
}

/** Formats the conditions at the top of `conditions`, as a topology file has them. */
export function formatConditions(conditions: ConditionChange): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(conditionWords).flatMap(([word, { format }]) => {
      const text = format(conditions)
      return text === undefined ? [] : [[word, text] as const]
    })
  )
}

/** Joins formatted settings to one text; empty: none are set. */
export function joinLinkSettings(settings: Readonly<Record<string, string>>): string {
  return Object.entries(settings)
    .map(([word, value]) => `${word} ${value}`)
    .join(', ')
}

/** Returns all conditions of one direction. */
export function conditionsIn(link: LinkSettings, direction: LinkDirectionName): LinkConditions {
  return withChanges(link, link[direction] ?? {})
}

/** Merges changes into the settings of a link: zero removes a setting, missing ones stay. */
export function mergeLinkSettings(link: LinkSettings, change: LinkChange): LinkSettings {
  const [send, receive] = linkDirections.map((direction) =>
    withChanges(link, link[direction] ?? {}, change, change[direction] ?? {})
  ) as [LinkConditions, LinkConditions]
  const both = Object.entries(send).filter(([field, value]) =>
    isDeepEqual(value, Reflect.get(receive, field))
  )
  const own = Object.entries({ send, receive }).flatMap(([direction, all]) => {
    const rest = Object.entries(all).filter(([field]) => both.every(([shared]) => shared !== field))
    return rest.length === 0 ? [] : [[direction, Object.fromEntries(rest)] as const]
  })
  const seed = change.seed ?? link.seed ?? 0
  return { ...Object.fromEntries([...both, ...own]), ...(seed === 0 ? {} : { seed }), ...cutOf(link) }
}

/** The values of a change that remove a condition. */
const off: ReadonlySet<unknown> = new Set([undefined, 0, false, null, 'uniform', 'droptail'])

/** Returns each condition as the last change that names it has it. Of the fields of one word, only one is kept. */
function withChanges(...changes: readonly ConditionChange[]): LinkConditions {
  const entries = Object.values(conditionWords).flatMap(({ fields }) => {
    const last = changes.findLast((change) => fields.some((field) => change[field] !== undefined)) ?? {}
    const field = fields.find((one) => !off.has(last[one]))
    return field === undefined ? [] : [[field, last[field]] as const]
  })
  return Object.fromEntries(entries)
}

/** Returns the settings that cut a link. A link without a carrier is also down. */
export function cutOf({
  down,
  carrier
}: {
  readonly down?: boolean | undefined
  readonly carrier?: boolean | undefined
}): Pick<LinkSettings, 'down' | 'carrier'> {
  if (carrier === false) return { down: true, carrier }
  return down === true ? { down } : {}
}

/** Returns the settings of a link; null: it has none. */
export function linkSettingsOrNull(link: LinkSettings): LinkSettings | null {
  return Object.keys(link).length === 0 ? null : link
}
