/**
 * Writes the folder of results of an experiment: a log as JSON lines, gathered files,
 * a page with plots, and all files needed to run it again.
 */
import { createWriteStream, type WriteStream } from 'node:fs'
import { open } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { once } from 'node:events'
import { errorData } from '#core/base/errors.ts'
import type { JunitCase } from '#core/checks/junit.ts'
import type { ExperimentStep } from '#core/run/experiment.ts'
import { type Span, timesBehind, type Verdict, verdictOf } from '#core/status/verdict.ts'
import { findLossyLinks } from '#core/wires/lossy-links.ts'
import { makeFolder, syncPath } from '#process/durable.ts'
import type { AppendableFile } from './actions.ts'
import { behindLabel, type Plot, type Series } from '#plot/plot.ts'
import { plotSvgFile } from '#plot/file.ts'
import { figureOf, pageOf, warningsOf } from '#plot/page.ts'
import { escape } from '#plot/svg.ts'
import { cdfPlots } from './distribution.ts'
import type { TimingLog } from './timing-log.ts'
import { type OutputLine, meansOf, parseMeasurements, type Value } from './measured.ts'
import { queuePlots, queueValues, type TimedSample } from './queues.ts'
import { writeUserFile } from '#client/base/user-file.ts'
import type { Failure } from '#core/status/failures.ts'
import { inOrder, linkTo, type Moment, timelineLines, timelineTable } from './timeline.ts'

/** Maximum number of output lines, and of samples of queues, in memory for plots and values; the file contains all lines. */
export const maxMeasuredLines = 200_000

export const resultNames = {
  results: 'results.jsonl',
  page: 'index.html',
  /** Steps, events and logs by their times. */
  timeline: 'timeline.jsonl',
  environment: 'environment.json',
  /** Whether the hosts kept up, and their samples. */
  timing: 'timing.json',
  /** Gathered files, with a folder for each step. */
  files: 'files',
  /** The scenario and its topology, to run it again. */
  experiment: 'experiment',
  /** Folders of the runs of an experiment with `matrix:` or `repeat:`, by number. */
  runs: 'runs',
  /** Folders of the runs of `--shrink`, by number. */
  shrinking: 'shrinking',
  /** Means and spreads of all runs. */
  summary: 'summary.csv',
  /** Values of each run. */
  values: 'runs.csv'
} as const

/** Steps that change nothing, and therefore have no mark in the plots. */
const readOnlyActions: ReadonlySet<string> = new Set<ExperimentStep['action']['kind']>([
  'exec',
  'gather',
  'capture',
  'queue'
])

/** One line of `results.jsonl`. Times are ms since the first step could start. */
export type ResultEntry =
  | { readonly kind: 'began'; readonly atMs: number; readonly step: string; readonly does: string }
  | {
      readonly kind: 'output'
      readonly atMs: number
      readonly step: string
      readonly stream: 'stdout' | 'stderr'
      readonly text: string
    }
  | {
      readonly kind: 'ended'
      readonly atMs: number
      readonly step: string
      readonly good: boolean
      /** Exit status of a command. */
      readonly status: number | null
      readonly reason: string
    }
  | ({ readonly kind: 'queue' } & TimedSample)
  | { readonly kind: 'never'; readonly atMs: number; readonly step: string; readonly reason: string }

/** What the VIOLIN of a run has reported. */
export interface Observed {
  readonly moments: readonly Moment[]
  /** The first one of each machine. */
  readonly failures: readonly Failure[]
}

function momentOf(entry: Exclude<ResultEntry, { kind: 'queue' }>): Moment {
  const moment = { atMs: entry.atMs, kind: 'step', source: entry.step } as const
  switch (entry.kind) {
    case 'began':
      return { ...moment, text: entry.does }
    case 'output':
      return { ...moment, kind: 'output', text: entry.text }
    case 'ended':
      return entry.good
        ? { ...moment, text: 'succeeded' }
        : { ...moment, text: `failed: ${entry.reason}`, isFailure: true }
    case 'never':
      return { ...moment, text: `never started: ${entry.reason}` }
  }
}

export class Results {
  readonly folder: string
  readonly #stream: WriteStream
  readonly #entries: Exclude<ResultEntry, { kind: 'output' | 'queue' }>[] = []
  readonly #samples: TimedSample[] = []
  readonly #lines: OutputLine[] = []
  readonly #moments: Moment[] = []
  readonly #cutSteps = new Set<string>()
  #verdict: Verdict = { faithful: null, warnings: [], steps: {} }
  /** The times in which a host fell behind. */
  #behind: readonly Span[] = []
  #writeError: Error | null = null

