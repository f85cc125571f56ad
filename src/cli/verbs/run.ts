import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, dirname, join, normalize } from 'node:path'
import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import { formatNumber } from '#plot/plot.ts'
import { makeFolder } from '#process/durable.ts'
import { readRuns, type Run } from '#topology/scenario/matrix.ts'
import type { ParseOptions } from '#topology/parse.ts'
import { parseScenario, type Scenario } from '#topology/scenario/scenario.ts'
import { print, printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import type { Context } from '../base/context.ts'
import { untilInterrupted } from '../base/interruption.ts'
import { runExperiment, type RunOptions } from '../experiment/one-run.ts'
import { resultNames, Results } from '../experiment/results.ts'
import { runSeries, type SeriesOutcome } from '../experiment/series.ts'
import { readBeside, readTopologyAndFiles } from '../input/topology-file.ts'
import { readFileAt } from '../base/user-file.ts'
import {
  durationFlag,
  type JsonFlag,
  jsonFlag,
  type TopologyFlags,
  topologyFlags,
  topologySettings
} from './common.ts'

interface Flags extends JsonFlag, TopologyFlags {
  readonly output?: string
  readonly keep?: boolean
  readonly force?: boolean
  readonly timeout: number
}

export const run: Command<Context> = buildCommand<Flags, [scenario: string], Context>({
  docs: {
    brief: 'Run an experiment: a topology and timed steps',
    fullDescription:
      'Writes a folder with the output of every command, gathered files, plots, and all files needed to repeat the experiment.'
  },
  parameters: {
    flags: {
      output: {
        kind: 'parsed',
        parse: String,
        optional: true,
        placeholder: 'DIR',
        brief: 'Folder to write (default: NAME.results)'
      },
      keep: { kind: 'boolean', optional: true, withNegated: false, brief: 'Keep the VIOLIN running' },
      force: { kind: 'boolean', optional: true, withNegated: false, brief: 'Replace the folder' },
      timeout: durationFlag('Longest time until the VIOLIN runs', '120s'),
      ...topologyFlags,
      ...jsonFlag
    },
    aliases: { o: 'output' },
    positional: {
      kind: 'tuple',
      parameters: [{ parse: String, placeholder: 'SCENARIO', brief: 'A scenario file' }]
    }
  },
  async func({ output, keep = false, force = false, timeout, json, ...flags }, path) {
    const settings = topologySettings(flags)
    const data = readFileAt(path, 'choose a scenario file')
    const runs = readRuns(decodeText(data, path), path, settings.variables)
    // Reads all combinations first, so that a mistake is reported before any run.
    const inputs = runs.map((one) => readScenario(path, data, one, settings))
    const { name } = (inputs[0] as ScenarioFiles).scenario
    const folder = output ?? `${name}.results`
    checkFolder(folder, force)
    if (keep && runs.length > 1)
      throw new ViolinError('usage', '--keep needs an experiment with one run', 'omit it, or use --set')
    using interrupted = untilInterrupted()
    const run = (index: number, into: string): ReturnType<typeof runExperiment> => {
      const { scenario, files } = inputs[index] as ScenarioFiles
      const again = `violin run ${resultNames.experiment}/${basename(path)}${setFlags(settings, runs[index] as Run)}`
      const options: RunOptions = { keep, timeoutMs: timeout, again }
      return runExperiment(
        this.service,
        scenario,
        () => createResults(into, files),
        interrupted.signal,
        options
      )
    }
    if (runs.length > 1) {
      await makeResultsFolder(folder)
      const outcome = await runSeries(name, folder, runs, interrupted.signal, (one, into) =>
        run(runs.indexOf(one), into)
      )
      if (json === true) printJson({ name, folder, ...outcome })
      else printSeries(folder, outcome)
      if (outcome.good < outcome.steps) process.exitCode = 1
      return
    }
    const { steps, good, failed, warnings } = await run(0, folder)
    if (json === true) printJson({ name, folder, steps, good, failed, warnings })
    else printLine(`${folder}: ${good} of ${steps} steps succeeded; see ${join(folder, resultNames.page)}`)
    if (good < steps) process.exitCode = 1
  }
})

type Settings = Pick<ParseOptions, 'variables' | 'driver'>

/** Adds the variables of a run. */
function withRun(settings: Settings, { variables }: Run): Settings {
  return { ...settings, variables: new Map([...(settings.variables ?? []), ...variables]) }
}

/** Returns the flags that repeat a run. */
function setFlags(settings: Settings, run: Run): string {
  const { variables = new Map<string, string>(), driver } = withRun(settings, run)
  const flags = Array.from(variables, ([name, value]) => ` --set '${name}=${value.replaceAll("'", "'\\''")}'`)
  return `${flags.join('')}${driver === undefined ? '' : ` --driver ${driver}`}`
}

function printSeries(folder: string, { summary, runs, steps, good }: SeriesOutcome): void {
  const variables = Object.keys(summary[0]?.variables ?? {})
  const rows = summary.map((row) => [
    ...variables.map((name) => row.variables[name] ?? null),
    row.step,
    row.quantity,
    row.runs,
    formatNumber(row.mean),
    formatNumber(row.spread)
  ])
  if (rows.length > 0) print(table([...variables, 'step', 'quantity', 'runs', 'mean', 'spread'], rows))
  printLine(
    `${folder}: ${runs} runs, ${good} of ${steps} steps succeeded; see ${join(folder, resultNames.page)}`
  )
}

interface ScenarioFiles {
  readonly scenario: Scenario
  /** The scenario, its topology and their files, by relative path. */
  readonly files: ReadonlyMap<string, Uint8Array>
}

function readScenario(path: string, data: Uint8Array, run: Run, settings: Settings): ScenarioFiles {
  const base = dirname(path)
  const files = new Map<string, Uint8Array>()
  const addFile = (local: string, content: Uint8Array): void => {
    const at = normalize(local)
    // Files outside the folder are not copied, so the experiment can be repeated only on this machine.
    if (!at.startsWith('..') && !at.startsWith('/')) files.set(at, content)
  }
  addFile(basename(path), data)
  const { variables, driver } = withRun(settings, run)
  const scenario = parseScenario(decodeText(data, path), {
    file: path,
    ...(variables === undefined ? {} : { variables }),
    readFile: (local) => {
      const file = readBeside(base).readFile(local)
      addFile(local, file.data)
      return file
    },
    readTopology: (local, given) =>
      readTopologyAndFiles(
        join(base, local),
        { variables: given, ...(driver === undefined ? {} : { driver }) },
        (below, content) => addFile(join(dirname(local), below), content),
        (content) => addFile(local, content)
      )
  })
  const env = { REPETITION: String(run.repetition), ...scenario.env }
  return { scenario: { ...scenario, env }, files }
}

/** Creates the folder of results, with the files that repeat the experiment. */
async function createResults(folder: string, files: ScenarioFiles['files']): Promise<Results> {
  await makeResultsFolder(folder)
  const results = new Results(folder)
  for (const [local, data] of files) await results.writeFile(join(resultNames.experiment, local), data)
  return results
}

function checkFolder(folder: string, force: boolean): void {
  if (existsSync(folder) && !force)
    throw new ViolinError('refused', `${folder} already exists`, 'choose another with -o, or use --force')
  // Replaces only results of an earlier run, never another folder.
  const isResult = [resultNames.results, resultNames.summary].some((name) => existsSync(join(folder, name)))
  if (existsSync(folder) && !isResult)
    throw new ViolinError(
      'refused',
      `${folder} does not contain results of an experiment`,
      'choose another with -o'
    )
}

async function makeResultsFolder(folder: string): Promise<void> {
  await rm(folder, { recursive: true, force: true })
  await makeFolder(folder)
}
