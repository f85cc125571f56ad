/** Runs all runs of a scenario file into a folder of results. */
import { existsSync } from 'node:fs'
import { chmod } from 'node:fs/promises'
import { basename, dirname, isAbsolute, join, resolve } from 'node:path'
import type { Host } from '#client/base/host.ts'
import { getBuiltImage, supplyImages } from '#client/input/lab-images.ts'
import { type ConfirmOutside, UsedFiles } from '#client/input/used-files.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { listFirst } from '#core/base/list-first.ts'
import { isPartOfSecret, secretsAmong } from '#core/base/secrets.ts'
import { isEnvFile } from '#core/files/env-files.ts'
import { formatJunit, type JunitCase } from '#core/checks/junit.ts'
import { decodeText } from '#core/base/text-file.ts'
import { makeFolder } from '#process/durable.ts'
import { reportLine } from '#terminal/print.ts'
import { readRuns, type Run } from '#topology/scenario/matrix.ts'
import type { ParseOptions } from '#topology/parse.ts'
import { parseScenario, type Scenario } from '#topology/scenario/scenario.ts'
import { type FileListener, readBeside, readTopologyAndFiles } from '#client/input/topology-file.ts'
import { reportFileNote } from '#client/input/file-notes.ts'
import { readFileAt, writeUserFile } from '#client/base/user-file.ts'
import { Inputs } from './inputs.ts'
import { runExperiment, type RunOptions, type Outcome } from './one-run.ts'
import { isResults, replaceResults } from './results-folder.ts'
import { resultNames, Results } from './results.ts'
import { describeRun, runSeries, type SeriesOutcome } from './series.ts'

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
} & (Pick<Outcome, 'steps' | 'good' | 'failed' | 'faithful' | 'warnings'> | SeriesOutcome)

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
  const { output, keep = false, force = false, timeoutMs = 120_000 } = options
  const { signal = new AbortController().signal } = options
  const data = readFileAt(path, 'choose a scenario file')
  const runs = readRuns(decodeText(data, path), path, settings.variables)
  // Reads all combinations first, so that a mistake is reported before any run.
  const used = new UsedFiles(dirname(path))
  const read = runs.map((one) => readScenario(path, data, withRun(settings, one), one, used))
  const { name } = (read[0] as ScenarioFiles).scenario
  report.violin = name
  const folder = output ?? `${name}.results`
  checkFolder(folder, force)
  if (keep && runs.length > 1)
    throw new ViolinError('usage', '--keep needs an experiment with one run', 'omit it, or use --set')
  await used.permit(name, options.confirmOutside)
  const omitted = [...new Set(read.flatMap(({ inputs }) => inputs.omitted))]
  if (omitted.length > 0) reportLine(`the results omit ${listFirst(omitted, maxNamed)}`)
  const entities = read.flatMap(({ scenario }) => scenario.topology.entities)
  await supplyImages(host.service, entities, { buildImage: (image) => getBuiltImage(host, image, signal) })
  const run = (
    index: number,
    into: string,
    onStarted: () => Promise<void>
  ): ReturnType<typeof runExperiment> => {
    const { scenario, inputs } = read[index] as ScenarioFiles
    const again = `violin run ${resultNames.experiment}/${basename(path)}${flagsOf(settings, runs[index] as Run, scenario)}`
    const suffix = runs.length > 1 ? ` (${describeRun(runs[index] as Run)})` : ''
    const onCases: RunOptions['onCases'] = (added) =>
      report.results.push(...added.map((one) => ({ ...one, name: one.name + suffix })))
    const ofRun: RunOptions = { keep, timeoutMs, again, omitted: inputs.omitted, onCases }
    const create = async (): Promise<Results> => {
      await onStarted()
      return createResults(into, inputs)
    }
    return runExperiment(host.service, scenario, create, signal, ofRun)
  }
  if (runs.length > 1) {
    const outcome = await replaceResults(folder, (createFolder) =>
      runSeries(name, { folder, createFolder }, runs, signal, (one, into, onStarted) =>
        run(runs.indexOf(one), into, onStarted)
      )
    )
    return { name, folder, omitted, ...outcome }
  }
  const { steps, good, failed, faithful, warnings } = await replaceResults(folder, (create) =>
    run(0, folder, create)
  )
  return { name, folder, omitted, steps, good, failed, faithful, warnings }
}

type Settings = Pick<ParseOptions, 'variables' | 'driver'>

/** Adds the variables of a run. */
function withRun(settings: Settings, { variables }: Run): Settings {
  return { ...settings, variables: new Map([...(settings.variables ?? []), ...variables]) }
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

interface ScenarioFiles {
  readonly scenario: Scenario
  readonly inputs: Inputs
}

function readScenario(
  path: string,
  data: Uint8Array,
  { variables, driver }: Settings,
  { repetition }: Run,
  used: UsedFiles
): ScenarioFiles {
  const base = dirname(path)
  const inputs = new Inputs(path, data)
  const listener: FileListener = {
    used,
    onFile: (file, content) => inputs.add(file, content),
    onTarget: (file, inside) => {
      if (isEnvFile(basename(inside))) inputs.omit(file)
    }
  }
  const scenario = parseScenario(decodeText(data, path), {
    file: path,
    onNote: reportFileNote,
    ...(variables === undefined ? {} : { variables }),
    readFile: (local, maxBytes) => {
      const file = readBeside(base, used).readFile(local, maxBytes)
      inputs.add(resolve(base, local), file.data)
      return file
    },
    readTopology: (local, given) =>
      readTopologyAndFiles(
        isAbsolute(local) ? local : join(base, local),
        { variables: given, ...(driver === undefined ? {} : { driver }) },
        listener
      )
  })
  const env = { REPETITION: String(repetition), ...scenario.env }
  return { scenario: { ...scenario, env }, inputs }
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
