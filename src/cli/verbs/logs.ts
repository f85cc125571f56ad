import { once } from 'node:events'
import type { LogLine } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { printableLines } from '#core/base/printable.ts'
import { reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { untilInterrupted } from '../base/interruption.ts'
import { type LogOptions, printDaemonLog } from '../host/daemon-log.ts'
import { resolveViolinOrEntity } from '#client/input/names.ts'
import { defaultLogLines, readLogs } from '#client/streams/machine-log.ts'
import { entityArgument, switchFlag } from '../base/flags.ts'

export const logs: Command = defineCommand({
  docs: {
    brief: 'Print the log of the daemon, or the output of machines',
    fullDescription:
      'Without an argument, prints the log of the daemon, also if systemd runs it. For a machine on any host, prints the output of its program, its `run:` script and its services, also from before a restart. For a VIOLIN, prints the lines of all its machines in the order of their times.'
  },
  flags: {
    follow: switchFlag('Print new lines until Ctrl-C'),
    tail: {
      kind: 'parsed',
      parse: parseCount,
      default: String(defaultLogLines),
      placeholder: 'N',
      brief: 'Lines from the end of each log'
    },
    timestamps: switchFlag('Begin each line of a machine with its time')
  },
  aliases: { f: 'follow', n: 'tail', t: 'timestamps' },
  positional: [
    {
      ...entityArgument,
      placeholder: 'NAME[/MACHINE]',
      brief: 'A machine, or a whole VIOLIN',
      optional: true
    }
  ],
  async func({ follow = false, tail, timestamps = false }, target) {
    using interruption = untilInterrupted()
    const options = { lines: tail, follow, signal: interruption.signal }
    try {
      if (target === undefined) process.exitCode = await printDaemonLog(this, options)
      else await printMachineLogs(this, target, options, timestamps)
    } catch (error: unknown) {
      if (!interruption.signal.aborted) throw error
    }
  }
})

async function printMachineLogs(
  { service }: Context,
  target: string,
  { lines: tail, follow, signal }: LogOptions,
  withTimes: boolean
): Promise<void> {
  const { violin, entity: machine } = await resolveViolinOrEntity(service, target)
  const query = { violin, ...(machine !== undefined && { machine }), tail, follow }
  const format = (line: LogLine): string =>
    `${withTimes ? `${line.at} ` : ''}${machine === undefined ? `${line.machine} | ` : ''}${line.text}\n`
  let count = 0
  for await (const lines of readLogs(service, query, signal)) {
    count += lines.length
    if (!process.stdout.write(printableLines(lines.map(format).join(''))))
      await once(process.stdout, 'drain', { signal })
  }
  if (count === 0 && tail > 0 && !follow) reportLine(`${target} has printed nothing`)
}

function parseCount(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text)
  throw new ViolinError('usage', `${JSON.stringify(text)} is not a number of lines`, 'write it as 50')
}
