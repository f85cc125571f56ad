/**
 * The page of one terminal, which draws the output of a guest. For safety it runs in a frame that cannot access the
 * network or the dashboard. The dashboard sends it a message port. Output arrives on this port as bytes; the page
 * returns typed text and the size of the terminal.
 */
import { FitAddon } from '@xterm/addon-fit'
import { Terminal } from '@xterm/xterm'

export type TerminalMessage =
  | { readonly kind: 'typed'; readonly text: string }
  | { readonly kind: 'size'; readonly rows: number; readonly columns: number }
  /** The user leaves the terminal for the dashboard. */
  | { readonly kind: 'left' }

const colours = { background: '#0b1015', foreground: '#e7ecf1', cursor: '#e7ecf1' }

function open(port: MessagePort): void {
  document.body.style.background = colours.background
  const terminal = new Terminal({
    cursorBlink: true,
    fontFamily: 'ui-monospace, "DejaVu Sans Mono", monospace',
    fontSize: 13,
    theme: colours
  })
  const fit = new FitAddon()
  const send = (message: TerminalMessage): void => port.postMessage(message)
  terminal.loadAddon(fit)
  terminal.open(document.querySelector('#terminal') as HTMLElement)
  terminal.attachCustomKeyEventHandler((event) => {
    if (event.key !== ']' || !event.ctrlKey || event.type !== 'keydown') return true
    send({ kind: 'left' })
    return false
  })
  terminal.onData((text) => send({ kind: 'typed', text }))
  terminal.onResize(({ rows, cols }) => send({ kind: 'size', rows, columns: cols }))
  port.addEventListener('message', ({ data }: MessageEvent<Uint8Array | 'focus'>) =>
    data === 'focus' ? terminal.focus() : terminal.write(data)
  )
  port.start()
  addEventListener('resize', () => fit.fit())
  fit.fit()
  send({ kind: 'size', rows: terminal.rows, columns: terminal.cols })
}

addEventListener(
  'message',
  ({ ports: [port] }) => {
    if (port !== undefined) open(port)
  },
  { once: true }
)
