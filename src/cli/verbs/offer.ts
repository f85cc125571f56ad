import { buildCommand, type Command } from '@stricli/core'
import type { Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { resolvePart } from '#client/input/names.ts'
import { type JsonFlag, jsonFlag, lanArgument, switchFlag, memberArgument } from '../base/flags.ts'

interface Flags extends JsonFlag {
  readonly to: string
  readonly withdraw?: boolean
}

export const offer: Command<Context> = buildCommand<Flags, [target: string], Context>({
  docs: {
    brief: 'Let another owner connect hosts to a vLAN',
    fullDescription:
      'The other owner then runs `violin attach NAME/LAN` on that host. --withdraw ends the offer and disconnects those hosts.'
  },
  parameters: {
    flags: {
      to: { kind: 'parsed', ...memberArgument, brief: 'The host of the other owner' },
      withdraw: switchFlag('End the offer'),
      ...jsonFlag
    },
    positional: { kind: 'tuple', parameters: [lanArgument] }
  },
  async func({ to, withdraw = false, json }, target) {
    const { violin, entity: lan } = await resolvePart(this.service, target, 'vLAN')
    const offering = this.service.offer({ violin, lan, to, withdraw })
    await showProgress(
      offering,
      json === true,
      `${withdraw ? 'withdrawing the offer of' : 'offering'} ${target}`
    )
  }
})
