/** Explains why consoles fail in a browser that loads the page but opens no WebSocket. */
import type { VNode } from 'preact'
import { useRef } from 'preact/hooks'
import { usePolled } from '../state/polled.ts'
import { askClass } from './requests.ts'

/** Time for a socket to open, and until the next attempt. */
const attemptMs = 10_000

export function SocketWarning(): VNode | null {
  const hasOpened = useRef(false)
  const { value: isRefused } = usePolled(async () => {
    hasOpened.current ||= await opensSocket()
    // This throws if the server is down, which is another fault.
    if (!hasOpened.current) await askClass('visit')
    return !hasOpened.current
  }, attemptMs)
  if (isRefused !== true) return null
  return (
    <p class="behind socket-warning" role="alert">
      <b>Consoles and captures cannot connect: the WebSocket was refused.</b> Browsers on an iPhone or iPad
      can refuse it if the certificate is self-signed, and some proxies block it. Use a computer or another
      network, or ask your teacher for a certificate that browsers trust. Checks and hand-ins still work.
    </p>
  )
}

function opensSocket(): Promise<boolean> {
  const socket = new WebSocket(`wss://${location.host}/`)
  return new Promise<boolean>((resolve) => {
    socket.addEventListener('open', () => resolve(true))
    socket.addEventListener('close', () => resolve(false))
    setTimeout(() => resolve(false), attemptMs)
  }).finally(() => socket.close())
}
