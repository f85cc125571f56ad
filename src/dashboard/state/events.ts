/** Keeps the daemon's events of a VIOLIN current, as `violin events NAME` prints them. */
import { useMemo, useRef, useState } from 'preact/hooks'
import type { EventRow } from '#api/results.ts'
import { type ListedEvent, listEvents, stateAt } from '#picture/events.ts'
import { follow } from './api.ts'
import type { Moment } from './history.ts'
import { useRepeated } from './live.ts'

const maxShownEvents = 200
/** A request asks all hosts of the VIOLIN. It is sent soon after a change of the state, and otherwise rarely. */
const pauseMs = { afterChange: 250, idle: 3_000 }

export interface ShownEvent extends ListedEvent {
  /** The state at its time; null: the page was closed or had no connection. */
  readonly moment: Moment | null
}

export interface Events {
  /** Null: they have not arrived yet. */
  readonly list: readonly ShownEvent[] | null
  /** Why events are missing, as from a host that does not answer. */
  readonly gaps: readonly string[]
}

export function useEvents(violin: string, moments: readonly Moment[]): Events {
  const [rows, setRows] = useState<readonly EventRow[] | null>(null)
  const [failure, setFailure] = useState('')
  const asked = useRef({ moments, atMs: -Infinity })
  const read = async (): Promise<void> => {
    if (asked.current.moments === moments && performance.now() - asked.current.atMs < pauseMs.idle) return
    asked.current = { moments, atMs: performance.now() }
    const next: EventRow[] = []
    for await (const row of follow('events', { follow: false, violin })) next.push(row)
    setRows(next)
    setFailure('')
  }
  useRepeated(pauseMs.afterChange, violin, read, (error) => setFailure((error as Error).message))
  return useMemo(() => {
    const { silences = [], events = [] } = Object.groupBy(rows ?? [], ({ kind }) =>
      kind === 'not-reached' ? 'silences' : 'events'
    )
    const latest = listEvents(events).slice(-maxShownEvents)
    return {
      list: rows && latest.map((event) => ({ ...event, moment: stateAt(moments, event) })),
      gaps: failure === '' ? silences.map(({ text }) => text) : [`New events are missing: ${failure}`]
    }
  }, [rows, moments, failure])
}
