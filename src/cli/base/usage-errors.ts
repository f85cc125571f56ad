/** Messages for arguments that a command does not accept. */
import { type Application, ArgumentScannerError, formatMessageForArgumentScannerError } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import type { Context } from './context.ts'

/** Returns the message of a usage error, with the remedy if one of our parsers rejected a value. */
export function usageErrorText(error: unknown): string {
  if (!(error instanceof ArgumentScannerError)) return error instanceof Error ? error.message : String(error)
  return formatMessageForArgumentScannerError(error, {
    ArgumentParseError: ({ externalFlagNameOrPlaceholder: name, exception }) => {
      const remedy = exception instanceof ViolinError ? `: ${exception.remedy}` : ''
      // Placeholders have capital letters.
      const argument = /^[a-z]/.test(name) ? `--${name}` : name
      return `${argument}: ${exception instanceof Error ? exception.message : String(exception)}${remedy}`
    },
    EnumValidationError: ({ externalFlagName, input, values }) =>
      `--${externalFlagName}: ${JSON.stringify(input)} is not one of ${values.join(', ')}`,
    FlagNotFoundError: ({ input }) => `no flag --${input}`,
    AliasNotFoundError: ({ input }) => `no flag -${input}`,
    InvalidNegatedFlagSyntaxError: ({ externalFlagName }) => `--${externalFlagName} takes no value`,
    UnexpectedFlagError: ({ externalFlagName }) => `--${externalFlagName} is given twice`,
    UnexpectedPositionalError: ({ input }) => `unexpected argument ${JSON.stringify(input)}`,
    UnsatisfiedFlagError: ({ externalFlagName }) => `--${externalFlagName} needs a value`,
    UnsatisfiedPositionalError: ({ placeholder }) => `${placeholder} is missing`
  })
}

/** Returns the help command that fits the arguments, such as `violin link set --help`. */
export function helpCommandFor(app: Application<Context>, args: readonly string[]): string {
  const words = ['violin']
  let target = app.root
  for (const word of args) {
    if (!('getAllEntries' in target)) break
    const entry = target.getAllEntries().find(({ name }) => name.original === word)
    if (entry === undefined) break
    words.push(word)
    target = entry.target
  }
  return `${words.join(' ')} --help`
}
