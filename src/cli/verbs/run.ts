import { join } from 'node:path'
import { print, printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { untilInterrupted } from '../base/interruption.ts'
import { outsideQuestion } from '../host/confirm-access.ts'
import { resultNames } from '#experiment/results.ts'
import { type ExperimentResult, runScenarioFile } from '#experiment/scenario-file.ts'
import type { SeriesOutcome } from '#experiment/series.ts'
import { summaryLegend, summaryTables } from '#experiment/summary-tables.ts'
import {
  durationFlag,
  jsonFlag,
  switchFlag,
  textArgument,
  textFlag,
  topologyFlags,
  topologySettings,
  yesFlag
} from '../base/flags.ts'
import { counted, listFirst } from '#core/base/list-first.ts'
import { hasFailed } from '#experiment/one-run.ts'

const maxNamed = 5

export const run: Command = defineCommand({
  docs: {
    brief: 'Run an experiment: a topology and timed steps',
    fullDescription:
      'Writes a folder with the output of every command, gathered files, plots, and the files needed to repeat the experiment. It omits env files, earlier results and files outside the folder of the scenario.'
  },
  flags: {
    output: textFlag('DIR', 'Folder to write (default: NAME.results)'),
    junit: textFlag('FILE', 'Also write the results of the steps as JUnit XML'),
    keep: switchFlag('Keep the VIOLIN running'),
    force: switchFlag('Replace the folder'),
    shrink: switchFlag('After a failed run, remove random faults while it still fails'),
    strict: switchFlag('Fail unless all hosts kept up, and no path distorted a link'),
    timeout: durationFlag('Longest time until the VIOLIN runs', '120s'),
    ...topologyFlags,
    ...yesFlag,
    ...jsonFlag
  },
  aliases: { o: 'output' },
  positional: [textArgument('SCENARIO', 'A scenario file')],
  async func(
    {
      output,
      junit,
      keep = false,
      force = false,
      strict = false,
      shrink = false,
      timeout,
      yes,
      json,
      ...flags
    },
    path
  ) {
    using interrupted = untilInterrupted()
    const options = { output, junit, keep, force, shrink, timeoutMs: timeout, signal: interrupted.signal }
    const confirmOutside = outsideQuestion({ dir: this.dir, source: path, yes, json })
    const result = await runScenarioFile(this, path, topologySettings(flags), options, confirmOutside)
    const { folder, faithful, shrunk } = result
    if (json === true) printJson(result)
    else if ('runs' in result) printSeries(result)
    else printLine(`${folder}: ${conclusionOf(result)}`)
    if (json !== true && shrunk !== undefined)
      printLine(
        `${shrunk.file}: ${counted(shrunk.faults, 'fault')}; it failed in ${shrunk.failedRuns} of ${shrunk.runs} further runs`
      )
    if (hasFailed(result) || (strict && faithful !== true)) process.exitCode = 1
  }
})

function printSeries(result: ExperimentResult & SeriesOutcome): void {
  for (const [index, { head, cells }] of summaryTables(result.summary).entries()) {
    if (index > 0) printLine('')
    print(table(head, cells))
  }
  for (const text of summaryLegend(result.summary)) printLine(text)
  printLine(`${result.folder}: ${counted(result.runs, 'run')}, ${conclusionOf(result)}`)
}

function conclusionOf({ folder, steps, good, failures }: ExperimentResult): string {
  const machines = [...new Set(failures.map(({ machine }) => machine))]
  const failed = machines.length === 0 ? '' : `, but ${listFirst(machines, maxNamed)} failed`
  return `${good} of ${steps} steps succeeded${failed}; see ${join(folder, resultNames.page)}`
}
