import { Lifecycle, type PowerRequest } from '#client/lifecycle/lifecycle.ts'
import { ViolinError } from '#core/base/errors.ts'
import { ProgressLine } from '#terminal/progress-line.ts'
import { line, printJson, printLine } from '#terminal/print.ts'
import { warnOfFullTrash } from '#client/base/trash-notice.ts'
import { type Command, defineCommand, type FlagsOf } from '../base/command.ts'
import { confirm, type Context } from '../base/context.ts'
import { ownMachines, resolvePart, resolveViolinOrEntity, type Target } from '#client/input/names.ts'
import { durationFlag, entityArgument, jsonFlag, noTrashFlag, yesFlag } from '../base/flags.ts'

const activities = { stop: 'stopping', start: 'starting', restart: 'restarting' } as const

type Action = keyof typeof activities

const flags = { ...yesFlag, timeout: durationFlag('Longest time to wait', '120s'), ...jsonFlag }
type Flags = FlagsOf<typeof flags>

export const stop: Command = powerCommand('Stop a machine or a VIOLIN; hosts and addresses stay', 'stop')
export const start: Command = powerCommand('Start a stopped machine or VIOLIN', 'start')
export const restart: Command = powerCommand(
  'Restart a machine or a VIOLIN; only `keep:` keeps files',
  'restart'
)

export const reset: Command = defineCommand({
  docs: { brief: 'Delete the files of a machine and start it from its image' },
  flags: { ...noTrashFlag, ...flags },
  positional: [entityArgument],
  async func({ yes = false, 'no-trash': noTrash, ...others }, text) {
    const target = await resolvePart(this.service, text)
    if (noTrash !== true)
      await warnOfFullTrash(this.service, {
        violin: target.violin,
        only: { kind: 'kept', name: target.entity }
      })
    await confirm(`delete all changed files of ${target.violin}/${target.entity}?`, yes)
    await switchEntity(
      this,
      { ...target, reset: true, ...(noTrash === true && { trash: false }) },
      'restart',
      others
    )
  }
})

function powerCommand(brief: string, action: Action): Command {
  const parameter = {
    ...entityArgument,
    placeholder: 'NAME[/MACHINE]',
    brief: 'A machine, or all machines of a VIOLIN'
  }
  return defineCommand({
    docs: { brief },
    flags,
    positional: [parameter],
    async func(given, text) {
      const { violin, entity } = await resolveViolinOrEntity(this.service, text)
      if (entity === undefined) return switchViolin(this, violin, action, given)
      return switchEntity(this, { violin, entity }, action, given)
    }
  })
}

async function switchEntity(
  context: Context,
  target: Target & Pick<PowerRequest, 'reset' | 'trash'>,
  action: Action,
  { timeout, json }: Flags
): Promise<void> {
  const { violin, entity } = target
  const { state, version } = await switchPower(context, action, { ...target, timeoutMs: timeout })
  if (json === true) return printJson({ violin, entity, state, version })
  printLine(`${violin}/${entity} is ${state} (version ${version})`)
}

/** Switches all machines. Jetways, attached hosts and the machines of other owners stay as they are. */
async function switchViolin(
  context: Context,
  violin: string,
  action: Action,
  { timeout, json, yes = false }: Flags
): Promise<void> {
  const show = await context.service.show({ name: violin, here: true })
  const entities = ownMachines(show).map(({ name }) => name)
  if (entities.length === 0)
    throw new ViolinError(
      'refused',
      `${show.name} has no machines that this host can switch`,
      `see \`violin show ${violin}\``
    )
  if (action !== 'start')
    await confirm(
      `stop all ${entities.length} machines of ${show.name}? Without \`keep:\` their changed files go to the trash.`,
      yes
    )
  const entity = entities.length === 1 ? (entities[0] as string) : entities
  const { state, version } = await switchPower(context, action, { violin, entity, timeoutMs: timeout })
  if (json === true) return printJson({ violin, entities, state, version })
  printLine(
    `${show.name}: ${entities.length === 1 ? '1 machine is' : `${entities.length} machines are`} ${state} (version ${version})`
  )
}

async function switchPower(
  { service, dir }: Context,
  action: Action,
  request: PowerRequest
): Promise<{ readonly state: string; readonly version: number }> {
  const { violin, entity } = request
  using progress = new ProgressLine(
    `${activities[action]} ${violin}${typeof entity === 'string' ? `/${entity}` : ''}`
  )
  const lifecycle = new Lifecycle({ service, dir, notify: (text) => progress.report(line(text)) })
  return { state: action === 'stop' ? 'stopped' : 'running', version: await lifecycle[action](request) }
}
