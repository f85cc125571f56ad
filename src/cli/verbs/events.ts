import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { emphasis, printJson, printLine } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { type JsonFlag, jsonFlag, violinArgument } from './common.ts'

interface Flags extends JsonFlag {
  readonly follow?: boolean
}

export const events: Command<Context> = buildCommand<Flags, [name?: string], Context>({
  docs: { brief: 'Show the events of this host, or of one VIOLIN on all hosts' },
  parameters: {
    flags: {
      follow: {
        kind: 'boolean',
        optional: true,
        withNegated: false,
        brief: 'Print new events as they happen'
      },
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
    for await (const row of this.service.events({
      follow,
      ...(name === undefined ? {} : { violin: name })
    })) {
      if (json === true) printJson(row)
      else {
        const origin = row.host ?? row.violin
        printLine(emphasis('dim', row.at), `  ${origin === null ? '' : `${origin}: `}${row.text}`)
      }
    }
  }
})
