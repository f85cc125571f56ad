/** Captures in the page. Each collects pcapng data for its file, and lists its newest packets. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { PacketList } from '#packet/list.ts'
import { openSocket } from './api.ts'
import { saveFile } from './save-file.ts'

/** Maximum size of a capture, bytes, because the page keeps it in memory. `violin capture` writes larger ones. */
const maxCaptureBytes: number = 256 * 1024 * 1024
/** Shortest time between two updates of the page. */
const updateEveryMs = 250

export class Capture {
  readonly packets: PacketList = new PacketList()
  bytes = 0
  isRunning = true
  /** Why the capture ended by itself, or the last change of its hosts; empty: neither happened. */
  problem = ''
  readonly #fileName: string
  readonly #socket: WebSocket
  readonly #chunks: ArrayBuffer[] = []
  #isDiscarded = false

  /** Starts a capture of `ENTITY:NIC` or of a vLAN. `changed` is called after each change of a public field. */
  constructor(violin: { readonly id: string; readonly name: string }, part: string, changed: () => void) {
    this.#fileName = `${violin.name}-${part.replace(':', '-')}.pcapng`
    this.#socket = openSocket({ kind: 'capture', violin: violin.id, part })
    this.#socket.addEventListener('message', ({ data }: MessageEvent<ArrayBuffer | string>) => {
      if (typeof data === 'string') this.problem = (JSON.parse(data) as { error: string }).error
      else this.#receive(data)
      changed()
    })
    this.#socket.addEventListener('close', ({ code }) => {
      if (code !== 1_000) this.problem ||= 'the connection to the server ended'
      this.isRunning = false
      const hasFailed = code !== 1_000 && this.packets.count === 0
      if (!this.#isDiscarded && !hasFailed) this.save()
      changed()
    })
  }

  /** Ends the capture if it runs, and downloads its file. */
  save(): void {
    if (this.isRunning) this.end()
    else if (this.bytes > 0)
      saveFile(this.#fileName, new Blob(this.#chunks, { type: 'application/x-pcapng' }))
  }

  /** Ends a running capture. The last frames still arrive, then the file is downloaded. */
  end(): void {
    if (this.#socket.readyState === WebSocket.OPEN) this.#socket.send('end')
    else this.#socket.close()
  }

  discard(): void {
    this.#isDiscarded = true
    this.#socket.close()
  }

  #receive(data: ArrayBuffer): void {
    this.#chunks.push(data)
    this.bytes += data.byteLength
    this.packets.add(new Uint8Array(data))
    if (this.bytes <= maxCaptureBytes) return
    this.problem = `the capture reached ${maxCaptureBytes / 2 ** 20} MiB; violin capture writes larger ones`
    this.end()
  }
}

export interface Captures {
  /** Running and ended captures, by `ENTITY:NIC` or vLAN. */
  readonly all: ReadonlyMap<string, Capture>
  /** Bytes so far of the running ones. */
  readonly running: ReadonlyMap<string, number>
  /** Starts a capture, or ends and saves the running one. */
  readonly toggle: (part: string) => void
  readonly discard: (part: string) => void
}

export function useCaptures(id: string, name: string, started: (part: string) => void): Captures {
  const all = useRef(new Map<string, Capture>()).current
  const [, setRevision] = useState(0)
  const isUpdateDue = useRef(false)
  const update = (): void => setRevision((revision) => revision + 1)
  const updateSoon = (): void => {
    if (isUpdateDue.current) return
    isUpdateDue.current = true
    setTimeout(() => {
      isUpdateDue.current = false
      update()
    }, updateEveryMs)
  }
  // When the user chooses another VIOLIN, nothing could end these captures later.
  useEffect(() => () => all.forEach((capture) => capture.end()), [])
  useEffect(() => {
    // A reload would discard the packets of a running capture.
    const ask = (event: Event): void => {
      if (all.values().some(({ isRunning, packets }) => isRunning && packets.count > 0))
        event.preventDefault()
    }
    addEventListener('beforeunload', ask)
    return () => removeEventListener('beforeunload', ask)
  }, [])
  return {
    all,
    running: new Map([...all].flatMap(([part, { isRunning, bytes }]) => (isRunning ? [[part, bytes]] : []))),
    toggle: (part) => {
      const capture = all.get(part)
      if (capture?.isRunning === true) return capture.save()
      all.set(part, new Capture({ id, name }, part, updateSoon))
      started(part)
      update()
    },
    discard: (part) => {
      all.get(part)?.discard()
      all.delete(part)
      update()
    }
  }
}
