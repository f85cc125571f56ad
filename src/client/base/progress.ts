/** Shows the progress of long operations: text on standard error, or JSON lines on standard output. */
import type { Progress } from '#api/results.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { emphasis, paragraph, printJson, styled } from '#terminal/print.ts'
import { formatPlan } from './plan-text.ts'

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
      progress.report(
        styled(emphasis(style, marks[row.kind], process.stderr), ' ', paragraph(row.text, process.stderr, 2))
      )
    }
  }
}
