import { randomBytes } from 'node:crypto'
import { resolve } from 'node:path'
import { aborted } from 'node:util'
import type { Progress } from '#api/results.ts'
import { showProgress } from '#client/base/progress.ts'
import { removeOneOff, signalOneOff } from '#client/lifecycle/one-off.ts'
import { prepareApply, type PreparedApply } from '#client/lifecycle/source.ts'
import { runSession } from '#client/streams/session.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { SessionTarget } from '#core/base/session.ts'
import { oneOffName } from '#importer/formats/compose/choice.ts'
import { userFields } from '#library/exec.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { composeFlags, projectSettings } from '../base/compose-flags.ts'
import type { Context } from '../base/context.ts'
import {
  listFlag,
  pullFlag,
  switchFlag,
  textArgument,
  textFlag,
  topologyFlags,
  violinNameFlag,
  yesFlag
} from '../base/flags.ts'
import { lifecycleOf } from '../base/lifecycle.ts'
import { ensureHost } from '../base/setup.ts'
import { hasTerminal, runOnTerminal } from '../base/terminal.ts'
import { confirmPorts, outsideQuestion, writesQuestion } from '../host/confirm-access.ts'
import { confirmOtherLab } from './apply.ts'
import { isPassableName } from '#core/spec/service-words.ts'

const interruptedStatus = 130

export const oneOff: Command = defineCommand({
  docs: {
    brief: 'Run a command in a temporary machine of a Compose service',
    customUsage: ['[FLAG...] SERVICE [CMD...]'],
    fullDescription:
      "As `docker compose run --rm`: starts the dependencies of the service, and then a machine with its image, variables, volumes and networks, but without its ports. CMD replaces the service's `command:`. Exits with the status of the command."
  },
  flags: {
    file: listFlag('FILE', 'The Compose file (default: the one here)'),
    env: listFlag('NAME=VALUE', 'Set a variable of the command'),
    user: textFlag('USER', 'Run it as USER or USER:GROUP'),
    'no-tty': switchFlag('Use no terminal, even if this is one'),
    ...composeFlags,
    ...pullFlag,
    ...topologyFlags,
    ...violinNameFlag,
    ...yesFlag
  },
  aliases: { f: 'file', e: 'env', u: 'user', T: 'no-tty' },
  positional: {
    kind: 'array',
    parameter: textArgument('SERVICE', 'The service, and then the command'),
    minimum: 1
  },
  async func(
    { file: files = [], env = [], user, 'no-tty': noTty, pull, name, yes = false, set = [], ...flags },
    service,
    ...command
  ) {
    const [file] = files
    const entity = oneOffName(service, randomBytes(2).toString('hex'))
    const copy = { name: entity, command, user: userFields(user).user, variables: variablesOf(env) }
    const asking = { dir: this.dir, source: file, yes, json: false }
    let settingUp: Promise<void> | undefined
    const prepared = await prepareApply(this, file, {
      ...projectSettings({ ...flags, set: [...set, ...fileVariable(files)] }, [service]),
      choice: { services: [service], withoutDependencies: flags['no-deps'], oneOff: copy },
      pull,
      name,
      timeoutMs: undefined,
      follow: (rows) => showProgress(rows, false, ''),
      confirmOutside: outsideQuestion(asking),
      confirmWrites: writesQuestion(asking),
      setUp: () => (settingUp ??= ensureHost(this, { anyPort: true }))
    })
    const { request } = prepared
    const violin = request.topology.name
    await confirmPorts(asking, request.topology)
    if (!yes) await confirmOtherLab(this, request)
    process.exitCode = await runAndRemove(this, prepared, { violin, entity }, noTty !== true && hasTerminal())
  }
})

/** Returns the exit status. The first signal goes to the command, and any further one ends it. */
async function runAndRemove(
  context: Context,
  prepared: PreparedApply,
  machine: SessionTarget,
  onTerminal: boolean
): Promise<number> {
  const { service } = context
  const lifecycle = lifecycleOf(context)
  const ended = new AbortController()
  const { signal } = ended
  let passesSignal = false
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(name, () => {
      const end = (): void => ended.abort()
      if (passesSignal && name !== 'SIGHUP') signalOneOff(service, machine, name).catch(end)
      else end()
      passesSignal = false
    })
  // Other commands exit at once when their reader has gone.
  for (const stream of [process.stdout, process.stderr])
    stream.removeAllListeners('error').on('error', () => ended.abort())
  try {
    const rows = await prepared.apply(lifecycle, true, undefined)
    await Promise.race([
      showProgress(warningsOf(rows), false, `starting ${machine.entity}`),
      aborted(signal, ended)
    ])
    signal.throwIfAborted()
    passesSignal = true
    const request = { ...machine, argv: [], asService: true } as const
    const streams = { input: process.stdin, output: process.stdout, errors: process.stderr, signal }
    const running = onTerminal ? runOnTerminal(service, request) : runSession(service, request, streams)
    return await Promise.race([running, aborted(signal, ended).then(() => interruptedStatus)])
  } catch (error: unknown) {
    if (!signal.aborted) throw error
    return interruptedStatus
  } finally {
    await showProgress(
      warningsOf(removeOneOff(service, lifecycle, machine)),
      false,
      `removing ${machine.entity}`
    )
  }
}

/** As in Compose, a name alone passes the variable of the environment. */
function variablesOf(words: readonly string[]): Map<string, string> {
  return new Map(
    words.flatMap((word) => {
      const [, name = '', written] = /^([^=]*)(?:=([^]*))?$/.exec(word) ?? []
      if (!isPassableName(name))
        throw new ViolinError(
          'usage',
          `${JSON.stringify(name)} is not a variable name`,
          'write -e NAME=VALUE'
        )
      const value = written ?? process.env[name]
      return value === undefined ? [] : [[name, value] as const]
    })
  )
}

function fileVariable(files: readonly string[]): (readonly [string, string])[] {
  return files.length < 2 ? [] : [['COMPOSE_FILE', files.map((file) => resolve(file)).join(':')]]
}

/** The output belongs to the command. */
async function* warningsOf(rows: AsyncIterable<Progress>): AsyncGenerator<Progress> {
  for await (const row of rows) if (row.kind === 'warning' || row.kind === 'waiting') yield row
}
