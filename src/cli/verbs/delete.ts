import { warnOfFullTrash } from '#client/base/trash-notice.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { durationFlag, jsonFlag, noTrashFlag, violinArgument, yesFlag } from '../base/flags.ts'
import { lifecycleOf } from '../base/lifecycle.ts'

export const deleteVerb: Command = defineCommand({
  docs: { brief: 'Delete a VIOLIN from all hosts' },
  flags: { ...noTrashFlag, ...yesFlag, timeout: durationFlag('Longest time to wait', '60s'), ...jsonFlag },
  positional: [violinArgument],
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
