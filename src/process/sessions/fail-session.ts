import type { Writable } from 'node:stream'
import { errorData } from '#core/base/errors.ts'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'

/** Ends a session with the frame `failed`, unless it has ended. */
export function failSession(stream: Writable, error: unknown): void {
  if (stream.writable) stream.end(failureFrame(error))
}

export function failureFrame(error: unknown): Uint8Array {
  return encodeSessionFrame(sessionFrameType.failed, Buffer.from(JSON.stringify(errorData(error))))
}
