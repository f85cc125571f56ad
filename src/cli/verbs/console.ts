import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { encodeSessionFrame, maxSessionPayload, sessionFrameType } from '#core/base/session.ts'
import { reportLine } from '#terminal/print.ts'
import type { Context } from '../base/context.ts'
import { receiveOutput, parseTarget, resize } from '../streams/session.ts'
import { entityArgument, type NoFlags } from './common.ts'

/** Ctrl-] */
const leaveKey = 0x1d

export const consoleVerb: Command<Context> = buildCommand<NoFlags, [target: string], Context>({
  docs: { brief: 'Open a terminal in an entity (Ctrl-] leaves)' },
  parameters: { flags: {}, positional: { kind: 'tuple', parameters: [entityArgument] } },
  async func(_flags, target) {
    const { stdin, stdout } = process
    if (!stdin.isTTY || !stdout.isTTY) {
      throw new ViolinError('usage', 'a console needs a terminal', 'use `violin exec` in scripts')
    }
    const terminal = sizeOf(stdout)
    const stream = await this.service.session({ ...parseTarget(target), argv: [], terminal })
    const onResize = (): void => resize(stream, sizeOf(stdout))
    let hasLeft = false
    const onKeys = (keys: Buffer): void => {
      const end = keys.indexOf(leaveKey)
      const input = end < 0 ? keys : keys.subarray(0, end)
      for (let at = 0; at < input.length; at += maxSessionPayload) {
        stream.write(encodeSessionFrame(sessionFrameType.stdin, input.subarray(at, at + maxSessionPayload)))
      }
      if (end < 0) return
      hasLeft = true
      stream.destroy()
    }
    reportLine(`${target}; Ctrl-] leaves`)
    stdin.setRawMode(true)
    stdin.on('data', onKeys)
    stdout.on('resize', onResize)
    try {
      process.exitCode = await receiveOutput(stream, { output: stdout, errors: stdout })
    } catch (error: unknown) {
      if (!hasLeft) throw error
    } finally {
      stdin.setRawMode(false)
      stdin.off('data', onKeys)
      stdin.pause()
      stdout.off('resize', onResize)
    }
  }
})

/** Returns the size of a terminal. Some terminals do not report it, so it has a default. */
function sizeOf(terminal: NodeJS.WriteStream): { readonly rows: number; readonly columns: number } {
  return { rows: terminal.rows || 24, columns: terminal.columns || 80 }
}
