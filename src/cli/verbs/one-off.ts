import { randomBytes } from 'node:crypto'
import { resolve } from 'node:path'
import { aborted } from 'node:util'
import type { Progress } from '#api/results.ts'
import { showProgress } from '#client/base/progress.ts'
import { removeOneOff } from '#client/lifecycle/one-off.ts'
import { prepareApply } from '#client/lifecycle/source.ts'
import { runSession } from '#client/streams/session.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { SessionRequest } from '#core/base/session.ts'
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
import { untilInterrupted } from '../base/interruption.ts'
import { lifecycleOf } from '../base/lifecycle.ts'
import { ensureHost } from '../base/setup.ts'
import { hasTerminal, runOnTerminal } from '../base/terminal.ts'
import { confirmPorts, outsideQuestion, writesQuestion } from '../host/confirm-access.ts'
import { confirmOtherLab } from './apply.ts'
import { isPassableName } from '#core/spec/service-words.ts'

const interruptedStatus = 130

export const oneOff: Command = defineCommand({
  docs: {
    brief: 'Run a command in a new machine of a Compose service, and remove that',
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
    const lifecycle = lifecycleOf(this)
    using interrupted = untilInterrupted()
    const { signal } = interrupted
    try {
      const rows = await prepared.apply(lifecycle, true, undefined)
      await Promise.race([showProgress(warningsOf(rows), false, `starting ${entity}`), aborted(signal, this)])
      process.exitCode = await run(
        this,
        { violin, entity, argv: [], asService: true },
        noTty !== true,
        signal
      )
    } catch (error: unknown) {
      if (!signal.aborted) throw error
      process.exitCode = interruptedStatus
    } finally {
      await showProgress(
        warningsOf(removeOneOff(this.service, lifecycle, violin, entity)),
        false,
        `removing ${entity}`
      )
    }
  }
})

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

function run(
  { service }: Context,
  request: SessionRequest,
  wantsTerminal: boolean,
  signal: AbortSignal
): Promise<number> {
  signal.throwIfAborted()
  if (wantsTerminal && hasTerminal()) return runOnTerminal(service, request)
  return runSession(service, request, {
    input: process.stdin,
    output: process.stdout,
    errors: process.stderr,
    signal
  })
}
