import { ViolinError } from '#core/base/errors.ts'
import { printJson, printLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { showProgress } from '#client/base/progress.ts'
import { resolvePart } from '#client/input/names.ts'
import { durationFlag, jetwayArgument, jsonFlag, listFlag } from '../base/flags.ts'

const actions = ['on', 'off', 'allow', 'forbid'] as const
type JetwayAction = (typeof actions)[number]

export const jetway: Command = defineCommand({
  docs: {
    brief: 'Connect a vLAN to the real network or disconnect it',
    customUsage: ['on|off NAME/JETWAY', 'allow|forbid OWNER'],
    fullDescription:
      'on and off open and close a jetway of your own VIOLIN. allow and forbid are for the operator of a host: they set whose jetways it accepts, by default none (docs/guides/jetway.md).'
  },
  flags: {
    timeout: durationFlag('Longest time to wait', '30s'),
    bridge: listFlag('BRIDGE', 'allow: a bridge that jetways may use'),
    reach: listFlag('NETWORK', 'allow: a network that jetways may reach, or `host`'),
    ...jsonFlag
  },
  positional: [
    {
      parse: parseAction,
      placeholder: 'WORD',
      brief: 'on, off, allow or forbid',
      proposeCompletions: () => [...actions]
    },
    { ...jetwayArgument, placeholder: 'WHAT', brief: 'A jetway as NAME/JETWAY, or an owner' }
  ],
  async func({ timeout, bridge = [], reach = [], json }, action, target) {
    if (action === 'on' || action === 'off') {
      const { violin, entity } = await resolvePart(this.service, target, 'jetway')
      const done = this.service.jetway({ violin, jetway: entity, open: action === 'on', timeoutMs: timeout })
      return showProgress(done, json === true, `${action === 'on' ? 'opening' : 'closing'} ${target}`)
    }
    const answer = await this.service.setJetwayPermission({
      owner: target,
      undo: action === 'forbid',
      bridges: bridge,
      reach
    })
    if (json === true) printJson(answer)
    else printLine(answer.text)
  }
})

function parseAction(text: string): JetwayAction {
  const word = actions.find((one) => one === text)
  if (word !== undefined) return word
  throw new ViolinError('usage', `${JSON.stringify(text)} is not one of ${actions.join(', ')}`, 'see --help')
}
