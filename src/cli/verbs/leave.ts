import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { jsonFlag, noTrashFlag, yesFlag } from '../base/flags.ts'
import { lifecycleOf } from '../base/lifecycle.ts'

export const leave: Command = defineCommand({
  docs: {
    brief: 'Move all machines to other hosts, then leave the mesh',
    fullDescription:
      'Fails while machines run here that cannot move, or while this host is the only owner of a VIOLIN. --yes stops these machines and deletes these VIOLINs. The owner keys stay in the folder.'
  },
  flags: { ...noTrashFlag, ...yesFlag, ...jsonFlag },
  async func({ yes = false, 'no-trash': noTrash, json = false }) {
    const { name } = await this.service.about({})
    await confirm(`remove ${name} from its mesh for good?`, yes)
    await showProgress(
      await lifecycleOf(this).leave({ stop: yes, ...(noTrash === true && { trash: false }) }),
      json,
      `moving machines to other hosts`
    )
  }
})
