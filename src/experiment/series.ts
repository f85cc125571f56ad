/** Runs an experiment for each combination of its `matrix:`, and writes the summary of all runs. */
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { allFaithful, type Faithful } from '#core/status/verdict.ts'
import { plotSvgFile } from '#plot/file.ts'
import { figureOf, pageOf, warningsOf } from '#plot/page.ts'
import { escape } from '#plot/svg.ts'
import { reportLine } from '#terminal/print.ts'
import type { Run } from '#topology/scenario/matrix.ts'
import { hasFailed, type Outcome } from './one-run.ts'
import { resultNames } from './results.ts'
import {
  type MeasuredRun,
  missingValues,
  summarize,
  summaryCdfs,
  summaryCsv,
  summaryPlots,
  type SummaryRow,
  valuesCsv
} from './summary.ts'
import { summaryLegend, summaryTables } from './summary-tables.ts'
import { writeUserFile } from '#client/base/user-file.ts'

export interface SeriesOutcome {
  readonly runs: number
  readonly steps: number
  readonly good: number
  readonly failed: readonly { readonly run: number; readonly step: string; readonly reason: string }[]
  readonly failures: readonly (Outcome['failures'][number] & { readonly run: number })[]
  readonly faithful: Faithful
  /** Values that are missing, and hosts that fell behind. */
  readonly warnings: readonly string[]
  readonly summary: readonly SummaryRow[]
}

/**
 * Runs an experiment several times. `runOne` writes the results of a run into a folder, and calls `onStarted` before. Former
 * results stay until the first VIOLIN runs. Writes a summary even if a later run does not start.
 */
export async function runSeries(
  title: string,
  {
    folder,
    createFolder,
    endsAtFailure
  }: { readonly folder: string; readonly createFolder: () => Promise<void>; readonly endsAtFailure: boolean },
  runs: readonly Run[],
  signal: AbortSignal,
  runOne: (
    run: Run,
    folder: string,
    onStarted: () => Promise<void>
  ) => Promise<Outcome & Pick<MeasuredRun, 'values'>>
): Promise<SeriesOutcome> {
  const measured: MeasuredRun[] = []
  const outcomes: Outcome[] = []
  const variables = [...(runs[0]?.variables.keys() ?? [])]
  let created: Promise<void> | undefined
  const onStarted = (): Promise<void> => (created ??= createFolder())
  try {
    for (const [index, run] of runs.entries()) {
      if (signal.aborted) throw new ViolinError('refused', 'the experiment was interrupted', `see ${folder}`)
      reportLine(`run ${index + 1} of ${runs.length}: ${describeRun(run)}`)
      const { values, ...outcome } = await runOne(
        run,
        join(folder, resultNames.runs, String(index + 1)),
        onStarted
      )
      measured.push({ ...run, values })
      outcomes.push(outcome)
      if (endsAtFailure && hasFailed(outcome)) break
    }
  } finally {
    if (created !== undefined)
      await writeSummary(title, folder, measured, variables, [
        ...failuresOfRuns(outcomes),
        ...warningsOfRuns(outcomes)
      ])
  }
  const sum = (count: (outcome: Outcome) => number): number =>
    outcomes.reduce((total, outcome) => total + count(outcome), 0)
  const missing = missingValues(measured)
  for (const warning of missing) reportLine(`! ${warning}`)
  return {
    runs: outcomes.length,
    steps: sum(({ steps }) => steps),
    good: sum(({ good }) => good),
    failed: outcomes.flatMap(({ failed }, index) => failed.map((one) => ({ run: index + 1, ...one }))),
    failures: outcomes.flatMap(({ failures }, index) => failures.map((one) => ({ run: index + 1, ...one }))),
    faithful: allFaithful(outcomes),
    warnings: [...warningsOfRuns(outcomes), ...missing],
    summary: summarize(measured)
  }
}

function failuresOfRuns(outcomes: readonly Outcome[]): string[] {
  return outcomes.flatMap(({ failed, failures }, index) =>
    [
      ...failures.map(({ reason }) => reason),
      ...failed.slice(0, 1).map(({ step, reason }) => `${step} failed: ${reason}`)
    ].map((text) => `run ${index + 1}: ${text}`)
  )
}

function warningsOfRuns(outcomes: readonly Outcome[]): string[] {
  return outcomes.flatMap(({ warnings }, index) => warnings.map((text) => `run ${index + 1}: ${text}`))
}

export function describeRun({ variables, repetition }: Run): string {
  return [...Array.from(variables, ([name, value]) => `${name}=${value}`), `repetition ${repetition}`].join(
    ', '
  )
}

async function writeSummary(
  title: string,
  folder: string,
  runs: readonly MeasuredRun[],
  variables: readonly string[],
  warnings: readonly string[]
): Promise<void> {
  const rows = summarize(runs)
  const plots = [...summaryPlots(rows, variables), ...summaryCdfs(runs)]
  await writeUserFile(join(folder, resultNames.summary), summaryCsv(rows, variables))
  await writeUserFile(join(folder, resultNames.values), valuesCsv(runs, variables))
  for (const plot of plots)
    await writeUserFile(
      join(
        folder,
        `${plot.title
          .replace(/(?:,| \().*/, '')
          .toLowerCase()
          .replaceAll(' ', '-')}.svg`
      ),
      plotSvgFile(plot)
    )
  const tables = summaryTables(rows).map(
    ({
      head,
      cells
    }) => `<div class="scroll"><table><thead><tr>${head.map((name) => `<th>${escape(name)}</th>`).join('')}</tr></thead>
<tbody>${cells.map((row) => `<tr>${row.map((cell) => `<td>${escape(cell)}</td>`).join('')}</tr>`).join('\n')}</tbody></table></div>`
  )
  const links = runs.map(
    (run, index) =>
      `<a href="${resultNames.runs}/${index + 1}/${resultNames.page}">${index + 1}</a> ${escape(describeRun(run))}`
  )
  const body = `<div class="plots">${plots.map(figureOf).join('\n')}</div>
${tables.join('<br>')}${warningsOf([...summaryLegend(rows), ...warnings])}
<p>Runs: ${links.join('; ')}</p>`
  await writeUserFile(join(folder, resultNames.page), pageOf(title, body))
}
