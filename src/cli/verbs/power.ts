import { buildCommand, type Command, type TypedPositionalParameters } from '@stricli/core'
import { withProgressLine } from '#terminal/progress-line.ts'
import { printJson, printLine } from '#terminal/print.ts'
import { confirm, type Context } from '../base/context.ts'
import { parseTarget } from '../streams/session.ts'
import { durationFlag, entityArgument, type JsonFlag, jsonFlag, yesFlag } from './common.ts'

interface Flags extends JsonFlag {
  readonly timeout: number
}

interface Step {
  readonly on: boolean
  readonly reset?: true
}

const flags = { timeout: durationFlag('Longest time to wait', '120s'), ...jsonFlag }
const positional: TypedPositionalParameters<[target: string], Context> = {
  kind: 'tuple',
  parameters: [entityArgument]
}

export const stop: Command<Context> = powerCommand('Stop an entity; it keeps its host and addresses', [
  { on: false }
])
export const start: Command<Context> = powerCommand('Start a stopped entity', [{ on: true }])
export const restart: Command<Context> = powerCommand(
  'Restart an entity; without `keep:` it loses its files',
  [{ on: false }, { on: true }]
)

export const reset: Command<Context> = buildCommand<
  Flags & { readonly yes?: boolean },
  [target: string],
  Context
>({
  docs: { brief: 'Delete the files of an entity and start it from its image' },
  parameters: { flags: { ...yesFlag, ...flags }, positional },
  async func({ yes = false, ...others }, target) {
    parseTarget(target)
    await confirm(`delete all changed files of ${target}?`, yes)
    await switchPower(this, target, [{ on: false, reset: true }, { on: true }], others)
  }
})

function powerCommand(brief: string, steps: readonly Step[]): Command<Context> {
  return buildCommand<Flags, [target: string], Context>({
    docs: { brief },
    parameters: { flags, positional },
    func(given, target) {
      return switchPower(this, target, steps, given)
    }
  })
}

/** Stops or starts an entity, or both in order. */
async function switchPower(
  { service }: Context,
  target: string,
  steps: readonly Step[],
  { timeout, json }: Flags
): Promise<void> {
  const { violin, entity } = parseTarget(target)
  const deadline = performance.now() + timeout
  let version = 0
  for (const step of steps) {
    const timeoutMs = Math.max(0, Math.ceil(deadline - performance.now()))
    const change = service.power({ violin, entity, ...step, timeoutMs })
    version = (await withProgressLine(`${step.on ? 'starting' : 'stopping'} ${target}`, change)).version
  }
  const state = steps.at(-1)?.on === true ? 'running' : 'stopped'
  if (json === true) return printJson({ violin, entity, state, version })
  printLine(`${target} is ${state} (version ${version})`)
}
