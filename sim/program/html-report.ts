/** The report as a self-contained HTML page with tables and plots. */
import type { Section } from './sections/section.ts'
import { type RowSummary, formatGoal } from './rows.ts'
import { formatNumber, type Plot } from '#plot/plot.ts'
import { figureOf, pageOf } from '#plot/page.ts'
import { escape } from '#plot/svg.ts'

/** A section with its results. */
export interface MeasuredSection {
  readonly section: Section
  readonly lines: readonly RowSummary[]
  readonly plots: readonly Plot[]
  readonly tookMs: number
}

export function renderReport(measured: readonly MeasuredSection[], machine: Record<string, unknown>): string {
  const lines = measured.flatMap((one) => one.lines)
  const goals = lines.filter((line) => line.goal !== null)
  const reached = goals.filter((line) => line.ok).length
  const about = Object.entries(machine).map(([name, value]) => `${name} ${String(value)}`)
  return pageOf(
    'VIOLIN in simulation',
    `<p>Virtual hosts run the product's own code in virtual time. ${reached} of ${goals.length} goals met. ${escape(about.join(', '))}.</p>
${measured.map(sectionOf).join('\n')}`
  )
}

function sectionOf({ section, lines, plots }: MeasuredSection): string {
  return `<h2>${escape(section.title)}</h2>
<p>${escape(section.about)}</p>
<div class="scroll"><table><thead><tr><th></th><th>figure</th><th class="number">median</th><th class="number">p99</th><th class="number">max</th><th>unit</th><th>goal</th><th class="number">of</th><th>again</th></tr></thead>
<tbody>${lines.map(rowOf).join('\n')}</tbody></table></div>
<div class="plots">${plots.map(figureOf).join('\n')}</div>`
}

function rowOf(line: RowSummary): string {
  const one = line.count < 2
  const mark =
    line.goal === null ? '' : line.ok ? '<span class="good">✔</span>' : '<span class="bad">✖</span>'
  const note = line.note === null ? '' : `<small>${escape(line.note)}</small>`
  const number = (value: number, shown = true): string =>
    `<td class="number">${shown ? formatNumber(value) : ''}</td>`
  return `<tr><td>${mark}</td><td class="name">${escape(line.name)}${note}</td>${number(line.median)}${number(line.p99, !one)}${number(line.max, !one)}<td>${escape(line.unit)}</td><td${line.ok ? '' : ' class="bad"'}>${escape(formatGoal(line.goal))}</td>${number(line.count, !one)}<td><code>${escape(line.command ?? '')}</code></td></tr>`
}
