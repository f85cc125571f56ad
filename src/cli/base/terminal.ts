/** Sessions that use the terminal of the user, for `console` and `exec -t`. */
import type { Service } from '#api/contract.ts'
import {
  encodeSessionFrame,
  maxSessionPayload,
  sessionFrameType,
  type SessionRequest
} from '#core/base/session.ts'
import { receiveOutput, resize } from '#client/streams/session.ts'

/** Ctrl-] */
const leaveKey = 0x1d

export function hasTerminal(): boolean {
  return process.stdin.isTTY && process.stdout.isTTY
}

/** Runs a session until it ends or the user leaves it, and returns its exit status. Throws ViolinError. */
export async function runOnTerminal(
  service: Service,
  request: SessionRequest,
  onOpen?: () => void
): Promise<number> {
  const { stdin, stdout } = process
  const stream = await service.session({ ...request, terminal: sizeOf(stdout) })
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
  onOpen?.()
  stdin.setRawMode(true)
  stdin.on('data', onKeys)
  stdout.on('resize', onResize)
  try {
    return await receiveOutput(stream, { output: stdout, errors: stdout })
  } catch (error: unknown) {
    if (hasLeft) return 0
    throw error
  } finally {
    stdin.setRawMode(false)
    stdin.off('data', onKeys)
    stdin.pause()
    stdout.off('resize', onResize)
  }
}

/** Returns the size of a terminal. Some terminals do not report it, so it has a default. */
function sizeOf(terminal: NodeJS.WriteStream): { readonly rows: number; readonly columns: number } {
  return { rows: terminal.rows || 24, columns: terminal.columns || 80 }
}
