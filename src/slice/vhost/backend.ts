/**
 * The vhost-user back end of one virtio device. A front end connects to the listening socket, negotiates features, and
 * shares its memory and rings until it disconnects. The device's own code uses the rings (net-port.ts,
 * console-device.ts).
 *
 * Invariant: a ring starts only when it is enabled and has memory, an address, a size, and descriptors for kick and
 * call.
 */
import { fstatSync } from 'node:fs'
import { unreachable } from '#core/base/ids.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { epollEvents } from '#syscalls/epoll.ts'
import { signalEventfd } from '#syscalls/eventfd.ts'
import { close, SyscallError } from '#syscalls/libc.ts'
import type { CopyList } from '#syscalls/shared-memory.ts'
import {
  acceptUnix,
  peerProcess,
  receiveBytes,
  signalSocket,
  sendBytes
} from '#syscalls/sockets/unix-socket.ts'
import type { DescriptorWatcher } from '../forwarder/base/port.ts'
import { VhostProtocolError } from './fault.ts'
import { GuestMemory } from './guest-memory.ts'
import { InterruptRepeater } from './interrupt-repeater.ts'
import {
  encodeConfigChanged,
  encodeNumber,
  encodeReply,
  encodeRingState,
  type FrontEnd,
  frontEndFeatures,
  type Header,
  headerBytes,
  type Message,
  parseHeader,
  parseMessage,
  protocolFeatures,
  protocolFeaturesBit,
  type RingAddress,
  version1Bit
} from './protocol.ts'
import { Ring } from './ring.ts'

/** Maximum number of messages handled per turn, so that one front end cannot block others. */
const maxMessages = 32
/** Maximum number of received descriptors whose message is incomplete. */
const maxPendingDescriptors = 8

/** A virtio device. Its methods may throw {@link VhostProtocolError} only. */
export interface VhostDevice {
  /** Feature bits, besides those of every device. */
  readonly features: bigint
  readonly rings: number
  readonly frontEnd: FrontEnd
  /** The current configuration space. */
  readonly config: Uint8Array
  started(index: number, ring: Ring): void
  stopped(index: number): void
  kicked(index: number): void
  /** The device has ended, after all its rings were stopped; called once. */
  ended(reason: string): void
}

interface RingState {
  size: number
  base: number
  address: RingAddress | null
  enabled: boolean
  kickFd: number
  callFd: number
  /** Whether `callFd` is a socket of UML, and not an eventfd of QEMU. */
  isCallSocket: boolean
  ring: Ring | null
}

export class Backend {
  readonly #device: VhostDevice
  readonly #watcher: DescriptorWatcher
  readonly #copies: CopyList
  readonly #rings: RingState[]
  readonly #offered: bigint
  readonly #repeater: InterruptRepeater
  #listenFd: number
  #fd = -1
  #channelFd = -1
  #memory: GuestMemory | null = null
  #features = 0n
  #header: Header | null = null
  #bytes: Uint8Array = new Uint8Array(0)
  #descriptors: number[] = []
  #ended = false
  #peerPid = 0

