/** Shell completion, with names from the daemon. */
import { type Application, proposeCompletions } from '@stricli/core'
import { printLine } from '#terminal/print.ts'
import type { Context } from './base/context.ts'

/** Prints one proposal per line for the last of `words`; nothing without a daemon. */
export async function complete(
  app: Application<Context>,
  words: readonly string[],
  context: (stdio: Context['process']) => Context
): Promise<void> {
  const proposals = await proposeCompletions(app, words, context(process as never)).catch(() => [])
  for (const { completion } of proposals) printLine(completion)
}
