/** The context of all commands: the host's folder, its daemon, and the report of errors. */
import type { CommandContext } from '@stricli/core'
import { errorCodes, errorData, SeveralErrors, ViolinError } from '#core/base/errors.ts'
import { lines, report, reportLine, reportParagraph } from '#terminal/print.ts'
import { type Host, hostDir, serviceOf } from '#client/base/host.ts'
import { ask } from './questions.ts'

export interface Context extends CommandContext, Host {
  readonly debug: boolean
}

/** Options that all commands accept, and the remaining arguments. */
export interface GlobalOptions {
  readonly dir: string
  readonly debug: boolean
  readonly args: readonly string[]
}

/**
 * Removes `--dir DIR` and `--debug` from the arguments before `--`, and moves a `--json` that precedes the command
 * behind the command's flags. Throws `usage`.
 */
export function parseGlobalOptions(args: readonly string[], env: NodeJS.ProcessEnv): GlobalOptions {
  const rest: string[] = []
  let dir = env['VIOLIN_DIR']
  let debug = false
  for (let index = 0; index < args.length; index++) {
    const arg = args[index] as string
    if (arg === '--') {
      rest.push(...args.slice(index))
      break
    }
    if (arg === '--debug') debug = true
    else if (arg.startsWith('--dir=')) dir = arg.slice('--dir='.length)
    else if (arg === '--dir') {
      dir = args[++index]
      if (dir === undefined) throw new ViolinError('usage', '--dir needs a folder', 'violin --dir DIR …')
    } else rest.push(arg)
  }
  if (rest[0] === '--json' && rest.length > 1) rest.splice(endOfFlags(rest), 0, ...rest.splice(0, 1))
  return { dir: hostDir(dir), debug, args: rest }
}

/** Returns the index that `--`, or the end of the words, has after the first word is removed. */
function endOfFlags(words: readonly string[]): number {
  const escape = words.indexOf('--')
  return (escape < 0 ? words.length : escape) - 1
}

export function createContext(options: GlobalOptions, stdio: CommandContext['process']): Context {
  return {
    process: stdio,
    dir: options.dir,
    debug: options.debug,
    service: serviceOf(options.dir, (text) => reportLine(`violin: ${text}`))
  }
}

/** Prints an error with its remedy in one line, and the stack with `--debug`. Returns the exit status. */
export function reportError(error: unknown, debug: boolean): number {
  const data = errorData(error)
  for (const { message, remedy } of error instanceof SeveralErrors ? error.errors : [data])
    reportParagraph(`violin: ${`${message}; ${remedy}`.replaceAll(/\s*\n\s*/g, ' ')}`)
  if (debug && error instanceof Error) report(lines(`${error.stack ?? ''}\n`))
  return errorCodes[data.code]
}

/** Asks for confirmation at a terminal. Without a terminal, the command is taken as confirmed. */
export async function confirm(question: string, yes: boolean): Promise<void> {
  if (yes || !process.stdin.isTTY) return
  if ((await ask(question)) !== true)
    throw new ViolinError('refused', 'not confirmed', 'answer y, or use --yes')
}

/** Runs a move. If it would delete files that do not fit into the trash, asks, and repeats it with that permission. */
export async function confirmingDiscard(
  yes: boolean,
  move: (permission: { readonly discard?: true }) => Promise<void>
): Promise<void> {
  try {
    await move(yes ? { discard: true } : {})
  } catch (error: unknown) {
    const { code, message } = errorData(error)
    if (code !== 'trash-full' || !process.stdin.isTTY) throw error
    await confirm(`${message}. Continue?`, false)
    await move({ discard: true })
  }
}
