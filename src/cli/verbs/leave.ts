import { type Command, defineCommand } from '../base/command.ts'
import { confirm } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { isMember } from '#client/base/systemd.ts'
import { jsonFlag, noTrashFlag, yesFlag } from '../base/flags.ts'
import { lifecycleOf } from '../base/lifecycle.ts'
import { ensureDaemon, findDaemon } from '../base/setup.ts'

export const leave: Command = defineCommand({
  docs: {
    brief: 'Move all machines to other hosts, then leave the mesh',
    fullDescription:
      'Starts the daemon if none runs. Fails while machines run here that cannot move, or while this host is the only owner of a VIOLIN. --yes stops these machines and deletes these VIOLINs. The owner keys stay in the folder.'
  },
  flags: { ...noTrashFlag, ...yesFlag, ...jsonFlag },
  async func({ yes = false, 'no-trash': noTrash, json = false }) {
    const isStopped = isMember(this.dir) && (await findDaemon(this)) === null
    const { name } = await (isStopped ? runDaemonTask('folder', this.dir, {}) : this.service.about({}))
    await confirm(`remove ${name ?? 'this host'} from its mesh for good?`, yes)
    if (isStopped) await ensureDaemon(this)
    await showProgress(
      await lifecycleOf(this).leave({ stop: yes, ...(noTrash === true && { trash: false }) }),
      json,
      `moving machines to other hosts`
    )
  }
})
