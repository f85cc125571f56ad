import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { encodeSessionFrame, maxSessionPayload, sessionFrameType } from '#core/base/session.ts'

/** Sends bytes as the standard output of a session that succeeds. If `output` throws, the stream stays open. */
export async function sendOutput(
  stream: Duplex,
  output: AsyncIterable<Uint8Array>,
  onSent?: (chunk: Uint8Array) => void
): Promise<void> {
  const frames = async function* (): AsyncGenerator<Uint8Array> {
    for await (const chunk of output) {
      for (let at = 0; at < chunk.length; at += maxSessionPayload)
        yield encodeSessionFrame(sessionFrameType.stdout, chunk.subarray(at, at + maxSessionPayload))
      onSent?.(chunk)
    }
  }
  await pipeline(frames, stream, { end: false })
  stream.end(encodeSessionFrame(sessionFrameType.exit, new Uint8Array(4)))
}
