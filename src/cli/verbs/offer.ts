import { type Command, defineCommand } from '../base/command.ts'
import { showProgress } from '#client/base/progress.ts'
import { resolvePart } from '#client/input/names.ts'
import { jsonFlag, lanArgument, switchFlag, memberArgument } from '../base/flags.ts'

export const offer: Command = defineCommand({
  docs: {
    brief: 'Let another owner connect hosts to a vLAN',
    fullDescription:
      'The other owner then runs `violin attach NAME/LAN` on that host. --withdraw ends the offer and disconnects those hosts. In a private network with --approve, an offer approves a host, and --withdraw refuses its request.'
  },
  flags: {
    to: { kind: 'parsed', ...memberArgument, brief: 'The host of the other owner' },
    withdraw: switchFlag('End the offer, or refuse a request to join'),
    ...jsonFlag
  },
  positional: [lanArgument],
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
