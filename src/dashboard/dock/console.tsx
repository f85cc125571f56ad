/** A console: connects the frame that draws the terminal with a session of the entity. */
import type { VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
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

const controlKeys: Readonly<Record<string, string>> = { Enter: '\r', Backspace: '\x7f' }

export function Console({ violin, entity, focus, left }: ConsoleProps): VNode {
  const frame = useRef<HTMLIFrameElement>(null)
  const port = useRef<MessagePort | null>(null)
  const session = useRef<Session | null>(null)
  const leave = useRef(left)
  leave.current = left
  useLayoutEffect(() => {
    const element = frame.current
    if (element === null) return
    const channel = new MessageChannel()
    port.current = channel.port1
    session.current = connect(channel.port1, violin, entity, () => leave.current())
    const begin = (): void => element.contentWindow?.postMessage('', '*', [channel.port2])
    element.addEventListener('load', begin, { once: true })
    element.src = '/terminal.html'
    return session.current.end
  }, [violin, entity])
  useLayoutEffect(() => {
    if (focus === null) return
    frame.current?.parentElement?.focus()
    port.current?.postMessage('focus')
  }, [focus])
  // The box around the frame has the focus until the terminal has loaded. Its keys are no shortcuts of the page.
  const pressed = (event: KeyboardEvent): void => {
    event.stopPropagation()
    const text = event.key.length === 1 ? event.key : controlKeys[event.key]
    if (text === undefined || event.ctrlKey || event.metaKey) return
    event.preventDefault()
    session.current?.type(text)
  }
  return (
    <div class="console-box" tabIndex={-1} onKeyDown={pressed}>
      <iframe ref={frame} class="console" sandbox="allow-scripts" title={`Console of ${entity}`} />
    </div>
  )
}

interface Session {
  readonly type: (text: string) => void
  readonly end: () => void
}

/** Opens a session at the terminal's first size or key, and another one when the user types after its end. */
function connect(port: MessagePort, violin: string, entity: string, left: () => void): Session {
  let socket: WebSocket | null = null
  let size = { rows: 24, columns: 80 }
  const write = (text: string): void => port.postMessage(new TextEncoder().encode(text))
  const send = (frameType: number, payload: Uint8Array): void => {
    // The terminal accepts keys before its session is open.
    if (socket?.readyState === WebSocket.CONNECTING)
      socket.addEventListener('open', () => send(frameType, payload))
    else if (socket?.readyState === WebSocket.OPEN)
      socket.send(encodeSessionFrame(frameType, payload) as Uint8Array<ArrayBuffer>)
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
  const type = (text: string): void => {
    if (socket?.readyState === WebSocket.CLOSED) return open()
    if (socket === null) open()
    send(sessionFrameType.stdin, new TextEncoder().encode(text))
  }
  port.addEventListener('message', ({ data }: MessageEvent<TerminalMessage>) => {
    if (data.kind === 'left') return left()
    if (data.kind === 'typed') return type(data.text)
    size = { rows: data.rows, columns: data.columns }
    if (socket === null) return open()
    const payload = new Uint8Array(4)
    new DataView(payload.buffer).setUint16(0, size.rows)
    new DataView(payload.buffer).setUint16(2, size.columns)
    send(sessionFrameType.resize, payload)
  })
  port.start()
  const end = (): void => {
    socket?.close()
    port.close()
  }
  return { type, end }
}

function receive(port: MessagePort, { type, payload }: SessionFrame): void {
  if (type === sessionFrameType.stdout || type === sessionFrameType.stderr) port.postMessage(payload.slice())
  if (type !== sessionFrameType.failed) return
  const { message } = JSON.parse(new TextDecoder().decode(payload)) as { message: string }
  port.postMessage(new TextEncoder().encode(`${message}\r\n`))
}
