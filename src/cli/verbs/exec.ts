import type { Readable } from 'node:stream'
import { isatty } from 'node:tty'
import { waitForPass } from '#client/lab-folder/pass-requests.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { describeMissing, lackScript, notFoundStatus } from '#core/run/missing-program.ts'
import { reportLine } from '#terminal/print.ts'
import { type Command, defineCommand, type FlagsOf } from '../base/command.ts'
import { reportError } from '../base/context.ts'
import { resolvePart } from '#client/input/names.ts'
import { execIn, type Machine, userFields } from '#library/exec.ts'
import { unreachableStatus } from '#client/streams/session.ts'
import { hasTerminal, runOnTerminal } from '../base/terminal.ts'
import { entityArgument, switchFlag, textFlag } from '../base/flags.ts'

const explainTimeoutMs = 5_000

const execFlags = {
  interactive: switchFlag('Pass on what is typed at the terminal'),
  tty: switchFlag('Run it on a terminal, if this is one (Ctrl-] leaves)'),
  'no-input': switchFlag('Read no standard input'),
  user: textFlag('USER', 'Run it as USER or USER:GROUP (default: root, but in a service its own user)')
}
type Flags = FlagsOf<typeof execFlags>

export const exec: Command = defineCommand({
  docs: {
    brief: 'Run a command in a machine',
    customUsage: ['[-i | -it | -n] [--user USER] NAME/MACHINE [--] CMD...'],
    fullDescription:
      'Runs a command in a machine, whichever host runs it. The command gets piped standard input, but what is typed only with -i. Without `--`, all words after the first one of CMD belong to it, except --dir and --debug. A command that has a `--` of its own needs one before it. Use -n in a loop that reads lines: `while read h; do violin exec -n net/$h -- uptime; done`. Exits with the status of the command; 125: machine not reached, 126: not executable, 127: not found.'
  },
  flags: execFlags,
  aliases: { i: 'interactive', t: 'tty', n: 'no-input' },
  positional: { kind: 'array', parameter: entityArgument, minimum: 1 },
  async func(flags, target = '', ...argv) {
    const input = inputOf(flags)
    const onTerminal = flags.tty === true && flags['no-input'] !== true && hasTerminal()
    if (argv.length === 0 && !onTerminal)
      throw new ViolinError('usage', 'no command given', `add one, or open a shell: violin console ${target}`)
    try {
      const { violin, entity } = await resolvePart(this.service, target)
      const { user } = flags
      const options = { user, input, stdout: process.stdout, stderr: process.stderr, check: false }
      await waitForPass(this.dir, violin)
      process.exitCode = onTerminal
        ? await runOnTerminal(this.service, { violin, entity, argv, ...userFields(user) })
        : (await execIn({ service: this.service, violin, entity }, argv, options)).status
      await waitForPass(this.dir, violin)
      if (process.exitCode === notFoundStatus && argv[0] !== undefined)
        await explainNotFound({ service: this.service, violin, entity }, argv[0])
    } catch (error: unknown) {
      reportError(error, this.debug)
      process.exitCode = errorData(error).code === 'usage' ? 2 : unreachableStatus
    }
  }
})

async function explainNotFound(machine: Machine, program: string): Promise<void> {
  const options = { check: false, timeoutMs: explainTimeoutMs }
  // The status of the command stays, even if its machine has ended since.
  const lack = await execIn(machine, ['/bin/sh', '-c', lackScript, 'sh', program], options).catch(() => null)
  const text = describeMissing(lack?.stdout ?? '', program, machine.entity)
  if (text !== null) reportLine(text)
}

/**
 * Returns the input of the command. Reads a terminal only with `-i`, because the command would otherwise consume lines
 * typed for the shell. Throws ViolinError `usage`.
 */
function inputOf({ interactive = false, 'no-input': none = false }: Flags): Readable | null {
  if (interactive && none) throw new ViolinError('usage', '-i and -n exclude each other', 'use one of them')
  return none || (isatty(0) && !interactive) ? null : process.stdin
}
