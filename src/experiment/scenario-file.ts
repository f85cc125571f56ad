/** Runs all runs of a scenario file into a folder of results. */
import { existsSync, statSync } from 'node:fs'
import { chmod } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import type { Host } from '#client/base/host.ts'
import { trashNotice } from '#client/base/trash-notice.ts'
import { getBuiltImage, supplyImages } from '#client/input/lab-images.ts'
import type { ConfirmOutside } from '#client/input/used-files.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { isPartOfSecret, secretsAmong } from '#core/base/secrets.ts'
import { formatJunit, type JunitCase } from '#core/checks/junit.ts'
import { decodeText } from '#core/base/text-file.ts'
import { makeFolder } from '#process/durable.ts'
import { reportLine } from '#terminal/print.ts'
import { readRuns, type Run } from '#topology/scenario/matrix.ts'
import type { Scenario } from '#topology/scenario/scenario.ts'
import { readFileAt, writeUserFile } from '#client/base/user-file.ts'
import type { Inputs } from './inputs.ts'
import { hasFailed, runExperiment, type RunOptions, type Outcome } from './one-run.ts'
import { isResults, replaceResults } from './results-folder.ts'
import { resultNames, Results } from './results.ts'
import { RunViolin } from './run-violin.ts'
import { describeRun, runSeries, type SeriesOutcome } from './series.ts'
import type { Round } from '#core/faults/random-schedule.ts'
import { withDrawnSteps } from '#topology/scenario/write-drawn.ts'
import { type ScenarioFiles, ScenarioReader, type Settings, withRun } from './scenario-reader.ts'
import { shrinkRun } from './shrink-run.ts'

/** Omitted files that a note names. */
const maxNamed = 5

export interface ExperimentOptions {
  /** Folder to write (default: NAME.results). */
  readonly output?: string | undefined
  /** File for JUnit XML, with a test case for each step of each run, and one for an error that ends the experiment. */
  readonly junit?: string | undefined
  /** Keeps the VIOLIN running. */
  readonly keep?: boolean
  /** Replaces the results of an earlier experiment. */
  readonly force?: boolean
  /** After a failed run, removes drawn faults while it still fails, and writes that scenario beside the file. */
  readonly shrink?: boolean
  /** Longest time until the VIOLIN runs (default: 120 s). */
  readonly timeoutMs?: number
  /** Interrupts the experiment, which still writes its results. */
  readonly signal?: AbortSignal
}

/** The result of one run, or of a series with `matrix:` or `repeat:`, as `violin run --json` prints it. */
export type ExperimentResult = {
  readonly name: string
  readonly folder: string
  /** The files and folders that the experiment used, and that its results lack; relative to the scenario. */
  readonly omitted: readonly string[]
  /** The scenario that `shrink` has written, and how many of its further runs have failed. */
  readonly shrunk?: {
    readonly file: string
    readonly faults: number
    readonly failedRuns: number
    readonly runs: number
  }
} & (Pick<Outcome, 'steps' | 'good' | 'failed' | 'failures' | 'faithful' | 'warnings'> | SeriesOutcome)

/** Runs an experiment, and prints its steps on standard error. A failed step is in the result. Throws ViolinError. */
export async function runScenarioFile(
  host: Host,
  path: string,
  settings: Settings,
  options: ExperimentOptions,
  confirmOutside: ConfirmOutside
): Promise<ExperimentResult> {
  const report: Report = { violin: basename(path), results: [] }
  const writeJunit = async (): Promise<void> => {
    if (options.junit !== undefined) await writeUserFile(options.junit, formatJunit(report))
  }
  const result = await runAll(host, path, settings, { ...options, confirmOutside }, report).catch(
    async (error: unknown) => {
      const { message: detail, remedy } = errorData(error)
      report.results.push({
        name: 'violin run',
        status: 'failed',
        detail,
        ...(remedy && { hint: remedy }),
        durationMs: 0
      })
      // This error is only printed, because the earlier error is more important.
      await writeJunit().catch((later: unknown) => reportLine(errorData(later).message))
      throw error
    }
  )
  await writeJunit()
  return result
}

