/** Sends a capture to a WebSocket of the dashboard. */
import type { WebSocket } from 'ws'
import type { Service } from '#api/contract.ts'
import type { SocketRequest } from '#api/pages/dashboard.ts'
import { ViolinError } from '#core/base/errors.ts'
import { parseCaptureTarget, runCapture } from '#client/streams/capture.ts'

/** Maximum number of captured bytes that wait for a slow page. The capture pauses while more are waiting. */
const maxWaitingBytes = 1024 * 1024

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
