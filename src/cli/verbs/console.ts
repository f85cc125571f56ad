import { ViolinError } from '#core/base/errors.ts'
import { reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { resolvePart } from '#client/input/names.ts'
import { hasTerminal, runOnTerminal } from '../base/terminal.ts'
import { entityArgument } from '../base/flags.ts'

export const consoleVerb: Command = defineCommand({
  docs: { brief: 'Open a terminal in a machine (Ctrl-] leaves)' },
  positional: [entityArgument],
  async func(_flags, target) {
    if (!hasTerminal())
      throw new ViolinError('usage', 'a console needs a terminal', 'use `violin exec` in scripts')
    const request = { ...(await resolvePart(this.service, target)), argv: [] }
    process.exitCode = await runOnTerminal(this.service, request, () =>
      reportLine(`${target}; Ctrl-] leaves`)
    )
  }
})