  /** The folder must exist. */
  constructor(folder: string) {
    this.folder = folder
    this.#stream = createWriteStream(join(folder, resultNames.results), { flags: 'wx', flush: true })
    this.#stream.on('error', (error) => {
      this.#writeError = error
    })
  }

  add(entry: ResultEntry): void {
    this.#stream.write(`${JSON.stringify(entry)}\n`)
    if (entry.kind !== 'queue' && (entry.kind !== 'output' || this.#moments.length < maxMeasuredLines))
      this.#moments.push(momentOf(entry))
    if (entry.kind === 'queue') this.#keep(this.#samples, entry)
    else if (entry.kind !== 'output') this.#entries.push(entry)
    else if (entry.stream === 'stdout') this.#keep(this.#lines, entry)
  }

  #keep<T extends { readonly step: string }>(list: T[], entry: T): void {
    if (list.length < maxMeasuredLines) list.push(entry)
    else this.#cutSteps.add(entry.step)
  }

  /** The steps that have no values, because a part of their output came after the limit. */
  get cutSteps(): ReadonlySet<string> {
    return this.#cutSteps
  }

  /** Returns a test case for each step that has ended or will never start. */
  get cases(): JunitCase[] {
    return this.#entries.flatMap((entry): JunitCase | [] => {
      if (entry.kind === 'began') return []
      const { step: name, reason: detail } = entry
      if (entry.kind === 'never') return { name, status: 'skipped', detail, durationMs: 0 }
      const began = this.#entries.find(({ step }) => step === name) ?? entry
      const durationMs = Math.round(entry.atMs - began.atMs)
      return { name, status: entry.good ? 'passed' : 'failed', detail, durationMs }
    })
  }

  /** Returns the means of what each step measured until now. */
  get values(): Value[] {
    return [...meansOf(this.#lines), ...queueValues(this.#samples)]
      .filter(({ step }) => !this.#cutSteps.has(step))
      .map((value) => ({ ...value, faithful: this.#verdict.steps[value.step] ?? null }))
  }

  /** Decides whether the run was faithful, and stores that. Values and plots then have their marks. */
  async judge({ samples, unknownHosts, longLinks, shortCables, losses }: TimingLog): Promise<Verdict> {
    const spans = this.values.map(({ step }): [string, Span] => {
      const [began, ended] = this.#entries.filter((one) => one.step === step)
      return [step, { fromMs: began?.atMs ?? 0, atMs: ended?.atMs ?? Infinity }]
    })
    this.#verdict = verdictOf(samples, new Map(spans), unknownHosts, longLinks, shortCables, losses)
    const lossyLinks = findLossyLinks(losses)
    this.#behind = timesBehind(samples, new Map(spans))
    await this.writeFile(
      resultNames.timing,
      `${JSON.stringify({ ...this.#verdict, longLinks, lossyLinks, shortCables, samples }, null, 2)}\n`
    )
    return this.#verdict
  }

  /** Writes a file in the folder. */
  async writeFile(path: string, data: Uint8Array | string, mode?: number): Promise<void> {
    await writeUserFile(join(this.folder, path), data, mode).catch((error: Error) => this.#fail(error))
  }

  /** A full disk fails the whole experiment, so that its results replace no former ones. */
  #fail(error: Error): never {
    if (errorData(error).code === 'disk-full') this.#writeError = error
    throw error
  }

  /** Creates a file in the folder for appending. */
  async openFile(path: string): Promise<AppendableFile> {
    await makeFolder(dirname(join(this.folder, path)))
    const file = await open(join(this.folder, path), 'w')
    const close = async (): Promise<void> => {
      await file.close()
      await syncPath(join(this.folder, path))
      await syncPath(dirname(join(this.folder, path)))
    }
    return { append: (data) => file.appendFile(data).catch((error: Error) => this.#fail(error)), close }
  }

  /** Writes the plots and the page, and closes the log. Throws if the log could not be written, or the disk was full. */
  async close(
    title: string,
    summary: string,
    steps: readonly ExperimentStep[],
    observed: Observed
  ): Promise<void> {
    const startedAtMs = new Map(
      this.#entries.flatMap((one) => (one.kind === 'began' ? [[one.step, one.atMs] as const] : []))
    )
    const plots = [...this.#plots(steps, startedAtMs), ...cdfPlots(this.values)]
    for (const plot of plots)
      await this.writeFile(`${plot.title.toLowerCase().replaceAll(' ', '-')}.svg`, plotSvgFile(plot))
    const moments = inOrder([...this.#moments, ...observed.moments])
    await this.writeFile(resultNames.timeline, timelineLines(moments))
    const failures = observed.failures.map(({ reason }) => {
      const isEvent = (moment: Moment): boolean =>
        moment.isFailure === true && moment.atMs >= 0 && reason.startsWith(moment.text)
      return `<p class="bad">${linkTo(moments, isEvent, reason)}</p>`
    })
    const body = `<p>${escape(summary)}</p>${failures.join('')}${warningsOf(this.#verdict.warnings)}
<div class="plots">${plots.map(figureOf).join('\n')}</div>
${this.#stepTable(steps, startedAtMs, moments)}
${timelineTable(moments)}`
    await this.writeFile(resultNames.page, pageOf(title, body))
    this.#stream.end()
    if (!this.#stream.closed) await once(this.#stream, 'close')
    if (this.#writeError !== null) throw this.#writeError
  }

  #plots(steps: readonly ExperimentStep[], startedAtMs: ReadonlyMap<string, number>): Plot[] {
    const { roundTrips, rates } = parseMeasurements(this.#lines, startedAtMs)
    const marks = steps
      .filter(({ action, name }) => !readOnlyActions.has(action.kind) && startedAtMs.has(name))
      .map(({ name }) => ({ axis: 'x' as const, at: (startedAtMs.get(name) as number) / 1_000, label: name }))
    return [
      { title: 'Round trips', y: { label: 'ms' }, series: roundTrips },
      { title: 'Rates', y: { label: 'Mbit/s' }, series: rates },
      ...queuePlots(this.#samples)
    ]
      .filter(({ series }) => series.length > 0)
      .map((plot) => ({
        kind: 'lines',
        x: { label: 'seconds' },
        goals: marks,
        ...plot,
        series: plot.series.map((one) => this.#marked(one))
      }))
  }

  /** A point stands for the time since the point before it, and the first one for as long as the second. */
  #marked(series: Series): Series {
    const behind = series.points.map(([seconds], index) => {
      const since = series.points[index - 1]?.[0] ?? 2 * seconds - (series.points[1]?.[0] ?? seconds)
      return this.#behind.some(({ fromMs, atMs }) => fromMs < seconds * 1_000 && atMs >= since * 1_000)
    })
    return { ...series, behind }
  }

  #stepTable(
    steps: readonly ExperimentStep[],
    startedAtMs: ReadonlyMap<string, number>,
    moments: readonly Moment[]
  ): string {
    const rows = steps.map(({ name }) => {
      const ended = this.#entries.find((one) => one.kind !== 'began' && one.step === name)
      const from = startedAtMs.get(name)
      const good = ended?.kind === 'ended' && ended.good
      const reason =
        ended === undefined
          ? ''
          : ended.kind === 'ended'
            ? ended.reason
            : 'reason' in ended
              ? ended.reason
              : ''
      const mark = this.#verdict.steps[name] === false ? ` <span class="bad">${behindLabel}</span>` : ''
      const explained = linkTo(
        moments,
        (one) => one.isFailure === true && one.kind === 'step' && one.source === name,
        reason
      )
      const does = this.#entries.find((one) => one.kind === 'began' && one.step === name)
      const seconds = (ms: number | undefined): string => (ms === undefined ? '' : (ms / 1_000).toFixed(3))
      return `<tr><td><span class="${good ? 'good' : 'bad'}">${good ? '✔' : '✖'}</span></td><td>${escape(name)}</td><td class="name"><code>${escape(does?.kind === 'began' ? does.does : '')}</code></td><td class="number">${seconds(from)}</td><td class="number">${ended?.kind === 'ended' ? seconds(ended.atMs) : ''}</td><td>${explained}${mark}</td></tr>`
    })
    return `<div class="scroll"><table><thead><tr><th></th><th>step</th><th>does</th><th class="number">began, s</th><th class="number">ended, s</th><th></th></tr></thead>
<tbody>${rows.join('\n')}</tbody></table></div>`
  }
}
