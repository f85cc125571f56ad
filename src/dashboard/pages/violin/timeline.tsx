/** The events in order, with the time between them. Choosing one shows the network as it was. */
import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { Action } from '../../base/action.tsx'
import type { EarlierEvent } from '../../state/earlier.ts'
import type { Moment } from '../../state/history.ts'
import { Icon } from '../../base/icons.tsx'
import { describeMoment } from '../../state/story.ts'

interface TimelineProps {
  readonly earlier: readonly EarlierEvent[]
  readonly moments: readonly Moment[]
  readonly current: Moment | null
  readonly choose: (moment: Moment) => void
}

export function Timeline({ earlier, moments, current, choose }: TimelineProps): VNode {
  const strip = useRef<HTMLOListElement>(null)
  const seen = moments.flatMap((moment) => {
    const story = describeMoment(moment)
    return story === null ? [] : [{ at: moment.at, moment, story }]
  })
  const shown = [...earlier.map((event) => ({ ...event, moment: null })), ...seen]
  const latest = shown.at(-1)?.at
  useEffect(() => {
    if (current === null) strip.current?.scrollTo({ left: strip.current.scrollWidth })
    else
      strip.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'nearest' })
  }, [latest, current])
  if (shown.length === 0) return <p class="empty">Nothing has happened yet.</p>
  return (
    <ol class="strip" ref={strip}>
      {shown.map(({ at, moment, story }, index) => {
        const before = shown[index - 1]?.at
        return (
          <li key={`${at} ${story.title}`}>
            {before !== undefined && (
              <span class="gap">{formatGap(Date.parse(at) - Date.parse(before))}</span>
            )}
            <Action
              class={`event ${story.health}`}
              obstacle={
                moment === null && 'This happened before the page was opened, so its state is not known'
              }
              onClick={() => moment !== null && choose(moment)}
              {...(moment !== null && moment === current ? { 'aria-current': 'true' } : {})}
            >
              <Icon name={story.icon} />
              <b>{story.title}</b>
              <span>{story.text}</span>
              <time>{formatTime(at)}</time>
            </Action>
          </li>
        )
      })}
    </ol>
  )
}

export function formatTime(at: string): string {
  return new Date(at).toLocaleTimeString('en-GB')
}

function formatGap(ms: number): string {
  if (ms < 1_000) return `${ms} ms`
  if (ms < 60_000) return `${(ms / 1_000).toFixed(1)} s`
  if (ms < 3_600_000) return `${Math.round(ms / 60_000)} min`
  return ms < 86_400_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}
