/**
 * The ports of QEMU's virtio console that carry sessions. QEMU listens on a socket for each, and a connection opens the
 * host's side of the port. The socket does not show that the guest has closed its side, so the monitor is asked for that.
 */
import { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectSocket } from '../virtual/sockets.ts'
import { type Commands, fieldsOf } from './commands.ts'

/** Pauses between the checks after a program has ended. Later ones follow events, which QEMU delays by up to a second. */
const checkPausesMs = [0, 10, 20, 40, 80, 160, 320]
const openCheckMs = 100

/** Returns the name of a port's socket and character device. */
export function portName(port: number): string {
  return `port${port}`
}

/** Returns the character devices whose port is open in the guest. Throws ViolinError. */
export async function openInGuest(monitor: Commands): Promise<Set<unknown>> {
  const devices = await monitor.run('query-chardev')
  const all = (Array.isArray(devices) ? devices : []).map(fieldsOf)
  return new Set(all.filter((one) => one['frontend-open'] === true).map(({ label }) => label))
}

export class SessionPorts {
  readonly #monitor: Commands
  readonly #sockets: string
  readonly #open = new Map<number, SessionPort>()
  /** Ports that the guest has opened for their present session, or never will. */
  readonly #watched = new Set<SessionPort>()

  constructor(monitor: Commands, sockets: string) {
    this.#monitor = monitor
    this.#sockets = sockets
    monitor.onEvent((event, { open }) => {
      if (event === 'VSERPORT_CHANGE' && open === false) void this.#check()
    })
  }

  /** Opens a port as `PortStream` of vhost/port-stream.ts does. Throws SyscallError. */
  open(number: number): SessionPort {
    const socket = new Socket({ fd: connectSocket(this.#sockets, portName(number)), allowHalfOpen: true })
    const port = new SessionPort(number, socket, () => this.#settle())
    this.#open.set(number, port)
    port.once('close', () => {
      this.#open.delete(number)
      this.#watched.delete(port)
    })
    return port
  }

  /** Returns a function that ends the present streams of these ports as soon as the guest does not have them open. */
  watcher(numbers: readonly number[]): () => void {
    const ports = numbers.flatMap((number) => this.#open.get(number) ?? [])
    return () => {
      for (const port of ports) if (!port.isClosing) this.#watched.add(port)
      void this.#checkSoon(ports)
    }
  }

  /**
   * Resolves when the guest has opened a port. QEMU drops its notice of a connection from before the boot, and the guest
   * then reads an end of file. Throws ViolinError when QEMU has ended.
   */
  async untilOpenInGuest(number: number): Promise<void> {
    while (!(await openInGuest(this.#monitor)).has(portName(number))) await sleep(openCheckMs)
  }

  close(): void {
    for (const port of this.#open.values()) port.destroy()
  }

  async #checkSoon(ports: readonly SessionPort[]): Promise<void> {
    for (const pauseMs of checkPausesMs) {
      await sleep(pauseMs)
      if (ports.some((port) => this.#watched.has(port))) await this.#check()
    }
  }

  async #check(): Promise<void> {
    const ports = [...this.#watched]
    if (ports.length === 0) return
    const open = await openInGuest(this.#monitor).catch(() => null)
    for (const port of ports)
      if (open?.has(portName(port.number)) === false && this.#watched.delete(port))
        void port.closeAfterOutput()
  }

  /** Resolves when QEMU has handled all that happened on its sockets before, for which its loop needs two turns. */
  async #settle(): Promise<void> {
    for (const _ of [1, 2]) await this.#monitor.run('query-status').catch(() => null)
  }
}

class SessionPort extends Duplex {
  readonly number: number
  /** Resolves when QEMU has accepted the connection. */
  readonly ready: Promise<void>
  isClosing = false
  readonly #socket: Socket
  readonly #settle: () => Promise<void>
  /** Whether bytes may have moved since this was last reset. */
  #isActive = false

  constructor(number: number, socket: Socket, settle: () => Promise<void>) {
    super({ allowHalfOpen: true })
    this.number = number
    this.ready = settle()
    this.#socket = socket
    this.#settle = settle
    // QEMU closes the connection after the end of the input. Later bytes are dropped.
    socket.on('error', () => undefined)
    socket.on('data', (chunk: Buffer) => {
      this.#isActive = true
      if (!this.push(chunk)) socket.pause()
    })
  }

  /** Ends the stream after the bytes that the guest has written. QEMU keeps them back while the socket is full. */
  async closeAfterOutput(): Promise<void> {
    this.isClosing = true
    const socket = this.#socket
    do {
      this.#isActive = socket.isPaused()
      if (this.#isActive) await new Promise((resolve) => socket.once('resume', resolve))
      await this.#settle()
    } while (this.#isActive && !socket.destroyed)
    socket.destroy()
    this.push(null)
  }

  override _read(): void {
    this.#socket.resume()
  }

  override _write(chunk: Uint8Array, _encoding: BufferEncoding, written: () => void): void {
    this.#socket.write(chunk, () => written())
  }

  override _final(done: () => void): void {
    this.#socket.end()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.isClosing = true
    this.#socket.destroy()
    done(error)
  }
}