/** The content of the JUnit XML. */
interface Report {
  violin: string
  readonly results: JunitCase[]
}

async function runAll(
  host: Host,
  path: string,
  settings: Settings,
  options: ExperimentOptions & { readonly confirmOutside: ConfirmOutside },
  report: Report
): Promise<ExperimentResult> {
  const { output, keep = false, force = false, shrink = false, confirmOutside } = options
  const { signal = new AbortController().signal } = options
  const data = readFileAt(path, 'choose a scenario file')
  const runs = readRuns(decodeText(data, path), path, settings.variables)
  // Reads all combinations first, so that a mistake is reported before any run.
  const reader = new ScenarioReader(host, path, settings, confirmOutside)
  const read = await Array.fromAsync(runs, (one) => reader.read(data, one))
  const { name, drawn } = (read[0] as ScenarioFiles).scenario
  report.violin = name
  const folder = output ?? `${name}.results`
  checkFolder(folder, force)
  if (keep && (runs.length > 1 || shrink))
    throw new ViolinError('usage', '--keep needs an experiment with one run', 'omit it, or use --set')
  if (shrink) checkShrinking(path, drawn, force)
  await reader.used.permit(name, confirmOutside)
  const omitted = [...new Set(read.flatMap(({ inputs }) => inputs.omitted))]
  if (omitted.length > 0) reportLine(`the results omit ${listFirst(omitted, maxNamed)}`)
  const entities = read.flatMap(({ scenario }) => scenario.topology.entities)
  await supplyImages(host.service, entities, { buildImage: (image) => getBuiltImage(host, image, signal) })
  await using _notice = await trashNotice(host.service)
  await using runner = new Runner(host, { path, settings, folder }, { ...options, signal })
  let failing: { readonly files: ScenarioFiles; readonly outcome: Outcome } | undefined
  const run = async (
    one: Run,
    into: string,
    onStarted: () => Promise<void>
  ): ReturnType<typeof runExperiment> => {
    const files = read[runs.indexOf(one)] as ScenarioFiles
    const suffix = runs.length > 1 ? ` (${describeRun(one)})` : ''
    const outcome = await runner.run(files, into, onStarted, (added) =>
      report.results.push(...added.map((junit) => ({ ...junit, name: junit.name + suffix })))
    )
    if (hasFailed(outcome)) failing ??= { files, outcome }
    return outcome
  }
  const outcome = await replaceResults(folder, async (createFolder) => {
    if (runs.length > 1)
      return runSeries(name, { folder, createFolder, endsAtFailure: shrink }, runs, signal, run)
    const { values: _values, ...only } = await run(runs[0] as Run, folder, createFolder)
    return only
  })
  const shrunk = shrink && failing !== undefined ? await runner.shrink(reader, data, failing) : null
  return { name, folder, omitted, ...outcome, ...(shrunk !== null && { shrunk }) }
}

/** Runs the readings of one scenario file. */
class Runner implements AsyncDisposable {
  readonly #host: Host
  readonly #violin: RunViolin
  readonly #experiment: { readonly path: string; readonly settings: Settings; readonly folder: string }
  readonly #options: ExperimentOptions & { readonly signal: AbortSignal }

  constructor(
    host: Host,
    experiment: { readonly path: string; readonly settings: Settings; readonly folder: string },
    options: ExperimentOptions & { readonly signal: AbortSignal }
  ) {
    this.#host = host
    this.#violin = new RunViolin(host.service)
    this.#experiment = experiment
    this.#options = options
  }

