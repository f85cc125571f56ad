/** A console: connects the frame that draws the terminal with a session of the entity. */
import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import {
  encodeSessionFrame,
  SessionDecoder,
  type SessionFrame,
  sessionFrameType
} from '#core/base/session.ts'
import { openSocket } from '../state/api.ts'
import type { TerminalMessage } from '../terminal.ts'

interface ConsoleProps {
  readonly violin: string
  readonly entity: string
  /** The terminal gets the focus each time this is another object. */
  readonly focus: object | null
  /** The user pressed Ctrl-]. */
  readonly left: () => void
}

export function Console({ violin, entity, focus, left }: ConsoleProps): VNode {
  const frame = useRef<HTMLIFrameElement>(null)
  const port = useRef<MessagePort | null>(null)
  const leave = useRef(left)
  leave.current = left
  useEffect(() => {
    const element = frame.current
    if (element === null) return
    const channel = new MessageChannel()
    port.current = channel.port1
    const end = connect(channel.port1, violin, entity, () => leave.current())
    const begin = (): void => element.contentWindow?.postMessage('', '*', [channel.port2])
    element.addEventListener('load', begin, { once: true })
    element.src = '/terminal.html'
    return end
  }, [violin, entity])
  useEffect(() => {
    if (focus !== null) port.current?.postMessage('focus')
  }, [focus])
  return <iframe ref={frame} class="console" sandbox="allow-scripts" title={`Console of ${entity}`} />
}

/**
 * Opens a session when the terminal has sent its first size, and another one when the user types after its end. Returns
 * a function that ends the session.
 */
function connect(port: MessagePort, violin: string, entity: string, left: () => void): () => void {
  let socket: WebSocket | null = null
  let size = { rows: 24, columns: 80 }
  const write = (text: string): void => port.postMessage(new TextEncoder().encode(text))
  const send = (type: number, payload: Uint8Array): void => {
    // The terminal accepts keys before its session is open.
    if (socket?.readyState === WebSocket.CONNECTING)
      socket.addEventListener('open', () => send(type, payload))
    else if (socket?.readyState === WebSocket.OPEN)
      socket.send(encodeSessionFrame(type, payload) as Uint8Array<ArrayBuffer>)
  }
  const open = (): void => {
    socket = openSocket({ kind: 'console', violin, entity, ...size })
    const decoder = new SessionDecoder()
    socket.addEventListener('message', ({ data }: MessageEvent<ArrayBuffer | string>) => {
      if (typeof data === 'string') write(`${(JSON.parse(data) as { error: string }).error}\r\n`)
      else for (const frame of decoder.push(new Uint8Array(data))) receive(port, frame)
    })
    socket.addEventListener('close', () =>
      write('\r\nThe session ended. Press a key to open another one.\r\n')
    )
  }
  port.addEventListener('message', ({ data }: MessageEvent<TerminalMessage>) => {
    if (data.kind === 'left') return left()
    if (data.kind === 'typed') {
      if (socket?.readyState === WebSocket.CLOSED) return open()
      return send(sessionFrameType.stdin, new TextEncoder().encode(data.text))
    }
    size = { rows: data.rows, columns: data.columns }
    if (socket === null) return open()
    const payload = new Uint8Array(4)
    new DataView(payload.buffer).setUint16(0, size.rows)
    new DataView(payload.buffer).setUint16(2, size.columns)
    send(sessionFrameType.resize, payload)
  })
  port.start()
  return () => {
    socket?.close()
    port.close()
  }
}

function receive(port: MessagePort, { type, payload }: SessionFrame): void {
  if (type === sessionFrameType.stdout || type === sessionFrameType.stderr) port.postMessage(payload.slice())
  if (type !== sessionFrameType.failed) return
  const { message } = JSON.parse(new TextDecoder().decode(payload)) as { message: string }
  port.postMessage(new TextEncoder().encode(`${message}\r\n`))
}
