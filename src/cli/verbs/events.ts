import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { emphasis, paragraph, print, printJson, printLine, styled } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { type JsonFlag, jsonFlag, violinArgument, switchFlag } from '../base/flags.ts'

interface Flags extends JsonFlag {
  readonly follow?: boolean
}

export const events: Command<Context> = buildCommand<Flags, [name?: string], Context>({
  docs: { brief: 'Show the events of this host, or of one VIOLIN on all hosts' },
  parameters: {
    flags: {
      follow: switchFlag('Print new events as they happen'),
      ...jsonFlag
    },
    aliases: { f: 'follow' },
    positional: { kind: 'tuple', parameters: [{ ...violinArgument, optional: true }] }
  },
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