  run(
    { scenario, inputs, run }: ScenarioFiles,
    into: string,
    onStarted: () => Promise<void> = () => Promise.resolve(),
    onCases: RunOptions['onCases'] = () => undefined
  ): ReturnType<typeof runExperiment> {
    const { path, settings, folder } = this.#experiment
    const { keep = false, timeoutMs = 120_000, signal } = this.#options
    const again = `violin run ${resultNames.experiment}/${basename(path)}${flagsOf(settings, run, scenario)}`
    const startFolder = `${resolve(folder)}.failed-start`
    const create = async (): Promise<Results> => {
      await onStarted()
      return createResults(into, inputs)
    }
    return runExperiment(this.#host.service, scenario, create, signal, {
      violin: this.#violin,
      keep,
      timeoutMs,
      again,
      omitted: inputs.omitted,
      startFolder,
      onCases
    })
  }

  /** Each trial reads the text that it would write, so the file is what has failed. */
  async shrink(
    reader: ScenarioReader,
    data: Uint8Array,
    { files: { scenario, run }, outcome }: { readonly files: ScenarioFiles; readonly outcome: Outcome }
  ): Promise<NonNullable<ExperimentResult['shrunk']> | null> {
    const { path, folder } = this.#experiment
    const textOf = (rounds: readonly Round[]): string =>
      withDrawnSteps(decodeText(data, path), scenario.drawn, rounds, run)
    let trials = 0
    const shrunk = await shrinkRun(scenario.drawn, outcome, async (rounds) =>
      this.run(
        await reader.read(Buffer.from(textOf(rounds)), run),
        join(folder, resultNames.shrinking, String(++trials))
      )
    )
    if (shrunk === null) {
      reportLine('the failure did not repeat with the same faults, so it cannot be shrunk')
      return null
    }
    const { rounds, ...counts } = shrunk
    const file = shrunkPath(path)
    await writeUserFile(file, textOf(rounds), statSync(path).mode & 0o777)
    return { file, faults: rounds.length, ...counts }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#options.keep !== true) await this.#violin.delete()
  }
}

/** It lies beside the scenario, so that its relative paths hold. */
function shrunkPath(path: string): string {
  return path.replace(/(?:\.ya?ml)?$/i, '.shrunk.yaml')
}

function checkShrinking(path: string, drawn: Scenario['drawn'], force: boolean): void {
  if (drawn.length === 0)
    throw new ViolinError(
      'usage',
      `${path} has no \`random:\` step whose faults --shrink could remove`,
      'add one, or omit the flag'
    )
  if (existsSync(shrunkPath(path)) && !force)
    throw new ViolinError('refused', `${shrunkPath(path)} already exists`, 'rename it, or use --force')
}

/** Returns the flags that repeat a run. A secret that the user has passed to a machine must be supplied again. */
function flagsOf(settings: Settings, run: Run, { topology }: Scenario): string {
  const { variables = new Map<string, string>(), driver } = withRun(settings, run)
  const secrets = secretsAmong(topology.entities.flatMap(({ env }) => Object.entries(env)))
  const flags = Array.from(variables, ([name, value]) => {
    const isSecret = !run.variables.has(name) && isPartOfSecret([name, value], secrets)
    return isSecret ? ` --set "${name}=$${name}"` : ` --set '${name}=${value.replaceAll("'", "'\\''")}'`
  })
  return `${flags.join('')}${driver === undefined ? '' : ` --driver ${driver}`}`
}

/** Creates the folder of results, with the files that repeat the experiment. */
async function createResults(folder: string, inputs: Inputs): Promise<Results> {
  await makeFolder(folder)
  // The log and the page quote the commands and variables of the scenario.
  if (inputs.isScenarioPrivate) await chmod(folder, 0o700)
  const results = new Results(folder)
  await makeFolder(join(folder, resultNames.experiment), inputs.folderMode)
  for (const [local, { data, mode }] of inputs.files)
    await results.writeFile(join(resultNames.experiment, local), data, mode)
  return results
}

function checkFolder(folder: string, force: boolean): void {
  if (existsSync(folder) && !force)
    throw new ViolinError('refused', `${folder} already exists`, 'choose another with -o, or use --force')
  // Replaces only results of an earlier run, never another folder.
  if (existsSync(folder) && !isResults(folder))
    throw new ViolinError(
      'refused',
      `${folder} does not contain results of an experiment`,
      'choose another with -o'
    )
}
