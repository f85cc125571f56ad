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
  'entity-running': { icon: 'good', health: 'good' },
  'entity-stopped': { icon: 'stopped', health: 'good' },
  'entity-failed': { icon: 'failed', health: 'broken' },
  'entity-warning': { icon: 'failed', health: 'broken' },
  'slice-ended': { icon: 'failed', health: 'broken' },
  'door-broke': { icon: 'failed', health: 'broken' }
}

/** Returns the latest events before `until`, each once, although several hosts report it. Uses the words of story.ts. */
export function earlierEvents(rows: readonly EventRow[], until: string): EarlierEvent[] {
  const switchStoryOf = createSwitchStories()
  const lostHosts = new Set<string>()
  const storyOf = (row: EventRow): Story | null => {
    const { kind, text, host } = row
    // The text of an event about a host begins with its name.
    const [subject = ''] = text.split(' ')
    if (kind === 'host-lost' && !lostHosts.has(subject)) {
      lostHosts.add(subject)
      return {
        icon: 'lost',
        health: 'broken',
        title: `${subject} does not answer`,
        text: `noticed by ${host}`
      }
    }
    if (kind === 'host-back' && lostHosts.delete(subject))
      return { icon: 'good', health: 'good', title: `${subject} answers again`, text: '' }
    if (kind === 'vswitch') return switchStoryOf(row)
    const look = looks[kind]
    return look === undefined ? null : { ...look, title: text, text: `on ${host}` }
  }
  const events = rows.flatMap((row) => {
    const story = row.at < until ? storyOf(row) : null
    return story === null ? [] : [{ at: row.at, story }]
  })
  return events.slice(-maxEarlier)
}

/** Returns a function that describes the first report of each vSwitch. All hosts of its vLAN report it, with its term. */
function createSwitchStories(): (row: EventRow) => Story | null {
  const shownAtMs = new Map<string, number>()
  const latestByLan = new Map<string, string>()
  return ({ at, text, host }) => {
    const [, active, lan = ''] = /^(\S+) is the active vSwitch of (\S+)/.exec(text) ?? []
    // Stored events can name the time between two vSwitches as a vSwitch on `nobody`.
    if (active === undefined || active === 'nobody') return null
    if (Date.parse(at) - (shownAtMs.get(text) ?? -Infinity) < sameReportMs) return null
    // A host that joins or returns reports the vSwitch that the others already have.
    if (latestByLan.get(lan) === text && host !== active) return null
    shownAtMs.set(text, Date.parse(at))
    latestByLan.set(lan, text)
    return { icon: 'moved', health: 'moved', title: `${active} switches ${lan}`, text: '' }
  }
}
