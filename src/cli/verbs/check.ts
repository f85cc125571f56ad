import { ViolinError } from '#core/base/errors.ts'
import { formatJunit } from '#core/checks/junit.ts'
import { type CheckReport, maxDeadlineMs } from '#core/spec/check.ts'
import { print, printJson, printLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { parseDuration } from '#client/base/duration.ts'
import { writeUserFile } from '#client/base/user-file.ts'
import { readChecksFile } from '#client/input/checks-file.ts'
import { resolveViolin } from '#client/input/names.ts'
import {
  jsonFlag,
  optionalArgument,
  parsedFlag,
  textFlag,
  topologyFlags,
  violinArgument
} from '../base/flags.ts'

export const check: Command = defineCommand({
  docs: {
    brief: 'Test a running VIOLIN against its checks',
    fullDescription:
      'Runs the `checks:` with which this host applied the VIOLIN, or those of a file. Each is retried until its deadline. The exit status is 1 unless all have passed. Only owners and operators of the VIOLIN may check it.'
  },
  flags: {
    ...jsonFlag,
    junit: textFlag('FILE', 'Also write the results as JUnit XML'),
    deadline: parsedFlag('TIME', 'Shorten longer deadlines; 0s tries each check once', (text) =>
      Math.min(parseDuration(text), maxDeadlineMs)
    ),
    set: topologyFlags.set
  },
  positional: [{ ...violinArgument, parse: String }, optionalArgument('FILE', 'A file with `checks:`')],
  async func({ json, junit, deadline, set = [] }, name, named) {
    if (set.length > 0 && named === undefined)
      throw new ViolinError('usage', '--set needs a file with checks', 'write violin check NAME FILE --set …')
    const violin = await resolveViolin(this.service, name)
    const file = named ?? (violin === name ? undefined : name)
    const report = await this.service.check({
      violin,
      ...(file === undefined ? {} : { checks: readChecksFile(file, { variables: new Map(set) }) }),
      ...(deadline === undefined ? {} : { maxDeadlineMs: deadline })
    })
    if (json === true) printJson(report)
    else printReport(report)
    if (junit !== undefined) await writeUserFile(junit, formatJunit(report))
    if (!report.passed) process.exitCode = 1
  }
})

function printReport({ results, points, maxPoints }: CheckReport): void {
  const rows = results.flatMap((one) => [
    [one.name, one.status, `${one.points}/${one.maxPoints}`, one.detail],
    ...(one.hint === null ? [] : [one.hint.trim()])
  ])
  print(table(['check', 'result', 'points', 'detail'], rows))
  const passed = results.filter(({ status }) => status === 'passed').length
  printLine(`${passed} of ${results.length} checks passed; ${points} of ${maxPoints} points`)
}