  /** Serves the first front end that connects to `listenFd`. Takes ownership of this descriptor. */
  constructor(listenFd: number, device: VhostDevice, watcher: DescriptorWatcher, copies: CopyList) {
    this.#listenFd = listenFd
    this.#device = device
    this.#watcher = watcher
    this.#copies = copies
    this.#repeater = new InterruptRepeater(watcher, (work) => this.guard(work))
    this.#offered = device.features | frontEndFeatures[device.frontEnd] | version1Bit | protocolFeaturesBit
    this.#rings = Array.from({ length: device.rings }, () => ({
      size: 0,
      base: 0,
      address: null,
      enabled: false,
      kickFd: -1,
      callFd: -1,
      isCallSocket: true,
      ring: null
    }))
    watcher.watch(listenFd, epollEvents.in, () => this.#accept())
  }

  /** Process of the machine's kernel. */
  get peerPid(): number {
    return this.#peerPid
  }

  /** Returns whether the guest's driver accepted all of these device features. */
  accepted(driverFeatures: bigint): boolean {
    return (this.#features & driverFeatures) === driverFeatures
  }

  /** Interrupts the guest for a ring. Throws SyscallError. */
  interrupt(index: number): void {
    const state = this.#rings[index]
    if (state === undefined || state.callFd < 0) return
    if (state.isCallSocket) this.#repeater.send(state.callFd, signalSocket)
    else signalEventfd(state.callFd)
  }

  /** Tells the driver to read the configuration again. */
  configChanged(): void {
    if (this.#channelFd < 0) return
    this.guard(() => this.#repeater.send(this.#channelFd, (fd) => sendBytes(fd, encodeConfigChanged())))
  }

  /** Runs code that accesses the guest. If this fails because of the front end, the device ends. */
  guard(work: () => void): void {
    try {
      work()
    } catch (error: unknown) {
      // Other errors are bugs of this program.
      if (!(error instanceof VhostProtocolError || error instanceof SyscallError)) throw error
      this.end(error.message)
    }
  }

  /** Ends the device with a reason. */
  end(reason: string): void {
    if (this.#ended) return
    this.close()
    this.#device.ended(reason)
  }

  /** Ends the device without calling `ended`. */
  close(): void {
    if (this.#ended) return
    this.#ended = true
    for (let i = 0; i < this.#rings.length; i++) this.#releaseRing(i)
    this.#repeater.close()
    this.#memory?.close()
    this.#memory = null
    this.#closeDescriptors()
    for (const fd of [this.#listenFd, this.#fd]) if (fd >= 0) this.#watcher.unwatch(fd)
    for (const fd of [this.#listenFd, this.#fd, this.#channelFd]) if (fd >= 0) close(fd)
    this.#listenFd = this.#fd = this.#channelFd = -1
  }

  #accept(): void {
    const fd = acceptUnix(this.#listenFd)
    if (fd < 0) return
    this.#watcher.unwatch(this.#listenFd)
    close(this.#listenFd)
    this.#listenFd = -1
    this.#fd = fd
    this.#peerPid = peerProcess(fd)
    this.#watcher.watch(fd, epollEvents.in, () => this.guard(() => this.#read()))
  }

  #read(): void {
    for (let messages = 0; messages < maxMessages && !this.#ended;) {
      const neededBytes = this.#header === null ? headerBytes : this.#header.size
      const missing = neededBytes - this.#bytes.length
      if (missing > 0 && !this.#receive(missing)) return
      if (this.#bytes.length < neededBytes) continue
      const bytes = this.#bytes
      this.#bytes = new Uint8Array(0)
      if (this.#header === null) {
        this.#header = parseHeader(bytes)
      } else {
        const header = this.#header
        this.#header = null
        messages++
        this.#handleMessage(header, bytes)
        this.#closeDescriptors()
      }
    }
  }

  /** Appends received bytes; returns false if there are none or the front end has disconnected. */
  #receive(missing: number): boolean {
    const received = receiveBytes(this.#fd, missing)
    if (received === null) return false
    this.#descriptors.push(...received.descriptors)
    if (received.truncated || this.#descriptors.length > maxPendingDescriptors)
      throw new VhostProtocolError('too many descriptors')
    if (received.bytes.length === 0) {
      this.end('the machine closed the device')
      return false
    }
    this.#bytes = this.#bytes.length === 0 ? received.bytes : Buffer.concat([this.#bytes, received.bytes])
    return true
  }

  #handleMessage(header: Header, payload: Uint8Array): void {
    const message = parseMessage(header, payload)
    const answer = this.#execute(message, payload)
    if (answer !== null) this.#reply(header, answer)
    else if (header.needReply) this.#reply(header, encodeNumber(0n))
  }

  #reply(header: Header, payload: Uint8Array): void {
    if (!sendBytes(this.#fd, encodeReply(header.request, payload)))
      throw new VhostProtocolError('the front end does not read')
  }

  /** Runs a request; returns its own answer, or null for an acknowledgement. */
  #execute(message: Message, payload: Uint8Array): Uint8Array | null {
    switch (message.kind) {
      case 'get-features':
        return encodeNumber(this.#offered)
      case 'get-protocol-features':
        return encodeNumber(protocolFeatures[this.#device.frontEnd])
      case 'get-config':
        return this.#answerConfig(message, payload)
      case 'get-ring-base':
        return this.#stopFor(message.ring)
      case 'log':
        return new Uint8Array(0)
      case 'ignored':
        return null
      case 'set-features':
        this.#features = subset(message.features, this.#offered)
        return null
      case 'set-protocol-features':
        subset(message.features, protocolFeatures[this.#device.frontEnd])
        return null
      case 'channel':
        this.#setChannel(this.#takeDescriptor())
        return null
      case 'memory':
        this.#map(message)
        return null
      case 'ring-size':
      case 'ring-base':
      case 'ring-address':
        this.#configureRing(message)
        return null
      case 'kick':
      case 'call':
      case 'error':
      case 'enable':
        this.#setRing(message)
        return null
      default:
        return unreachable(message)
    }
  }

  #setChannel(fd: number): void {
    this.#repeater.forget(this.#channelFd)
    if (this.#channelFd >= 0) close(this.#channelFd)
    this.#channelFd = fd
  }

  #configureRing(message: Extract<Message, { kind: 'ring-size' | 'ring-base' | 'ring-address' }>): void {
    const state = this.#state(message.ring)
    // QEMU repeats the address when it turns the log off, which can be after a machine has resumed.
    if (message.kind === 'ring-address' && isDeepEqual(message.address, state.address)) return
    if (state.ring !== null) throw new VhostProtocolError('change of a running ring')
    if (message.kind === 'ring-address') state.address = message.address
    else if (message.kind === 'ring-size') state.size = message.value
    else state.base = message.value
  }

  #setRing(message: Extract<Message, { kind: 'kick' | 'call' | 'error' | 'enable' }>): void {
    const state = this.#state(message.ring)
    switch (message.kind) {
      case 'call':
        this.#setCall(message.ring, state, message.withDescriptor)
        return
      case 'kick':
        this.#setKick(message.ring, state, message.withDescriptor)
        return
      case 'enable':
        state.enabled = message.enabled
        if (!message.enabled) this.#stop(message.ring)
        this.#start(message.ring)
        return
      case 'error':
        // The error descriptor is not used, because a fault in a ring ends the device.
        return
      default:
        unreachable(message)
    }
  }

  #setCall(index: number, state: RingState, withDescriptor: boolean): void {
    this.#dropCall(state)
    if (!withDescriptor) return
    state.callFd = this.#takeDescriptor()
    state.isCallSocket = fstatSync(state.callFd).isSocket()
    // The front end may no longer have read the last interrupt from the former descriptor.
    if (state.ring === null) this.#start(index)
    else this.interrupt(index)
  }

  #setKick(index: number, state: RingState, withDescriptor: boolean): void {
    this.#dropKick(state)
    if (!withDescriptor) throw new VhostProtocolError('ring without a kick')
    const fd = this.#takeDescriptor()
    state.kickFd = fd
    // The descriptor is never read: edge-triggered events report each kick.
    this.#watcher.watch(fd, epollEvents.in, () => this.#kicked(index, fd), true)
    this.#start(index)
  }

  #kicked(index: number, fd: number): void {
    const state = this.#rings[index]
    if (state === undefined || state.ring === null || state.kickFd !== fd) return
    this.guard(() => this.#device.kicked(index))
  }

  #start(index: number): void {
    const state = this.#state(index)
    const { address, size } = state
    const isComplete = state.enabled && state.kickFd >= 0 && state.callFd >= 0 && address !== null && size > 0
    if (state.ring !== null || !isComplete || this.#memory === null) return
    state.ring = new Ring(this.#memory, this.#copies, size, address, state.base)
    this.#device.started(index, state.ring)
    // The driver may have sent its kick before the ring started.
    this.#device.kicked(index)
    // A ring that continues may have been stopped between its last buffers and their interrupt.
    if (state.base !== 0) this.interrupt(index)
  }

  #stop(index: number): void {
    const state = this.#state(index)
    if (state.ring === null) return
    this.#device.stopped(index)
    state.base = state.ring.base
    state.ring.close()
    state.ring = null
  }

  /** Stops a ring until it has a new kick descriptor. QEMU does so when it pauses the machine, and at a reset of the device. */
  #stopFor(index: number): Uint8Array {
    this.#stop(index)
    this.#dropKick(this.#state(index))
    return encodeRingState(index, this.#state(index).base)
  }

  /** Replaces the memory. Running rings continue in the new one: QEMU sends it whenever the guest's memory map changes. */
  #map({ regions }: Extract<Message, { kind: 'memory' }>): void {
    if (this.#descriptors.length !== regions.length) throw new VhostProtocolError('memory without its file')
    for (let i = 0; i < this.#rings.length; i++) this.#stop(i)
    this.#memory?.close()
    this.#memory = null
    this.#memory = new GuestMemory(this.#descriptors, regions)
    for (let i = 0; i < this.#rings.length; i++) this.#start(i)
  }

  /** Answers with the request's header, followed by the configuration. */
  #answerConfig(range: { readonly offset: number; readonly size: number }, payload: Uint8Array): Uint8Array {
    const answer = payload.slice()
    answer.fill(0, 12)
    answer.set(this.#device.config.subarray(range.offset, range.offset + range.size), 12)
    return answer
  }

  #state(index: number): RingState {
    const state = this.#rings[index]
    if (state === undefined) throw new VhostProtocolError(`no ring ${index}`)
    return state
  }

  #takeDescriptor(): number {
    const fd = this.#descriptors.shift()
    if (fd === undefined) throw new VhostProtocolError('descriptor missing')
    return fd
  }

  #dropKick(state: RingState): void {
    if (state.kickFd < 0) return
    this.#watcher.unwatch(state.kickFd)
    close(state.kickFd)
    state.kickFd = -1
  }

  #dropCall(state: RingState): void {
    this.#repeater.forget(state.callFd)
    if (state.callFd >= 0) close(state.callFd)
    state.callFd = -1
  }

  #releaseRing(index: number): void {
    this.#stop(index)
    const state = this.#state(index)
    this.#dropKick(state)
    this.#dropCall(state)
  }

  #closeDescriptors(): void {
    for (const fd of this.#descriptors.splice(0)) close(fd)
  }
}

function subset(features: bigint, offered: bigint): bigint {
  if ((features & ~offered) !== 0n)
    throw new VhostProtocolError(`features ${features.toString(16)} not offered`)
  return features
}
