/**
 * Copies frames of ports into the rings of running captures. A port without captures has empty lists, so that checking
 * them costs one comparison per frame.
 */
import { CaptureWriter } from '#frame/capture-ring.ts'
import { captureDirection } from '#frame/pcapng.ts'
import type { LanKey, Mac } from '#core/base/ids.ts'
import { wallClock } from '#syscalls/clock.ts'
import type { Command } from '../base/contract.ts'

/** One capture at one port. */
interface PortCapture {
  readonly capture: Capture
  readonly interface: number
}

/** The captures of one port, by the point at which they copy frames. */
export interface PortCaptures {
  /** At the machine: frames that it sends, before link impairments, and frames that it receives. */
  readonly machine: PortCapture[]
  /** At the vLAN: only frames that enter the vLAN at this port, so that each frame is captured once. */
  readonly lan: PortCapture[]
}

interface Capture {
  readonly id: number
  readonly lan: LanKey
  /** The vNIC; null: the whole vLAN. */
  readonly mac: Mac | null
  readonly writer: CaptureWriter
  /** Whether frames were added in this turn of the loop. */
  touched: boolean
}

/** The properties of a port that captures use. */
interface CapturedPort {
  readonly lan: LanKey
  readonly mac: Mac
  readonly macHigh: number
  readonly macLow: number
  readonly captures: PortCaptures
}

export class WorkerCaptures {
  readonly #bytes: Uint8Array
  readonly #notify: (id: number) => void
  readonly #captures = new Map<number, Capture>()
  readonly #touched: Capture[] = []

  constructor(bytes: Uint8Array, notify: (id: number) => void) {
    this.#bytes = bytes
    this.#notify = notify
  }

  start(
    { id, lan, mac, memory }: Extract<Command, { kind: 'capture' }>,
    ports: Iterable<CapturedPort>
  ): void {
    const capture: Capture = { id, lan, mac, writer: new CaptureWriter(memory), touched: false }
    this.#captures.set(id, capture)
    for (const port of ports) addCapture(capture, port)
  }

  end(id: number, ports: Iterable<CapturedPort>): void {
    this.#captures.delete(id)
    for (const { captures } of ports)
      for (const list of [captures.machine, captures.lan]) {
        const position = list.findIndex(({ capture }) => capture.id === id)
        if (position >= 0) list.splice(position, 1)
      }
  }

  /** Adds a new port to the captures that include it. */
  addPort(port: CapturedPort): void {
    for (const capture of this.#captures.values()) addCapture(capture, port)
  }

  /** Copies the frame at `at` to these captures. */
  copy(
    captures: readonly PortCapture[],
    direction: keyof typeof captureDirection,
    at: number,
    length: number
  ): void {
    const stamp = wallClock()
    for (const { capture, interface: index } of captures) {
      capture.writer.put(index, captureDirection[direction], stamp, this.#bytes, at, length)
      if (capture.touched) continue
      capture.touched = true
      this.#touched.push(capture)
    }
  }

  /** Ends a turn: notifies readers that wait for frames. */
  flush(): void {
    if (this.#touched.length === 0) return
    for (const capture of this.#touched) {
      capture.touched = false
      if (capture.writer.shouldNotify()) this.#notify(capture.id)
    }
    this.#touched.length = 0
  }
}

function addCapture(capture: Capture, port: CapturedPort): void {
  if (capture.lan !== port.lan || (capture.mac !== null && capture.mac !== port.mac)) return
  const index = capture.writer.interfaceIndex(port.macHigh, port.macLow)
  if (index < 0) return
  port.captures[capture.mac === null ? 'lan' : 'machine'].push({ capture, interface: index })
}
