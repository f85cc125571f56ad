/** The daemon's events in order, with the time between them. Choosing one shows the network as it was. */
import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { listFirst } from '#core/base/list-first.ts'
import { failuresIn } from '#core/status/failures.ts'
import { CodeSpans } from '../../base/code-spans.tsx'
import { Action } from '../../base/action.tsx'
import { Icon, type IconName } from '../../base/icons.tsx'
import { formatTime } from '../../base/time.ts'
import type { Events, ShownEvent } from '../../state/events.ts'
import type { Past } from '../../state/replay.ts'

type Look = readonly [icon: IconName, tone: 'good' | 'starting' | 'broken' | 'moved']

/** Only a kind that is known to be good gets a tick. */
const looks: readonly (readonly [kinds: RegExp, look: Look])[] = [
  [/^(host-lost|slice-silent)$/, ['lost', 'broken']],
  [/-(failed|warning|unhealthy|looping|lost|broke|damaged)$|^slice-ended$/, ['failed', 'broken']],
  [/^fault-started$/, ['fault', 'starting']],
  [/^entity-(pending|booting)$/, ['starting', 'starting']],
  [/^(entity-stopped|program-ended|stopped)$/, ['stopped', 'good']],
  [/^(entity-running|program-started|program-healthy|fault-ended|host-back)$/, ['good', 'good']],
  [/^(vswitch|adapted|changed)$/, ['moved', 'moved']]
]

function lookOf({ at, kind, title }: ShownEvent): Look {
  if (failuresIn([{ at, kind, text: title }]).length > 0) return ['failed', 'broken']
  // A partition or a delay is part of a version.
  if (kind === 'changed' && title.includes(' begins a ')) return ['fault', 'starting']
  return looks.find(([kinds]) => kinds.test(kind))?.[1] ?? ['running', 'good']
}

export function Timeline({ list, gaps, chosen, choose }: Events & Pick<Past, 'chosen' | 'choose'>): VNode {
  const strip = useRef<HTMLOListElement>(null)
  const toEnd = (): void => strip.current?.scrollTo({ left: strip.current.scrollWidth })
  const isEmpty = (list ?? []).length + gaps.length === 0
  useEffect(() => {
    if (chosen !== null)
      return strip.current
        ?.querySelector('[aria-current]')
        ?.scrollIntoView({ block: 'nearest', inline: 'nearest' })
    // A hidden list cannot scroll, so this is repeated when it appears.
    const observer = new ResizeObserver(toEnd)
    if (strip.current !== null) observer.observe(strip.current)
    return () => observer.disconnect()
  }, [list?.at(-1)?.id, gaps.join(), chosen])
  if (isEmpty) return <p class="empty">{list === null ? '' : 'Nothing has happened yet.'}</p>
  return (
    <ol class="strip events" ref={strip}>
      {list?.map((event, index) => {
        const before = list[index - 1]?.at
        return (
          <li key={event.id}>
            {before !== undefined && (
              <span class="gap">{formatGap(Date.parse(event.at) - Date.parse(before))}</span>
            )}
            <Card event={event} chosen={chosen} choose={choose} />
          </li>
        )
      })}
      {gaps.map((text) => (
        <li key={text} class="missing broken">
          <CodeSpans text={text} />
        </li>
      ))}
    </ol>
  )
}

function Card({
  event,
  chosen,
  choose
}: Pick<Past, 'chosen' | 'choose'> & { readonly event: ShownEvent }): VNode {
  const { id, at, title, cause, hosts, moment } = event
  const [icon, tone] = lookOf(event)
  return (
    <Action
      class={`event ${tone}`}
      obstacle={
        moment === null && 'The state at this time is not known, because the page was closed or not connected'
      }
      onClick={() => choose(event)}
      {...(id === chosen?.id ? { 'aria-current': 'true' } : {})}
    >
      <Icon name={icon} />
      <b>{title}</b>
      <span>
        <CodeSpans text={cause} />
      </span>
      <time>{`${formatTime(at)} on ${listFirst(hosts, 3)}`}</time>
    </Action>
  )
}

function formatGap(ms: number): string {
  if (ms < 1_000) return `${ms} ms`
  if (ms < 60_000) return `${(ms / 1_000).toFixed(1)} s`
  if (ms < 3_600_000) return `${Math.round(ms / 60_000)} min`
  return ms < 86_400_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}
