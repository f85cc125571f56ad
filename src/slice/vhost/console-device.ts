/**
 * A virtio console with many ports (virtio 1.2, 5.3) behind one listening socket. A port is added in the guest at its
 * first use, because the guest reserves 1 MB for each port. It is never removed.
 */
import type { DescriptorWatcher } from '../forwarder/base/port.ts'
import { Backend, type VhostDevice } from './backend.ts'
import type { ConsoleReport } from './console-contract.ts'
import { ConsolePort, type ConsolePortHost, copies } from './console-port.ts'
import { VhostProtocolError } from './fault.ts'
import { readAll } from './guest-memory.ts'
import { allocate, type NativeMemory } from '#syscalls/libc.ts'
import type { Ring } from './ring.ts'

/** VIRTIO_CONSOLE_F_MULTIPORT. */
const multiport = 1n << 1n
/** struct virtio_console_config: columns 2, rows 2, ports 4, emergency write 4. */
const configBytes = 12
const maxPortsAt = 4
/** Rings of control messages: to the guest and from it. */
const controlReceive = 2
const controlTransmit = 3
/** struct virtio_console_control: port 4, event 2, value 2. */
const controlBytes = 8
/** Longest accepted control message; only the first 8 bytes are read. */
const maxControlBytes = 256
/** Maximum number of unread control messages per port. With more, the device ends. */
const maxControlsPerPort = 3
/** Maximum number of control messages per turn and direction. */
const controlsPerTurn = 64

const event = { deviceReady: 0, portAdd: 1, portReady: 3, portOpen: 6 } as const

const staging: NativeMemory = allocate(controlsPerTurn * maxControlBytes)

/** Maximum number of ports per console. Linux allows far more. */
export const maxConsolePorts = 31

interface Control {
  readonly port: number
  readonly event: number
  readonly value: number
}

export class ConsoleDevice implements VhostDevice, ConsolePortHost {
  readonly features: bigint = multiport
  readonly frontEnd = 'uml'
  readonly rings: number
  readonly config: Uint8Array = new Uint8Array(configBytes)

  readonly #id: number
  readonly #report: (report: ConsoleReport) => void
  readonly #wake: () => void
  readonly #backend: Backend
  readonly #ports: ConsolePort[]
  /** Ports with pending work. */
  readonly #dirty = new Set<ConsolePort>()
  readonly #controls: Control[] = []
  #controlReceive: Ring | null = null
  #controlTransmit: Ring | null = null
  #controlDirty = false
  #connected = false

  /** `wake` requests {@link pump} in this turn. Owns the listening socket. Throws RangeError, SyscallError. */
  constructor(
    options: { readonly id: number; readonly listenFd: number; readonly maxPorts: number },
    watcher: DescriptorWatcher,
    report: (report: ConsoleReport) => void,
    wake: () => void
  ) {
    const { id, listenFd, maxPorts } = options
    if (!Number.isInteger(maxPorts) || maxPorts < 1 || maxPorts > maxConsolePorts)
      throw new RangeError(`a console cannot have ${maxPorts} ports`)
    this.#id = id
    this.#report = report
    this.#wake = wake
    this.rings = 2 * (maxPorts + 1)
    new DataView(this.config.buffer).setUint32(maxPortsAt, maxPorts, true)
    this.#ports = Array.from({ length: maxPorts }, (_, port) => new ConsolePort(port, this))
    this.#backend = new Backend(listenFd, this, watcher, copies)
  }

  /** Returns a port, or null if the number is out of range. */
  port(id: number): ConsolePort | null {
    return this.#ports[id] ?? null
  }

  /** Ends the device without a report. */
  close(): void {
    this.#backend.close()
  }

  /** Schedules a port for {@link pump}. */
  touch(port: ConsolePort): void {
    if (port.wanted) this.#addPort(port)
    this.#dirty.add(port)
    this.#wake()
  }

  /** Transfers pending bytes; returns whether more remain for the next turn. */
  pump(): boolean {
    this.#backend.guard(() => this.#pump())
    return this.#dirty.size > 0 || this.#controlDirty
  }

  // ConsolePortHost, for the ports.

  announce(port: number, open: boolean): void {
    this.#queueControl(port, event.portOpen, open ? 1 : 0)
  }

  report(report: ConsoleReport): void {
    this.#report(report)
  }

  interrupt(ring: 'receive' | 'transmit', port: number): void {
    this.#backend.interrupt(ringOf(port) + (ring === 'receive' ? 0 : 1))
  }

  // VhostDevice, for the back end.

  started(index: number, ring: Ring): void {
    this.#attach(index, ring)
  }

  stopped(index: number): void {
    this.#attach(index, null)
  }

  kicked(index: number): void {
    const port = portOf(index)
    if (port === null) this.#controlDirty = true
    else this.#dirty.add(this.#ports[port] as ConsolePort)
    this.#wake()
  }

