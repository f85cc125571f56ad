import { ViolinError } from '#core/base/errors.ts'
import { emphasis, paragraph, print, printJson, printLine, styled } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { jsonFlag, violinArgument, switchFlag } from '../base/flags.ts'

export const events: Command = defineCommand({
  docs: { brief: 'Show the events of this host, or of one VIOLIN on all hosts' },
  flags: {
    follow: switchFlag('Print new events as they happen'),
    ...jsonFlag
  },
  aliases: { f: 'follow' },
  positional: [{ ...violinArgument, optional: true }],
  async func({ follow = false, json }, name) {
    if (follow && name !== undefined)
      throw new ViolinError(
        'usage',
        '--follow works only for the events of this host',
        'omit the name or --follow'
      )
    let day = ''
    for await (const row of this.service.events({
      follow,
      ...(name === undefined ? {} : { violin: name })
    })) {
      if (json === true) printJson(row)
      else {
        const origin = row.host ?? row.violin
        // A terminal gets the local time, and the date only when it changes.
        const [date = '', time = row.at] = process.stdout.isTTY ? localTime(row.at) : []
        if (date !== day) printLine(emphasis('bold', (day = date)))
        const text = `${origin === null ? '' : `${origin}: `}${row.text}`
        print(styled(emphasis('dim', time), '  ', paragraph(text, process.stdout, time.length + 2)))
      }
    }
  }
})

/** Returns the date and the time of day, with milliseconds. */
function localTime(at: string): readonly string[] {
  const time = new Date(at)
  if (Number.isNaN(time.getTime())) return []
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, -1).split('T')
}
