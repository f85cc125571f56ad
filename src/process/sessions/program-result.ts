/** Runs the program of a session to its end, for callers that need only its status and a short output. */
import { addAbortSignal, type Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { encodeSessionFrame, readSession, type SessionFrame, sessionFrameType } from '#core/base/session.ts'

/** Most output of a program, bytes. A check fails with more, because a part proves nothing. */
export const maxOutputBytes: number = 256 * 1024
/** Most of standard error that is kept, bytes. */
const maxErrorBytes = 1_024

export interface RunOptions {
  /** The time-out. It ends the session. */
  readonly signal: AbortSignal
  /** Returns the input for each output of the program; null: none. Absent: the program gets no input. */
  readonly reply?: () => Promise<string | null>
}

export interface ProgramResult {
  /** Null: the session has timed out or was interrupted. */
  readonly status: number | null
  readonly stdout: string
  /** Only its start. */
  readonly stderr: string
}

/** Closes the stream. Throws ViolinError if the program cannot start, or prints over {@link maxOutputBytes}. */
export async function readResult(stream: Duplex, { signal, reply }: RunOptions): Promise<ProgramResult> {
  const chunks: Uint8Array[] = []
  let errors = Buffer.alloc(0)
  let bytes = 0
  const collect = async ({ type, payload }: SessionFrame): Promise<void> => {
    bytes += payload.length
    if (bytes > maxOutputBytes)
      throw new ViolinError('too-large', `the output has over ${maxOutputBytes / 1_024} KiB`, 'filter it')
    if (type === sessionFrameType.stderr) errors = Buffer.concat([errors, payload]).subarray(0, maxErrorBytes)
    if (type !== sessionFrameType.stdout) return
    chunks.push(Buffer.from(payload))
    const input = (await reply?.()) ?? null
    if (input !== null) stream.write(encodeSessionFrame(sessionFrameType.stdin, Buffer.from(input)))
  }
  if (reply === undefined) stream.write(encodeSessionFrame(sessionFrameType.stdinEnd, new Uint8Array()))
  const status = await readSession(addAbortSignal(signal, stream), collect).catch((error: unknown) => {
    if (error instanceof ViolinError) throw error
    return null
  })
  return { status, stdout: Buffer.concat(chunks).toString(), stderr: errors.toString() }
}
