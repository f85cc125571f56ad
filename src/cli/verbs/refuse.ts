import { buildCommand, type Command } from '@stricli/core'
import { printJson, printLine, reportParagraph } from '#terminal/print.ts'
import { confirm, type Context } from '../base/context.ts'
import { type JsonFlag, jsonFlag, switchFlag, yesFlag } from '../base/flags.ts'
import { reportLeftBehind } from './revoke.ts'

interface Flags extends JsonFlag {
  readonly undo?: boolean
  readonly everywhere?: boolean
  readonly yes?: boolean
}

export const refuse: Command<Context> = buildCommand<Flags, [owner: string], Context>({
  docs: {
    brief: "Block or unblock an owner's VIOLINs on this host",
    fullDescription:
      'With --everywhere, an admin revokes the owner key in the whole mesh for good. Its VIOLINs end, unless they have another owner.'
  },
  parameters: {
    flags: {
      undo: switchFlag('Unblock the owner on this host'),
      everywhere: switchFlag('Revoke the owner key in the whole mesh (admins)'),
      ...yesFlag,
      ...jsonFlag
    },
    positional: {
      kind: 'tuple',
      parameters: [
        {
          parse: String,
          placeholder: 'OWNER',
          brief: 'An owner key, or a host or VIOLIN of the owner'
        }
      ]
    }
  },
  async func({ undo = false, everywhere = false, yes = false, json }, owner) {
    if (!undo)
      await confirm(
        everywhere
          ? `revoke the owner of ${owner} in the whole mesh for good?`
          : `stop everything of the owner of ${owner} on this host?`,
        yes
      )
    const done = await this.service.refuse({ owner, undo, everywhere })
    if (json === true) return printJson(done)
    reportLeftBehind(done.leftBehind ?? [], 'this stays in')
    for (const warning of done.warnings ?? []) reportParagraph(warning)
    printLine(done.text)
  }
})
