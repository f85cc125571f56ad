/** Parts that the pages of a class share. */
import type { VNode } from 'preact'
import type { CheckRun, HandIn } from '#api/pages/class-page.ts'
import type { CheckResult } from '#core/spec/check.ts'
import { Icon } from '../base/icons.tsx'

export function Notice({ title, text }: { readonly title: string; readonly text: string }): VNode {
  return (
    <main class="notice">
      <h1>{title}</h1>
      <p>{text}</p>
    </main>
  )
}

const marks = { passed: 'good', failed: 'failed', skipped: 'skipped' } as const

export function Mark({ status }: Pick<CheckResult, 'status'>): VNode {
  return (
    <span class={`mark ${status}`}>
      <Icon name={marks[status]} label={status} />
    </span>
  )
}

export function Score({ points, maxPoints, passed }: HandIn): VNode {
  return (
    <div class={`score${passed ? ' full' : ''}`}>
      <span>
        <b>{points}</b> of {maxPoints}
      </span>
      <progress aria-label="Points" max={maxPoints || 1} value={points} />
    </div>
  )
}

export function describeRun({ state, last }: CheckRun): string {
  if (state !== 'idle') return state === 'waiting' ? 'Waiting…' : 'Checking…'
  return last === null ? 'Not checked yet' : formatMoment(last.at)
}

/** Formats a time, with its date unless that is today. */
export function formatMoment(iso: string): string {
  const moment = new Date(iso)
  const isToday = moment.toDateString() === new Date().toDateString()
  return moment.toLocaleString(
    [],
    isToday ? { timeStyle: 'medium' } : { dateStyle: 'medium', timeStyle: 'short' }
  )
}
