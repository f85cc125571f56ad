import { printJson, printLine, reportParagraph } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { jsonFlag, switchFlag, textArgument, yesFlag } from '../base/flags.ts'
import { reportLeftBehind } from './revoke.ts'

export const refuse: Command = defineCommand({
  docs: {
    brief: "Block or unblock an owner's VIOLINs on this host",
    fullDescription:
      'With --everywhere, an admin revokes the owner key in the whole mesh for good. Its VIOLINs end, unless they have another owner.'
  },
  flags: {
    undo: switchFlag('Unblock the owner on this host'),
    everywhere: switchFlag('Revoke the owner key in the whole mesh (admins)'),
    ...yesFlag,
    ...jsonFlag
  },
  positional: [textArgument('OWNER', 'An owner key, or a host or VIOLIN of the owner')],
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
