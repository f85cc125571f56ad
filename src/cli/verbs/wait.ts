import { resolvePart } from '#client/input/names.ts'
import { waitForExit } from '#client/lifecycle/program-exit.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { printJson } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { durationFlag, jsonFlag, violinArgument } from '../base/flags.ts'

export const wait: Command = defineCommand({
  docs: {
    brief: 'Wait until a VIOLIN runs or is gone, or a program has ended',
    fullDescription:
      'With `--for exit`, waits until the program of NAME/MACHINE has ended, and exits with its status.'
  },
  flags: {
    for: {
      kind: 'enum',
      values: ['running', 'gone', 'exit'],
      default: 'running',
      brief: 'The state to wait for'
    },
    timeout: durationFlag('Longest time to wait', '60s'),
    ...jsonFlag
  },
  positional: [{ ...violinArgument, placeholder: 'NAME[/MACHINE]' }],
  async func(flags, name) {
    if (flags.for === 'exit') {
      const ending = waitForExit(this.service, await resolvePart(this.service, name), flags.timeout)
      const exitStatus = await withProgressLine(`waiting until the program of ${name} has ended`, ending)
      if (flags.json === true) printJson({ exitStatus })
      process.exitCode = exitStatus
      return
    }
    const waiting = this.service.wait({ name, for: flags.for, timeoutMs: flags.timeout })
    const reached = await withProgressLine(`waiting until ${name} is ${flags.for}`, waiting)
    if (flags.json === true) printJson(reached)
  }
})
