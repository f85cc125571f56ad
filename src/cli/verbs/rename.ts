import { buildCommand, type Command } from '@stricli/core'
import type { Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { type JsonFlag, jsonFlag } from '../base/flags.ts'

export const rename: Command<Context> = buildCommand<JsonFlag, [name: string], Context>({
  docs: {
    brief: 'Rename this host',
    fullDescription:
      'The name changes in the mesh, in the private networks of this host and in the hosts files of their members. Addresses stay. A name that is in use is refused.'
  },
  parameters: {
    flags: jsonFlag,
    positional: { kind: 'tuple', parameters: [{ parse: String, placeholder: 'NAME', brief: 'The new name' }] }
  },
  async func({ json }, name) {
    await showProgress(this.service.rename({ name }), json === true, `renaming this host to ${name}`)
  }
})
