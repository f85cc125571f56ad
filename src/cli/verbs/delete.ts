import { buildCommand, type Command } from '@stricli/core'
import { warnOfFullTrash } from '#client/base/trash-notice.ts'
import { confirm, type Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import {
  durationFlag,
  type JsonFlag,
  jsonFlag,
  type NoTrashFlag,
  noTrashFlag,
  violinArgument,
  yesFlag
} from '../base/flags.ts'
import { lifecycleOf } from '../base/lifecycle.ts'

interface Flags extends JsonFlag, NoTrashFlag {
  readonly yes?: boolean
  readonly timeout: number
}

export const deleteVerb: Command<Context> = buildCommand<Flags, [name: string], Context>({
  docs: { brief: 'Delete a VIOLIN from all hosts' },
  parameters: {
    flags: { ...noTrashFlag, ...yesFlag, timeout: durationFlag('Longest time to wait', '60s'), ...jsonFlag },
    positional: { kind: 'tuple', parameters: [violinArgument] }
  },
  async func({ yes = false, 'no-trash': noTrash, timeout, json = false }, name) {
    if (noTrash !== true) await warnOfFullTrash(this.service, { violin: name })
    await confirm(`delete ${name} and all files in its machines?`, yes)
    await showProgress(
      await lifecycleOf(this).delete({ name, timeoutMs: timeout, ...(noTrash === true && { trash: false }) }),
      json,
      `deleting ${name}`
    )
  }
})
