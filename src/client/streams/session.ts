/** Sessions with an entity, for `exec`, `console`, `cp` and `capture`. */
import { once } from 'node:events'
import type { Duplex, Readable, Writable } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import {
  type ClientSessionRequest,
  encodeSessionFrame,
  maxSessionPayload,
  readSession,
  sessionFrameType
} from '#core/base/session.ts'
import type { Service } from '#api/contract.ts'

/** Exit status if the entity was not reached, like env(1). */
export const unreachableStatus = 125

export interface SessionStreams {
  /** Input of the session; null: none. */
  readonly input: Readable | null
  /** Absent: it is discarded. */
  readonly output?: Writable
  readonly errors?: Writable | undefined
  /** Ends the session early. */
  readonly signal?: AbortSignal | undefined
  /** Called with the number of bytes of each transfer. */
  readonly onTransfer?: (bytes: number) => void
}

/** Parses `NAME/ENTITY`. Throws ViolinError `usage`. */
export function parseTarget(text: string): { readonly violin: string; readonly entity: string } {
  const slash = text.lastIndexOf('/')
  if (slash <= 0 || slash === text.length - 1) {
    throw new ViolinError(
      'usage',
      `${JSON.stringify(text)} is not a machine`,
      'write it as NAME/MACHINE, such as figure2/vhost1'
    )
  }
  return { violin: text.slice(0, slash), entity: text.slice(slash + 1) }
}

/** Runs a session until it ends and returns its exit status. Throws ViolinError if it fails. */
export async function runSession(
  service: Pick<Service, 'session'>,
  request: ClientSessionRequest,
  streams: SessionStreams
): Promise<number> {
  const stream = await service.session(request)
  const ended = new AbortController()
  const closeSession = (): void => {
    stream.destroy()
  }
  streams.signal?.addEventListener('abort', closeSession, { once: true })
  if (streams.signal?.aborted === true) closeSession()
  let inputError: unknown = null
  const sendingInput = (
    streams.input === null
      ? endInput(stream)
      : sendInput(stream, streams.input, ended.signal, streams.onTransfer)
  ).catch((error: unknown) => {
    // An input error ends the session, and the caller gets that error.
    inputError = error
    stream.destroy()
  })
  try {
    return await receiveOutput(stream, streams)
  } catch (error: unknown) {
    throw inputError ?? error
  } finally {
    ended.abort()
    streams.signal?.removeEventListener('abort', closeSession)
    stream.destroy()
    await sendingInput
  }
}

/** Sends the new size of the terminal. */
export function resize(
  stream: Duplex,
  { rows, columns }: { readonly rows: number; readonly columns: number }
): void {
  const payload = new Uint8Array(4)
  const view = new DataView(payload.buffer)
  view.setUint16(0, rows)
  view.setUint16(2, columns)
  stream.write(encodeSessionFrame(sessionFrameType.resize, payload))
}

function endInput(stream: Duplex): Promise<void> {
  stream.write(encodeSessionFrame(sessionFrameType.stdinEnd, new Uint8Array(0)))
  return Promise.resolve()
}

/** Sends the input with backpressure. */
async function sendInput(
  stream: Duplex,
  input: Readable,
  signal: AbortSignal,
  onTransfer: SessionStreams['onTransfer']
): Promise<void> {
  const stop = (): void => {
    input.destroy()
  }
  signal.addEventListener('abort', stop, { once: true })
  try {
    for await (const chunk of input as AsyncIterable<Buffer>) {
      for (let at = 0; at < chunk.length; at += maxSessionPayload) {
        if (stream.destroyed) return
        const frame = encodeSessionFrame(sessionFrameType.stdin, chunk.subarray(at, at + maxSessionPayload))
        if (!stream.write(frame)) await once(stream, 'drain', { signal })
      }
      onTransfer?.(chunk.length)
    }
    if (!stream.destroyed) await endInput(stream)
  } catch (error: unknown) {
    // If the session ended first, its exit status is the result.
    if (!signal.aborted && !stream.destroyed) throw error
  } finally {
    signal.removeEventListener('abort', stop)
  }
}

/** Writes the output until the session ends, and returns its exit status. */
export async function receiveOutput(
  stream: Duplex,
  streams: Pick<SessionStreams, 'output' | 'errors' | 'onTransfer' | 'signal'>
): Promise<number> {
  const status = await readSession(chunksOf(stream), async ({ type, payload }) => {
    if (type === sessionFrameType.stdout) {
      await write(streams.output, payload, streams.signal)
      streams.onTransfer?.(payload.length)
    } else if (type === sessionFrameType.stderr) await write(streams.errors, payload, streams.signal)
  }).catch((error: unknown) => {
    // A hijacked host can send invalid frames.
    throw error instanceof RangeError ? interruptedError(error.message, error) : error
  })
  if (status === null) throw interruptedError('connection closed')
  return status
}

function interruptedError(why: string, cause?: unknown): ViolinError {
  return new ViolinError(
    'nobody-reachable',
    `the session was interrupted: ${why}`,
    'check with `violin show` whether the machine and its host are up',
    { cause }
  )
}

/** Returns the chunks of a stream. Throws ViolinError when the connection breaks. */
async function* chunksOf(stream: Duplex): AsyncGenerator<Buffer, void, void> {
  try {
    for await (const chunk of stream as AsyncIterable<Buffer>) yield chunk
  } catch (error: unknown) {
    throw interruptedError((error as Error).message, error)
  }
}

async function write(
  target: Writable | undefined,
  payload: Uint8Array,
  signal: AbortSignal | undefined
): Promise<void> {
  if (target === undefined) return
  if (target.destroyed) throw new ViolinError('refused', 'the output was closed', 'try again')
  // The decoder reuses its buffer.
  if (!target.write(Buffer.from(payload))) await once(target, 'drain', { signal })
}
