/** Captures in the page. They collect pcapng data until the user stops them, and are then saved as a file. */
import { useRef, useState } from 'preact/hooks'
import { openSocket } from './api.ts'

/** Maximum size of a capture, bytes, because the page keeps it in memory. `violin capture` writes larger ones. */
const maxCaptureBytes: number = 256 * 1024 * 1024

export interface Captures {
  /** Bytes so far, by `ENTITY:NIC` or vLAN. */
  readonly running: ReadonlyMap<string, number>
  readonly toggle: (part: string) => void
}

export function useCaptures(violin: string, report: (text: string) => void): Captures {
  const [running, setRunning] = useState<ReadonlyMap<string, number>>(new Map())
  const sockets = useRef(new Map<string, WebSocket>())
  const begin = (part: string): void => {
    const chunks: ArrayBuffer[] = []
    let bytes = 0
    const socket = openSocket({ kind: 'capture', violin, part })
    const update = (value: number | null): void =>
      setRunning((before) => {
        const next = new Map(before)
        if (value === null) next.delete(part)
        else next.set(part, value)
        return next
      })
    sockets.current.set(part, socket)
    update(0)
    socket.addEventListener('message', ({ data }: MessageEvent<ArrayBuffer | string>) => {
      if (typeof data === 'string') return report((JSON.parse(data) as { error: string }).error)
      chunks.push(data)
      bytes += data.byteLength
      update(bytes)
      if (bytes > maxCaptureBytes) socket.send('end')
    })
    socket.addEventListener('close', () => {
      sockets.current.delete(part)
      update(null)
      if (bytes > 0) save(`${violin}-${part.replace(':', '-')}.pcapng`, chunks)
    })
  }
  return {
    running,
    toggle: (part) => {
      const socket = sockets.current.get(part)
      if (socket === undefined) begin(part)
      // The last frames still arrive, then the server closes the connection.
      else if (socket.readyState === WebSocket.OPEN) socket.send('end')
    }
  }
}

function save(name: string, chunks: readonly ArrayBuffer[]): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([...chunks], { type: 'application/x-pcapng' }))
  link.download = name
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}