  ended(reason: string): void {
    this.#dirty.clear()
    this.#controlDirty = false
    this.#report({ kind: 'disconnected', device: this.#id, reason })
  }

  #attach(index: number, ring: Ring | null): void {
    if (index === controlReceive) this.#controlReceive = ring
    else if (index === controlTransmit) this.#controlTransmit = ring
    else this.#ports[portOf(index) as number]?.attach(index % 2 === 0 ? 'receive' : 'transmit', ring)
  }

  #pump(): void {
    // Handle control messages first, because the guest sent them before the bytes on the ports.
    if (this.#controlDirty) this.#receiveControls()
    for (const port of Array.from(this.#dirty)) {
      this.#dirty.delete(port)
      if (port.pump()) this.#dirty.add(port)
    }
    this.#sendControls()
  }

  /** Receives control messages from the guest. */
  #receiveControls(): void {
    const ring = this.#controlTransmit
    this.#controlDirty = false
    if (ring === null) return
    ring.fetch()
    let count = 0
    while (count < controlsPerTurn && ring.take(false)) {
      if (ring.total < controlBytes || ring.total > maxControlBytes || ring.segments !== 1)
        throw new VhostProtocolError(`control message of ${ring.total} bytes`)
      copies.add(ring.segmentAt[0] as number, staging.address + count * controlBytes, controlBytes)
      ring.complete(0)
      count++
    }
    if (count === 0) return
    readAll(copies)
    copies.clear()
    this.#controlDirty = ring.waiting > 0
    ring.publish()
    if (ring.wantsInterrupt()) this.#backend.interrupt(controlTransmit)
    const { view } = staging
    const messages = Array.from({ length: count }, (_, i): Control => {
      const at = i * controlBytes
      return {
        port: view.getUint32(at, true),
        event: view.getUint16(at + 4, true),
        value: view.getUint16(at + 6, true)
      }
    })
    for (const message of messages) this.#handleControl(message.port, message.event, message.value)
  }

  #handleControl(id: number, type: number, value: number): void {
    if (type === event.deviceReady) {
      if (value !== 1) throw new VhostProtocolError('the driver rejected the console')
      this.#connect()
      return
    }
    const port = this.#ports[id]
    if (port === undefined || !port.added) throw new VhostProtocolError(`no console port ${id}`)
    if (type === event.portReady) {
      if (value !== 1) throw new VhostProtocolError(`the driver rejected port ${id}`)
      port.ready()
    } else if (type === event.portOpen) port.guestOpened(value !== 0)
    this.#dirty.add(port)
  }

  #connect(): void {
    if (this.#connected) return
    this.#connected = true
    this.#report({ kind: 'connected', device: this.#id })
    for (const port of this.#ports) if (port.wanted) this.#addPort(port)
  }

  #addPort(port: ConsolePort): void {
    if (!this.#connected || port.added) return
    port.added = true
    this.#queueControl(port.id, event.portAdd, 1)
  }

  #queueControl(port: number, type: number, value: number): void {
    this.#controls.push({ port, event: type, value })
    this.#wake()
  }

  /** Sends control messages to the guest. */
  #sendControls(): void {
    const ring = this.#controlReceive
    if (ring === null || this.#controls.length === 0) return
    if (this.#controls.length > maxControlsPerPort * this.#ports.length + controlsPerTurn)
      throw new VhostProtocolError('the guest does not read control messages')
    ring.fetch()
    let count = 0
    while (count < Math.min(this.#controls.length, controlsPerTurn) && ring.take(true)) {
      if ((ring.segmentLength[0] as number) < controlBytes)
        throw new VhostProtocolError('control buffer too small')
      const message = this.#controls[count] as Control
      const at = count * controlBytes
      staging.view.setUint32(at, message.port, true)
      staging.view.setUint16(at + 4, message.event, true)
      staging.view.setUint16(at + 6, message.value, true)
      copies.add(ring.segmentAt[0] as number, staging.address + at, controlBytes)
      ring.complete(controlBytes)
      count++
    }
    if (count === 0) return
    this.#controls.splice(0, count)
    ring.publish()
    if (ring.wantsInterrupt()) this.#backend.interrupt(controlReceive)
    // If there are no free buffers, the guest's next kick continues the transfer.
    if (this.#controls.length > 0 && ring.waiting > 0) this.#controlDirty = true
  }
}

/**
 * Returns the first ring of a port. Port 0 has rings 0 and 1, control messages have 2 and 3, and the other ports follow
 * in order.
 */
function ringOf(port: number): number {
  return port === 0 ? 0 : 2 * (port + 1)
}

/** Returns the port of a ring; null for the control rings. */
function portOf(ring: number): number | null {
  const pair = ring >> 1
  if (pair === 1) return null
  return pair === 0 ? 0 : pair - 1
}
