/**
 * Controls the consoles of a slice's machines from the main thread: one worker, one device per machine, and streams
 * on the ports of a device.
 */
import { EventEmitter } from 'node:events'
import { ViolinError } from '#core/base/errors.ts'
import { EpollWorker } from '#syscalls/epoll-worker.ts'
import { close } from '#syscalls/libc.ts'
import type { ConsoleCommand, ConsoleReport } from './console-contract.ts'
import { PortStream } from './port-stream.ts'

/** Default number of ports. Each port takes 24 KB of the guest's memory, and 1 MB after its first use. */
const defaultPorts = 16

interface ConsoleEvents {
  /** The guest's driver is ready. */
  connected: []
  /** The device and its streams have ended: the machine ended or violated the protocol, or the worker failed. */
  disconnected: [reason: string]
}

/** Functions of {@link Consoles} that a device uses. */
interface DeviceHost {
  post(command: ConsoleCommand): void
  addStream(make: (number: number) => PortStream): PortStream
  removeStream(stream: PortStream): void
  removeDevice(id: number): void
}

/** One machine's console. */
export class ConsoleDevice extends EventEmitter<ConsoleEvents> {
  readonly id: number
  readonly maxPorts: number
  readonly #host: DeviceHost
  readonly #streams = new Map<number, PortStream>()
  #connected = false
  #closed = false

  constructor(id: number, maxPorts: number, host: DeviceHost) {
    super()
    this.id = id
    this.maxPorts = maxPorts
    this.#host = host
  }

  get connected(): boolean {
    return this.#connected
  }

  /**
   * Opens a stream on a port, 0..maxPorts-1. After the first use, the port appears in the guest as /dev/vportNpPORT
   * (N: index of the console among the virtio devices). The machine need not run yet. Throws RangeError for a port
   * that does not exist or is in use, and ViolinError `not-running-here` if the device has ended.
   */
  openPort(port: number): PortStream {
    if (this.#closed)
      throw new ViolinError('not-running-here', 'the machine has ended', 'see its state: violin show')
    if (!Number.isInteger(port) || port < 0 || port >= this.maxPorts) throw new RangeError(`no port ${port}`)
    if (this.#streams.has(port)) throw new RangeError(`port ${port} is in use`)
    const stream = this.#host.addStream((number) => {
      return new PortStream(port, number, {
        post: (command) => {
          if (!this.#closed) this.#host.post(command)
        },
        released: (ended) => {
          this.#streams.delete(port)
          this.#host.removeStream(ended)
        }
      })
    })
    this.#streams.set(port, stream)
    this.#host.post({ kind: 'open', device: this.id, port, stream: stream.number })
    return stream
  }

  /** Ends the device and its streams. The guest's driver loses the device too. */
  close(): void {
    if (this.#closed) return
    this.#host.post({ kind: 'detach', device: this.id })
    this.#end()
  }

  /** Called by {@link Consoles} when the driver is ready. */
  handleConnected(): void {
    this.#connected = true
    this.emit('connected')
  }

  /** Called by {@link Consoles} when the device has ended in the worker. */
  handleDisconnected(reason: string): void {
    if (this.#closed) return
    this.#end()
    this.emit('disconnected', reason)
  }

  #end(): void {
    this.#closed = true
    this.#connected = false
    this.#host.removeDevice(this.id)
    for (const stream of Array.from(this.#streams.values())) stream.destroy()
  }
}

export class Consoles implements AsyncDisposable {
  readonly #worker: EpollWorker<ConsoleCommand, ConsoleReport>
  readonly #devices = new Map<number, ConsoleDevice>()
  readonly #streams = new Map<number, PortStream>()
  #count = 0

  private constructor() {
    let failure = 'the console worker ended'
    this.#worker = new EpollWorker(
      ownProgram(),
      {},
      {
        onReport: (report) => this.#take(report),
        onError: ({ message }) => void (failure = `the console worker failed: ${message}`),
        onExit: () =>
          Array.from(this.#devices.values()).forEach((device) => device.handleDisconnected(failure))
      }
    )
  }

  /** Starts the worker, one per slice. */
  static start(): Consoles {
    return new Consoles()
  }

  /**
   * Waits for the console of a machine on `listenFd`, a listening AF_UNIX stream socket. Takes ownership of this
   * socket. `maxPorts` cannot change while the machine runs. Errors are reported as `disconnected`.
   */
  attach(listenFd: number, options: { readonly maxPorts?: number } = {}): ConsoleDevice {
    const id = ++this.#count
    const maxPorts = options.maxPorts ?? defaultPorts
    const device = new ConsoleDevice(id, maxPorts, {
      post: (command) => this.#post(command),
      addStream: (make) => {
        const stream = make(++this.#count)
        this.#streams.set(stream.number, stream)
        return stream
      },
      removeStream: (stream) => this.#streams.delete(stream.number),
      removeDevice: (deviceId) => this.#devices.delete(deviceId)
    })
    this.#devices.set(id, device)
    if (this.#worker.hasEnded) {
      close(listenFd)
      process.nextTick(() => device.handleDisconnected('the console worker has ended'))
    } else this.#post({ kind: 'attach', device: id, listenFd, maxPorts })
    return device
  }

  /** Ends all devices and the worker; resolves when the worker has stopped. */
  async stop(): Promise<void> {
    for (const device of Array.from(this.#devices.values())) device.close()
    await this.#worker.stop()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  #post(command: ConsoleCommand): void {
    this.#worker.post(command, command.kind === 'data' ? [command.bytes.buffer] : [])
  }

  #take(report: ConsoleReport): void {
    if (report.kind === 'connected') this.#devices.get(report.device)?.handleConnected()
    else if (report.kind === 'disconnected')
      this.#devices.get(report.device)?.handleDisconnected(report.reason)
    else this.#streams.get(report.stream)?.handleReport(report)
  }
}

function ownProgram(): URL {
  const workerFile = import.meta.url.endsWith('.ts') ? './console-worker.ts' : './console-worker.js'
  return new URL(workerFile, import.meta.url)
}
