import { buildCommand, type Command } from '@stricli/core'
import { withProgressLine } from '#terminal/progress-line.ts'
import { printJson } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { durationFlag, type JsonFlag, jsonFlag, violinArgument } from '../base/flags.ts'

interface Flags extends JsonFlag {
  readonly for: 'running' | 'gone'
  readonly timeout: number
}

export const wait: Command<Context> = buildCommand<Flags, [name: string], Context>({
  docs: { brief: 'Wait until a VIOLIN runs or is gone' },
  parameters: {
    flags: {
      for: { kind: 'enum', values: ['running', 'gone'], default: 'running', brief: 'The state to wait for' },
      timeout: durationFlag('Longest time to wait', '60s'),
      ...jsonFlag
    },
    positional: { kind: 'tuple', parameters: [violinArgument] }
  },
  async func(flags, name) {
    const waiting = this.service.wait({ name, for: flags.for, timeoutMs: flags.timeout })
    const reached = await withProgressLine(`waiting until ${name} is ${flags.for}`, waiting)
    if (flags.json === true) printJson(reached)
  }
})
