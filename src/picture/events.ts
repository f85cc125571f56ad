/** Prepares the events of a VIOLIN for a list, and finds the state that belongs to each. Pure. */
import type { EventRow } from '#api/results.ts'

/** Every host of a VIOLIN reports the events of these kinds. */
const sharedKinds: ReadonlySet<string> = new Set(['vswitch', 'host-lost', 'host-back'])
/** Reports that are further apart are different events. */
const sameEventMs = 10_000
/** Time within which `watch` reports the effect of an event. It delays a new version while hosts apply it. */
const effectMs = { usual: 1_000, ofVersion: 3_500 }

export interface ListedEvent {
  readonly id: string
  readonly at: string
  readonly kind: string
  /** The text of the event up to its cause. */
  readonly title: string
  /** Empty: the text names none. */
  readonly cause: string
  /** The hosts that reported it. */
  readonly hosts: readonly string[]
}

/** Returns the rows in their order, with one entry for the reports of several hosts about the same event. */
export function listEvents(rows: readonly EventRow[]): ListedEvent[] {
  const events: (ListedEvent & { readonly hosts: string[] })[] = []
  /** A report joins no entry before its host's previous one. Otherwise the list could end on an outdated report. */
  const latestOf = new Map<string, number>()
  for (const { at, kind, text, host = '' } of rows) {
    const [title = '', ...causes] = text.split(': ')
    const isSame = (event: ListedEvent): boolean =>
      event.kind === kind && event.title === title && Date.parse(at) - Date.parse(event.at) < sameEventMs
    const index = sharedKinds.has(kind) ? events.findLastIndex(isSame) : -1
    const isKnown = index > (latestOf.get(host) ?? -1)
    latestOf.set(host, isKnown ? index : events.length)
    if (isKnown) events[index]?.hosts.push(host)
    else
      events.push({ id: `${at} ${host} ${text}`, at, kind, title, cause: causes.join(': '), hosts: [host] })
  }
  return events
}

interface Observed {
  readonly at: string
  /** The states just before this one are not known. */
  readonly followsGap: boolean
}

/** Returns the state that shows the effect of an event; null: no state of that time was observed. */
export function stateAt<State extends Observed>(
  states: readonly State[],
  { at, kind }: Pick<ListedEvent, 'at' | 'kind'>
): State | null {
  const time = Date.parse(at)
  const index = states.findLastIndex((state) => Date.parse(state.at) < time)
  const before = states[index]
  const next = states[index + 1]
  if (before === undefined || next?.followsGap === true) return null
  const limitMs = kind === 'changed' ? effectMs.ofVersion : effectMs.usual
  return next !== undefined && Date.parse(next.at) - time <= limitMs ? next : before
}
