/** `violin`: the command line. */
import { run } from '@stricli/core'
import { exit, runProgram } from '#process/program.ts'
import { buildApp } from './app.ts'
import { complete } from './complete.ts'
import { createContext, type GlobalOptions, parseGlobalOptions, reportError } from './base/context.ts'
import { helpText } from './base/help.ts'
import { standardArguments, withOneOffCommand } from './habits/accepted.ts'
import { overview } from './overview.ts'
import { helpCommandFor } from './base/usage-errors.ts'
import { print, reportParagraph } from '#terminal/print.ts'

/** Exits without an error when the reader of a pipe has closed it (`violin list | head -1`). */
function exitOnClosedPipe(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPIPE') throw error
  void exit(0)
}

/** Runs a command and returns the exit status, which commands set in process.exitCode. */
async function main(args: readonly string[]): Promise<number> {
  let debug = args.includes('--debug')
  try {
    const options = parseGlobalOptions(withOneOffCommand(args), process.env)
    debug = options.debug
    const standard = standardArguments(options.args)
    const [verb, ...others] = standard
    const summary =
      verb === '--version' && others.length === 0
        ? helpText((await import('./summary.ts')).versionText)
        : await overview(standard)
    if (summary !== null) {
      print(summary)
      return 0
    }
    const app = await buildApp((error) => (process.exitCode = reportError(error, debug)), verb)
    if (verb === '__complete') {
      await complete(app, others, (stdio) => createContext(options, stdio))
      return 0
    }
    // Stricli prints help texts and usage errors here. For usage errors, its exit code is negative. Commands print with
    // #terminal.
    let usageError = ''
    const stdio = {
      stdout: { write: (text: string) => print(helpText(text)) },
      stderr: { write: (text: string) => void (usageError += text) },
      exitCode: undefined as number | undefined
    }
    const commandArgs = verb === 'help' ? [...others, '--help'] : standard
    await run(app, commandArgs, createContext(options, stdio as never))
    if (usageError.trim() !== '') await reportUsage(usageError, options, args)
    const code = stdio.exitCode ?? 0
    if (code < 0) process.exitCode = 2
  } catch (error: unknown) {
    process.exitCode = reportError(error, debug)
  }
  return Number(process.exitCode ?? 0)
}

/** Prints a usage error of stricli in the format of all other errors, with the line that the user probably meant. */
async function reportUsage(
  text: string,
  { args, dir }: GlobalOptions,
  typed: readonly string[]
): Promise<void> {
  const [app, { shellWord, suggestLine }] = await Promise.all([
    buildApp(() => 1),
    import('./habits/suggest-line.ts')
  ])
  // Without its folder, the line would go to another host.
  const host = typed.some((arg) => /^--dir(?:=|$)/.test(arg)) ? `--dir ${shellWord(dir)} ` : ''
  const meant = suggestLine(app, standardArguments(args))
  const remedy =
    meant === null ? `see ${helpCommandFor(app, args)}` : `did you mean \`violin ${host}${meant}\`?`
  reportParagraph(`violin: ${text.trim().replaceAll(/\s*\n\s*/g, '; ')}; ${remedy}`)
}

process.stdout.on('error', exitOnClosedPipe)
process.stderr.on('error', exitOnClosedPipe)
runProgram(() => main(process.argv.slice(2)))
