/** Merges the steps of a run with the events and logs of its VIOLIN, as data and as a table of a page. */
import type { Service } from '#api/contract.ts'
import type { EventRow } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'
import { failuresIn } from '#core/status/failures.ts'
import { escape } from '#plot/svg.ts'

/** One line of `timeline.jsonl`. */
export interface Moment {
  /** Since the first step could start, and so negative during the start. Hosts use their own clocks for events and logs. */
  readonly atMs: number
  readonly kind: 'step' | 'output' | 'event' | 'log'
  /** The step, the host of the event, or the machine of the log. */
  readonly source: string
  readonly text: string
  readonly isFailure?: true
}

/** Lines of output and of logs on the page, before each failure and at the end. */
const maxShownLines = 300
/** Failures that get such lines. */
const maxShownFailures = 20

/** Returns the events of a VIOLIN; none if it does not exist. */
export function readEvents(service: Service, violin: string): Promise<EventRow[]> {
  return Array.fromAsync(service.events({ follow: false, violin })).catch((error: unknown) => {
    if (errorData(error).code === 'unknown-violin') return []
    throw error
  })
}

/** Returns the moments of events and logs. `startMs` is the time of day at which the first step could start. */
export async function momentsOf(
  service: Service,
  violin: string,
  events: readonly EventRow[],
  startMs: number
): Promise<Moment[]> {
  const moments = events.map((event): Moment => ({
    atMs: Date.parse(event.at) - startMs,
    kind: 'event',
    source: event.host ?? '',
    text: event.text,
    ...(failuresIn([event]).length > 0 && { isFailure: true })
  }))
  try {
    for await (const { lines } of service.logs({ violin }))
      for (const { at, machine, text } of lines)
        moments.push({ atMs: Date.parse(at) - startMs, kind: 'log', source: machine, text })
  } catch (error: unknown) {
    moments.push({ atMs: Date.now() - startMs, kind: 'event', source: '', text: errorData(error).message })
  }
  return moments
}

export function inOrder(moments: readonly Moment[]): Moment[] {
  return moments.toSorted((a, b) => a.atMs - b.atMs)
}

export function timelineLines(moments: readonly Moment[]): string {
  return moments.map((moment) => `${JSON.stringify(moment)}\n`).join('')
}

/** Returns a link to a moment of the table. `label` is text. */
export function linkTo(
  moments: readonly Moment[],
  isWanted: (moment: Moment) => boolean,
  label: string
): string {
  const index = moments.findIndex(isWanted)
  return index < 0 ? escape(label) : `<a href="#moment-${index}">${escape(label)}</a>`
}

/** Returns HTML. It has all steps and events, and the lines that precede a failure or the end. */
export function timelineTable(moments: readonly Moment[]): string {
  const explained = new Set(moments.filter(({ isFailure }) => isFailure).slice(0, maxShownFailures))
  const rows: string[] = []
  let freeLines = maxShownLines
  let omitted = 0
  for (const [index, moment] of [...moments.entries()].toReversed()) {
    if (explained.has(moment)) freeLines = maxShownLines
    const isLine = moment.kind === 'log' || moment.kind === 'output'
    if (isLine && freeLines-- <= 0) omitted++
    else rows.push(rowOf(moment, index))
  }
  const note = omitted === 0 ? '' : `<p>This table omits ${omitted} lines, which are in timeline.jsonl.</p>`
  return `<h2>Timeline</h2>${note}
<div class="scroll"><table class="timeline"><thead><tr><th class="number">s</th><th></th><th>source</th><th></th></tr></thead>
<tbody>${rows.toReversed().join('\n')}</tbody></table></div>`
}

function rowOf({ atMs, kind, source, text, isFailure }: Moment, index: number): string {
  const cells = `<td class="number">${(atMs / 1_000).toFixed(3)}</td><td>${kind}</td><td>${escape(source)}</td><td class="text">${escape(text)}</td>`
  return `<tr id="moment-${index}" class="${kind}${isFailure ? ' bad' : ''}">${cells}</tr>`
}
