import { type Command, defineCommand } from '../base/command.ts'
import { showProgress } from '#client/base/progress.ts'
import { jsonFlag, textArgument } from '../base/flags.ts'

export const rename: Command = defineCommand({
  docs: {
    brief: 'Rename this host',
    fullDescription:
      'The name changes in the mesh, in the private networks of this host and in the hosts files of their members. Addresses stay. A name that is in use is refused.'
  },
  flags: jsonFlag,
  positional: [textArgument('NAME', 'The new name')],
  async func({ json }, name) {
    await showProgress(this.service.rename({ name }), json === true, `renaming this host to ${name}`)
  }
})
