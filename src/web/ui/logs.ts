/** Sends the logs of machines to WebSockets of the dashboard. */
import type { WebSocket } from 'ws'
import type { Service } from '#api/contract.ts'
import type { SocketRequest } from '#api/pages/dashboard.ts'
import { defaultLogLines, readLogs } from '#client/streams/machine-log.ts'

/** A page gets at most this many characters from the end of a log. */
export const maxLogLength = 32_768
const sendEveryMs = 200

/** Sends the end of the log after each change, and closes the socket when the log ends. Throws ViolinError. */
export async function sendLog(
  service: Service,
  socket: WebSocket,
  { violin, entity, follow }: Extract<SocketRequest, { kind: 'log' }>
): Promise<void> {
  const closed = new AbortController()
  socket.once('close', () => closed.abort())
  let text = ''
  let sent: string | null = null
  const sendChange = (): void => {
    if (text !== sent) socket.send(JSON.stringify({ text }))
    sent = text
  }
  // A slow page skips states of the log.
  using _timer = setInterval(() => socket.bufferedAmount === 0 && sendChange(), sendEveryMs)
  const query = { violin, machine: entity, tail: defaultLogLines, follow }
  for await (const lines of readLogs(service, query, closed.signal))
    text = (text + lines.map((line) => `${line.text}\n`).join('')).slice(-maxLogLength)
  sendChange()
  socket.close(1_000)
}
