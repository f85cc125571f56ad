/** Serves the WebSockets of the dashboard: consoles and captures (src/api/dashboard.ts). */
import type { Duplex } from 'node:stream'
import * as z from 'zod'
import { createWebSocketStream, type WebSocket } from 'ws'
import type { Service } from '#api/contract.ts'
import type { SocketRequest } from '#api/dashboard.ts'
import { splice } from '#api/splice.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { parseCaptureTarget, runCapture } from '../streams/capture.ts'

/** Longest message of a page, bytes: a session frame with its header. */
export const maxMessageBytes: number = 65_540
/** Timeout for the first message. */
const openTimeoutMs = 5_000
/** Maximum number of captured bytes that wait for a slow page. The capture pauses while more are waiting. */
const maxWaitingBytes = 1024 * 1024

const name = z.string().min(1).max(256)
const size = z.int().min(1).max(1_000)
const opening: z.ZodType<SocketRequest> = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('console'),
    key: name,
    violin: name,
    entity: name,
    rows: size,
    columns: size
  }),
  z.strictObject({ kind: z.literal('capture'), key: name, violin: name, part: name })
])

/** Reads the first message of a socket. `serve` must check its key. The page displays the errors of `serve`. */
export function serveSocket(socket: WebSocket, serve: (request: SocketRequest) => Promise<void>): void {
  const timer = setTimeout(() => socket.terminate(), openTimeoutMs)
  socket.on('error', () => socket.terminate())
  socket.once('message', (data: Buffer) => {
    clearTimeout(timer)
    const parsed = opening.safeParse(parseJson(data.toString('utf8')))
    if (!parsed.success) return denySocket(socket)
    serve(parsed.data).catch((error: unknown) => {
      const { message, remedy } = errorData(error)
      fail(socket, `${message}; ${remedy}`)
    })
  })
}

/** Closes a socket whose key or request is not valid. */
export function denySocket(socket: WebSocket): void {
  socket.close(4_401, 'open the page again')
}

/** Connects a socket with a session. Input waits while the session opens. */
export async function serveConsole(socket: WebSocket, open: () => Promise<Duplex>): Promise<void> {
  // The stream repeats the errors of the socket, and one without a listener would end the process.
  const stream = createWebSocketStream(socket).on('error', () => undefined)
  splice(stream, await open())
}

export async function sendCapture(
  socket: WebSocket,
  service: Service,
  { violin, part }: Extract<SocketRequest, { kind: 'capture' }>
): Promise<void> {
  const finish = new AbortController()
  const abort = new AbortController()
  socket.once('message', () => finish.abort())
  socket.once('close', () => abort.abort())
  const show = await service.show({ name: violin, here: true })
  await runCapture(service, show, parseCaptureTarget(show, part), {
    write: (bytes) => send(socket, bytes),
    onStarted: () => undefined,
    warn: (text) => socket.send(JSON.stringify({ error: text })),
    finish: finish.signal,
    abort: abort.signal
  })
  socket.close(1_000)
}

/**
 * Sends captured bytes. Resolves at once, or when they are sent if over {@link maxWaitingBytes} were already waiting.
 */
function send(socket: WebSocket, bytes: Uint8Array): Promise<void> {
  if (socket.readyState !== socket.OPEN)
    return Promise.reject(new ViolinError('refused', 'the page was closed', 'open it again'))
  return new Promise((resolve, reject) => {
    const isFull = socket.bufferedAmount > maxWaitingBytes
    socket.send(bytes, (error) => (error == null ? resolve() : reject(error)))
    if (!isFull) resolve()
  })
}

function fail(socket: WebSocket, text: string): void {
  if (socket.readyState !== socket.OPEN) return
  socket.send(JSON.stringify({ error: text }))
  socket.close(4_000)
}
