/** Reads a session that the daemon itself has opened. */
import type { Duplex } from 'node:stream'
import { readError, ViolinError } from '#core/base/errors.ts'
import { SessionDecoder, type SessionFrame, sessionFrameType } from '#core/base/session.ts'

/** Returns the exit status; null: the stream ended without one. Throws ViolinError, and errors of the stream. */
export async function readSession(
  stream: Duplex,
  onOutput: (frame: SessionFrame) => void = () => undefined
): Promise<number | null> {
  const decoder = new SessionDecoder()
  for await (const chunk of stream as AsyncIterable<Uint8Array>)
    for (const frame of decoder.push(chunk)) {
      const payload = Buffer.from(frame.payload)
      if (frame.type === sessionFrameType.exit) return payload.length === 4 ? payload.readInt32BE(0) : null
      if (frame.type === sessionFrameType.failed)
        throw readError(payload.toString()) ?? new ViolinError('refused', 'the session failed', 'try again')
      onOutput(frame)
    }
  return null
}
