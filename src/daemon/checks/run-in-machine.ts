/** Runs a program in a machine of a slice, without input or output. */
import { addAbortSignal } from 'node:stream'
import { errorFrom, type ErrorData, ViolinError } from '#core/base/errors.ts'
import { SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import type { Slice } from '../slices/slice.ts'

/** Returns the program's exit status. Throws ViolinError, or an AbortError. */
export async function runInMachine(
  slice: Slice,
  entity: string,
  argv: readonly string[],
  signal: AbortSignal
): Promise<number> {
  const stream = addAbortSignal(signal, await slice.session({ violin: slice.violin, entity, argv }))
  const decoder = new SessionDecoder()
  for await (const chunk of stream as AsyncIterable<Uint8Array>)
    for (const { type, payload } of decoder.push(chunk)) {
      if (type === sessionFrameType.exit) return Buffer.from(payload).readInt32BE(0)
      if (type === sessionFrameType.failed)
        throw errorFrom(JSON.parse(Buffer.from(payload).toString()) as ErrorData)
    }
  throw new ViolinError('boot-failed', 'the machine ended while it ran a program', 'run `violin doctor`')
}
