/**
 * The events before the page was opened, from the logs of the hosts. The page does not know the state of that time, so
 * they cannot be chosen or replayed.
 */
import type { EventRow } from '#api/results.ts'
import type { Story } from './story.ts'

/** Maximum number of shown events. */
const maxEarlier = 30
/** Reports of a vSwitch that are further apart are different events: terms begin again when all hosts restart. */
const sameReportMs = 60_000

export interface EarlierEvent {
  readonly at: string
  readonly story: Story
}

/** How events of these kinds are shown; others concern only the operators of the hosts. */
const looks: Readonly<Record<string, Pick<Story, 'icon' | 'health'>>> = {
  created: { icon: 'good', health: 'good' },
  changed: { icon: 'good', health: 'good' },
  vswitch: { icon: 'moved', health: 'moved' },
  'entity-running': { icon: 'good', health: 'good' },
  'entity-stopped': { icon: 'stopped', health: 'good' },
  'entity-failed': { icon: 'failed', health: 'broken' },
  'entity-warning': { icon: 'failed', health: 'broken' },
  'slice-ended': { icon: 'failed', health: 'broken' },
  'door-broke': { icon: 'failed', health: 'broken' }
}

/** Returns the latest events before `until`, each once, although several hosts report it. */
export function earlierEvents(rows: readonly EventRow[], until: string): EarlierEvent[] {
  const seenAtMs = new Map<string, number>()
  const events = rows.flatMap(({ at, kind, text, host }): EarlierEvent[] => {
    const look = looks[kind]
    if (look === undefined || at >= until) return []
    if (Date.parse(at) - (seenAtMs.get(text) ?? -Infinity) < sameReportMs) return []
    // All hosts of a vLAN report its vSwitch, with its term.
    if (kind === 'vswitch') seenAtMs.set(text, Date.parse(at))
    return [{ at, story: { ...look, title: text, text: kind === 'vswitch' ? '' : `on ${host}` } }]
  })
  return events.slice(-maxEarlier)
}
