import type { Readable } from 'node:stream'
import { isatty } from 'node:tty'
import { buildCommand, type Command } from '@stricli/core'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { type Context, reportError } from '../base/context.ts'
import { unreachableStatus, parseTarget, runSession } from '../streams/session.ts'
import { entityArgument } from './common.ts'

interface Flags {
  readonly interactive?: boolean
  readonly 'no-input'?: boolean
}

const flag = (brief: string): { kind: 'boolean'; optional: true; withNegated: false; brief: string } => ({
  kind: 'boolean',
  optional: true,
  withNegated: false,
  brief
})

export const exec: Command<Context> = buildCommand<Flags, string[], Context>({
  docs: {
    brief: 'Run a command in an entity',
    customUsage: ['[-i | -n] NAME/ENTITY -- CMD...'],
    fullDescription:
      'Runs a command in an entity, whichever host runs it. The command gets piped standard input, but a terminal only with -i. Use -n in a loop that reads lines: `while read h; do violin exec -n net/$h -- uptime; done`. Exits with the status of the command; 125: entity not reached, 126: not executable, 127: not found.'
  },
  parameters: {
    flags: {
      interactive: flag('Pass on what is typed at the terminal'),
      'no-input': flag('Read no standard input')
    },
    aliases: { i: 'interactive', n: 'no-input' },
    positional: { kind: 'array', parameter: entityArgument, minimum: 1 }
  },
  async func(flags, target, ...argv) {
    if (target === undefined || argv.length === 0) {
      throw new ViolinError('usage', 'no command given', 'violin exec NAME/ENTITY -- CMD...')
    }
    const request = { ...parseTarget(target), argv }
    const input = inputOf(flags)
    try {
      process.exitCode = await runSession(this.service, request, {
        input,
        output: process.stdout,
        errors: process.stderr
      })
    } catch (error: unknown) {
      reportError(error, this.debug)
      process.exitCode = errorData(error).code === 'usage' ? 2 : unreachableStatus
    }
  }
})

/**
 * Returns the input of the command. Reads a terminal only with `-i`, because the command would otherwise consume lines
 * typed for the shell. Throws ViolinError `usage`.
 */
function inputOf({ interactive = false, 'no-input': none = false }: Flags): Readable | null {
  if (interactive && none) throw new ViolinError('usage', '-i and -n exclude each other', 'use one of them')
  return none || (isatty(0) && !interactive) ? null : process.stdin
}
