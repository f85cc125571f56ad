/** Parts that the pages of a class share. */
import type { VNode } from 'preact'
import type { CheckRun, Failure, HandIn } from '#api/pages/class-page.ts'
import type { Outdated } from '#core/class/outdated.ts'
import type { CheckResult } from '#core/spec/check.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Icon } from '../base/icons.tsx'

export function Notice({ title, text }: { readonly title: string; readonly text: string }): VNode {
  return (
    <main class="notice">
      <h1>{title}</h1>
      <p>
        <CodeSpans text={text} />
      </p>
    </main>
  )
}

export function Loading({ problem }: { readonly problem: string }): VNode {
  return <Notice title={problem === '' ? 'Loading' : 'This page cannot load'} text={problem} />
}

/** Says that the page shows an earlier state. Its parent dims that state with the class `old`. */
export function OldBanner({
  problem,
  answeredAt
}: {
  readonly problem: string
  readonly answeredAt: string
}): VNode | null {
  if (problem === '') return null
  return (
    <p class="behind old-banner" role="alert">
      <b>This page shows the state of {formatMoment(answeredAt)}:</b> <CodeSpans text={problem} />
    </p>
  )
}

export const outdatedTexts: Readonly<Record<Outdated, string>> = {
  update: 'the exercise has changed',
  restart: 'machines were restarted or reset'
}

const marks = { passed: 'good', failed: 'failed', skipped: 'skipped' } as const

export function Mark({ status }: Pick<CheckResult, 'status'>): VNode {
  return (
    <span class={`mark ${status}`}>
      <Icon name={marks[status]} label={status} />
    </span>
  )
}

export function Score({
  points,
  maxPoints,
  passed,
  isOutdated
}: HandIn & { readonly isOutdated: boolean }): VNode {
  return (
    <div class={`score${isOutdated ? ' outdated' : passed ? ' full' : ''}`}>
      <span>
        <b>{points}</b> of {maxPoints}
      </span>
      <progress aria-label="Points" max={maxPoints || 1} value={points} />
    </div>
  )
}

export function describeRun({ state, last, outdated }: CheckRun): string {
  if (state !== 'idle') return state === 'waiting' ? 'Waiting…' : 'Checking…'
  if (last === null) return 'Not checked yet'
  const run = `Checked at ${formatMoment(last.at)}, version ${last.version}`
  return outdated === null ? run : `${run}. Outdated: ${outdatedTexts[outdated]}`
}

export function describeFailure(subject: string, failure: Failure | null): string {
  return failure === null ? '' : `${subject} of ${formatMoment(failure.at)} failed: ${failure.cause}`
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
