/** Shows the progress of long operations: text on standard error, or JSON lines on standard output. */
import type { Plan, Progress } from '#api/results.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { table } from '#terminal/table.ts'
import { emphasis, line, printJson, styled, type Styled } from '#terminal/print.ts'

const marks = { step: '✔', warning: '!', done: '✔' } as const

/** Shows a stream of progress until it ends, starting with the text `initialText`. Throws errors of the stream. */
export async function showProgress(
  rows: AsyncIterable<Progress>,
  json: boolean,
  initialText: string
): Promise<void> {
  using progress = new ProgressLine(json ? '' : initialText)
  for await (const row of rows) {
    // A command may go on after its work is done, as `attach` does.
    if (row.kind === 'done') progress.show('')
    if (row.kind === 'waiting') {
      if (!json) progress.show(row.text)
    } else if (json) printJson(row)
    else if (row.kind === 'plan') progress.report(formatPlan(row.plan, process.stderr))
    else {
      const style = row.kind === 'warning' ? 'yellow' : 'green'
      progress.report(line(emphasis(style, marks[row.kind], process.stderr), ' ', row.text))
    }
  }
}

/** Returns the changes of an apply as a table, followed by old and new values; unchanged objects are only counted. */
export function formatPlan(plan: Plan, stream: NodeJS.WriteStream = process.stdout): Styled {
  const changes = plan.steps.filter(({ kind }) => kind !== 'keep')
  const unchanged = plan.steps.length - changes.length
  const notes = (plan.notes ?? []).map((text) => line(text))
  if (changes.length === 0) return styled(line(plan.name, ': nothing to change'), ...notes)
  const rows = changes.map((step) => [
    step.kind,
    step.what,
    step.name,
    step.hosts.join(', ') || null,
    step.why
  ])
  const values = changes.flatMap(({ values = [] }) => values)
  return styled(
    table(['', 'what', 'name', 'hosts', 'why'], rows, stream),
    ...values.map(({ of, from, to }) => line(`${of}: ${from ?? '-'} → ${to ?? '-'}`)),
    ...(unchanged === 0 ? [] : [line(`${unchanged} unchanged`)]),
    ...notes,
    ...(plan.skipped ?? []).map((text) => line(text)),
    ...(plan.placement === undefined ? [] : [line(describeQuality(plan.placement))])
  )
}

function describeQuality({ costMs, boundMs }: NonNullable<Plan['placement']>): string {
  const excessMs = Math.ceil(costMs - boundMs)
  return excessMs <= 0
    ? 'no better placement exists'
    : `another placement could save at most ${excessMs} ms of delay, over all vNICs`
}
