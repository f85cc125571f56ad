import { type Command, defineCommand } from '../base/command.ts'
import { confirmingDiscard } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { durationFlag, jsonFlag, switchFlag, yesFlag } from '../base/flags.ts'
import { lifecycleOf } from '../base/lifecycle.ts'

export const drain: Command = defineCommand({
  docs: {
    brief: 'Move all machines to other hosts and accept no new ones',
    fullDescription:
      'Each machine starts on the next host that may run it, and then stops here. Machines that cannot move are listed and stay.'
  },
  flags: {
    off: switchFlag('Accept machines again'),
    ...yesFlag,
    timeout: durationFlag('Longest time to wait', '120s'),
    ...jsonFlag
  },
  async func({ off = false, yes = false, timeout, json = false }) {
    await confirmingDiscard(yes, async (permission) =>
      showProgress(
        await lifecycleOf(this).drain({ off, timeoutMs: timeout, ...permission }),
        json,
        off ? 'ending the drain' : 'moving machines to other hosts'
      )
    )
  }
})
