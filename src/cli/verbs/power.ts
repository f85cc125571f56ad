import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { printJson, printLine, reportLine } from '#terminal/print.ts'
import { confirm, type Context } from '../base/context.ts'
import { ownMachines, resolvePart, resolveViolinOrEntity, type Target } from '#client/input/names.ts'
import { RunningLab } from '#client/lab-folder/running-lab.ts'
import {
  durationFlag,
  entityArgument,
  type JsonFlag,
  jsonFlag,
  type NoTrashFlag,
  noTrashFlag,
  yesFlag
} from '../base/flags.ts'

interface Flags extends JsonFlag {
  readonly timeout: number
  readonly yes?: boolean
}

interface Step {
  readonly on: boolean
  readonly reset?: true
  readonly trash?: boolean
}

const flags = { timeout: durationFlag('Longest time to wait', '120s'), ...jsonFlag }
export const stop: Command<Context> = powerCommand('Stop an entity or a VIOLIN; hosts and addresses stay', [
  { on: false }
])
export const start: Command<Context> = powerCommand('Start a stopped entity or VIOLIN', [{ on: true }])
export const restart: Command<Context> = powerCommand(
  'Restart an entity or a VIOLIN; only `keep:` keeps files',
  [{ on: false }, { on: true }]
)

export const reset: Command<Context> = buildCommand<Flags & NoTrashFlag, [target: string], Context>({
  docs: { brief: 'Delete the files of an entity and start it from its image' },
  parameters: {
    flags: { ...noTrashFlag, ...yesFlag, ...flags },
    positional: { kind: 'tuple', parameters: [entityArgument] }
  },
  async func({ yes = false, 'no-trash': noTrash, ...others }, text) {
    const target = await resolvePart(this.service, text)
    await confirm(`delete all changed files of ${target.violin}/${target.entity}?`, yes)
    await switchEntity(
      this,
      target,
      [{ on: false, reset: true, ...(noTrash === true && { trash: false }) }, { on: true }],
      others
    )
  }
})

function powerCommand(brief: string, steps: readonly Step[]): Command<Context> {
  const parameter = {
    ...entityArgument,
    placeholder: 'NAME[/ENTITY]',
    brief: 'An entity, or all machines of a VIOLIN'
  }
  return buildCommand<Flags, [target: string], Context>({
    docs: { brief },
    parameters: { flags: { ...yesFlag, ...flags }, positional: { kind: 'tuple', parameters: [parameter] } },
    async func(given, text) {
      const { violin, entity } = await resolveViolinOrEntity(this.service, text)
      if (entity === undefined) return switchViolin(this, violin, steps, given)
      return switchEntity(this, { violin, entity }, steps, given)
    }
  })
}

async function switchEntity(
  context: Context,
  { violin, entity }: Target,
  steps: readonly Step[],
  { timeout, json }: Flags
): Promise<void> {
  const { state, version } = await switchPower(context, violin, [entity], steps, timeout)
  if (json === true) return printJson({ violin, entity, state, version })
  printLine(`${violin}/${entity} is ${state} (version ${version})`)
}

/** Switches all machines. Jetways, attached hosts and the machines of other owners stay as they are. */
async function switchViolin(
  context: Context,
  violin: string,
  steps: readonly Step[],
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
  if (steps.some(({ on }) => !on))
    await confirm(
      `stop all ${entities.length} machines of ${show.name}? Without \`keep:\` they lose their files.`,
      yes
    )
  const { state, version } = await switchPower(context, violin, entities, steps, timeout)
  if (json === true) return printJson({ violin, entities, state, version })
  printLine(
    `${show.name}: ${entities.length === 1 ? '1 machine is' : `${entities.length} machines are`} ${state} (version ${version})`
  )
}

/** Stops or starts entities, or both in order. */
async function switchPower(
  { service, dir }: Context,
  violin: string,
  entities: readonly string[],
  steps: readonly Step[],
  timeout: number
): Promise<{ readonly state: string; readonly version: number }> {
  const lab = await RunningLab.open(service, violin)
  if (steps.some(({ on }) => !on)) await lab.prepareStop(entities)
  if (steps.some(({ on }) => on)) lab.keepInSync(dir)
  const deadline = performance.now() + timeout
  let version = 0
  const entity = entities.length === 1 ? (entities[0] as string) : entities
  const what = entities.length === 1 ? `${violin}/${entities[0]}` : violin
  for (const step of steps) {
    const timeoutMs = Math.max(0, Math.ceil(deadline - performance.now()))
    const switching = service.power({ violin, entity, ...step, timeoutMs }).catch((error: unknown) => {
      if (step === steps.at(-1) || !(error instanceof ViolinError) || error.code !== 'timeout') throw error
      const remedy = `it stops once its hosts are reachable, and stays stopped until: violin start ${what}`
      throw new ViolinError('timeout', error.message, remedy)
    })
    const done = await withProgressLine(`${step.on ? 'starting' : 'stopping'} ${what}`, switching)
    for (const warning of done.warnings ?? []) reportLine(warning)
    version = done.version
  }
  return { state: steps.at(-1)?.on === true ? 'running' : 'stopped', version }
}
