import { join } from 'node:path'
import { buildCommand, type Command } from '@stricli/core'
import { formatNumber } from '#plot/plot.ts'
import { print, printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import type { Context } from '../base/context.ts'
import { untilInterrupted } from '../base/interruption.ts'
import { resultNames } from '#experiment/results.ts'
import { runScenarioFile } from '#experiment/scenario-file.ts'
import type { SeriesOutcome } from '#experiment/series.ts'
import {
  durationFlag,
  type JsonFlag,
  jsonFlag,
  type TopologyFlags,
  topologyFlags,
  topologySettings,
  switchFlag,
  textFlag
} from '../base/flags.ts'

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
      output: textFlag('DIR', 'Folder to write (default: NAME.results)'),
      keep: switchFlag('Keep the VIOLIN running'),
      force: switchFlag('Replace the folder'),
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
    using interrupted = untilInterrupted()
    const options = { output, keep, force, timeoutMs: timeout, signal: interrupted.signal }
    const result = await runScenarioFile(this.service, path, topologySettings(flags), options)
    const { folder, steps, good } = result
    if (json === true) printJson(result)
    else if ('runs' in result) printSeries(folder, result)
    else printLine(`${folder}: ${good} of ${steps} steps succeeded; see ${join(folder, resultNames.page)}`)
    if (good < steps) process.exitCode = 1
  }
})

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
