/**
 * Relays encrypted trunk datagrams for other members, and carries those of this host's slices over the connections to
 * other daemons. A separate thread does this (relay-worker.ts). The thread starts with the first request, so that a
 * host that relays nothing opens no port.
 */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import * as z from 'zod'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { type HostId, unreachable } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { EpollWorker } from '#syscalls/epoll-worker.ts'
import { close, errno, SyscallError } from '#syscalls/libc.ts'
import { formatIp, type Ip, parseIp } from '#syscalls/sockets/socket-address.ts'
import { type TakenSocket, takeSocket } from '#syscalls/sockets/tcp.ts'
import { ipToBind, openUdp, type UdpPorts, type UdpSocket } from '#syscalls/sockets/udp.ts'
import { concatBytes } from '#core/base/cbor.ts'
import { jsonProtocol } from '../local/wire.ts'

const streamProtocol = 'trunk-datagrams'
/** Maximum time for which a member waits for the address of the other end. */
const addressWaitMs = 1_500
const requestTimeoutMs = 5_000
/** Interval at which the setting `relay` is applied and streams are moved to better connections. */
const checkMs = 5_000

export interface RelayWorkerStart {
  readonly udpFd: number
  readonly wakeFd: number
}

/** Commands to the thread; its eventfd is written after each. */
export type RelayCommand =
  /**
   * Adds one end of a relayed trunk for a member. Reports the address of the other end, after `waitMs` at the latest.
   */
  | {
      readonly kind: 'pair'
      readonly id: number
      readonly index: number
      readonly peer: number
      /** Number of the member's stream. */
      readonly owner: number
      readonly waitMs: number
    }
  /** Connects a slice of this host to a stream. */
  | {
      readonly kind: 'tunnel'
      readonly index: number
      readonly peer: number
      readonly ip: Ip
      readonly port: number
      readonly stream: number
    }
  /** Bytes that arrived on the incoming stream `inlet`, from the host to which `stream` sends. */
  | {
      readonly kind: 'received'
      readonly stream: number
      readonly inlet: number
      readonly bytes: Uint8Array<ArrayBuffer>
    }
  | { readonly kind: 'inlet-closed'; readonly inlet: number }
  /** Adds a plain connection to the host to which `stream` sends. The thread closes the descriptor. */
  | ({ readonly kind: 'socket'; readonly stream: number } & TakenSocket)
  /** The host to which `stream` sends is no longer connected: its plain connections end. */
  | { readonly kind: 'disconnected'; readonly stream: number }
  /** The given number of bytes of a `send` report were sent. */
  | { readonly kind: 'written'; readonly stream: number; readonly bytes: number }
  | { readonly kind: 'permission'; readonly relays: boolean }
  | { readonly kind: 'stop' }

export type RelayReport =
  | {
      readonly kind: 'pair'
      readonly id: number
      readonly accepted: boolean
      /** Address of the other end; port 0: unknown. */
      readonly ip: Ip
      readonly port: number
    }
  | { readonly kind: 'send'; readonly stream: number; readonly bytes: Uint8Array<ArrayBuffer> }
  /** The last plain connection to a host has ended. */
  | { readonly kind: 'socket-closed'; readonly stream: number }
  /** An incoming stream contains invalid data. */
  | { readonly kind: 'invalid'; readonly inlet: number }

const index = z.int().min(1).max(0xffff_ffff)
const question = z.strictObject({
  /** Receiver indexes of the requesting host's slice and of the slice at the other end. */
  index,
  peer: index,
  /** Whether to wait for the address of the other end. */
  waits: z.boolean()
})
export interface RelayAnswer {
  /** The relay's UDP port. */
  readonly port: number
  /** Outside address of the other end, as the relay sees it; null: unknown. */
  readonly address: { readonly ip: string; readonly port: number } | null
}
const udpPort = z.int().min(1).max(65_535)
const reply = z.object({
  port: udpPort,
  address: z.object({ ip: z.ipv4(), port: udpPort }).nullable(),
  /** An IPv6 address in place of `address`, in which earlier releases accept only IPv4. */
  ipv6: z.object({ ip: z.ipv6(), port: udpPort }).nullish()
})

const protocol = jsonProtocol('trunk-relay', question, reply)

export interface DatagramRelayOptions {
  readonly mesh: Mesh
  /** Ranges of UDP ports: the first free port is used. */
  readonly ports: readonly UdpPorts[]
  /** Returns whether the operator permits relaying for other members. */
  readonly isPermitted: () => boolean
  readonly log: Log
  /** Replaces relay-worker.ts. */
  readonly program?: URL
}

/** The outgoing stream to another daemon. The other daemon opens a stream for the opposite direction. */
interface Outlet {
  readonly peer: HostId
  stream: Duplex | null
  isOpening: boolean
  /** The member that relays the connection of the stream; null: it is direct. */
  relay: HostId | null
  /** Whether the plain connection has ended or could not be opened: it is opened again at the next check. */
  hasLostSocket: boolean
}

interface Running {
  readonly worker: EpollWorker<RelayCommand, RelayReport>
  readonly socket: UdpSocket
}

type PairReport = Extract<RelayReport, { kind: 'pair' }>

export class DatagramRelay {
  readonly #options: DatagramRelayOptions
  readonly #outlets = new Map<number, Outlet>()
  readonly #numbers = new Map<HostId, number>()
  readonly #inlets = new Map<number, Duplex>()
  readonly #requests = new Map<number, (report: PairReport) => void>()
  readonly #timer: NodeJS.Timeout
  #running: Running | null = null
  #nextId = 1
  /** Whether this relay is closed. Requests can still arrive until the mesh is closed. */
  #isClosed = false

  constructor(options: DatagramRelayOptions) {
    this.#options = options
    const { mesh } = options
    protocol.serve(mesh, (request, from) => this.#serve(request, from))
    mesh.serveStream(streamProtocol, (stream, from) => this.#receive(stream, from))
    mesh.servePlainSockets((socket, from) => this.#passSocket(socket, from))
    mesh.on((event) => {
      if (event.kind === 'member-disconnected' && this.#numbers.has(event.peer))
        this.#post({ kind: 'disconnected', stream: this.#numberOf(event.peer) })
    })
    this.#timer = setInterval(() => this.#check(), checkMs)
  }

  /** Asks a member to relay between a slice of this host and a slice of another host. Throws ViolinError. */
  async ask(relay: HostId, ownIndex: number, peer: number, waits: boolean): Promise<RelayAnswer> {
    const request = { index: ownIndex, peer, waits }
    const signal = answerTimeout(requestTimeoutMs)
    const { port, address, ipv6 } = await protocol.ask(this.#options.mesh, relay, request, signal)
    return { port, address: address ?? ipv6 ?? null }
  }

  /**
   * Connects a slice of this host with a slice of another member, over the connection to the member's daemon or to a
   * relay's daemon. Returns the address of this host to which the slice sends. Throws SyscallError.
   */
  openTunnel(
    host: HostId,
    slice: { readonly index: number; readonly port: number },
    peer: number
  ): { readonly ip: string; readonly port: number } {
    const { socket } = this.#start()
    const ip = '127.0.0.1'
    const stream = this.#numberOf(host)
    this.#post({
      kind: 'tunnel',
      index: slice.index,
      peer,
      ip: parseIp(ip) as Ip,
      port: slice.port,
      stream
    })
    return { ip, port: socket.port }
  }

  close(): void {
    this.#isClosed = true
    clearInterval(this.#timer)
    for (const { stream } of this.#outlets.values()) stream?.destroy()
    for (const stream of this.#inlets.values()) stream.destroy()
    this.#post({ kind: 'stop' })
  }

  async #serve(
    { index: ownIndex, peer, waits }: z.infer<typeof question>,
    from: HostId
  ): Promise<z.input<typeof reply>> {
    const { socket } = this.#start()
    const id = this.#nextId++
    const { promise, resolve } = Promise.withResolvers<PairReport>()
    this.#requests.set(id, resolve)
    const waitMs = waits ? addressWaitMs : 0
    this.#post({ kind: 'pair', id, index: ownIndex, peer, owner: this.#numberOf(from), waitMs })
    const { accepted, ip, port } = await promise
    if (!accepted)
      throw new ViolinError(
        'refused',
        'this host already relays as many trunks as it can',
        'another member is tried next'
      )
    const address = port === 0 ? null : { ip: formatIp(ip), port }
    const isIpv6 = typeof ip === 'string'
    return { port: socket.port, address: isIpv6 ? null : address, ...(isIpv6 ? { ipv6: address } : {}) }
  }

  #start(): Running {
    if (this.#running !== null) return this.#running
    if (this.#isClosed)
      throw new ViolinError('refused', 'this daemon is stopping', 'another member is tried next')
    const { ports, isPermitted, program, log } = this.#options
    const socket = openFirst(ports)
    const start: Omit<RelayWorkerStart, 'wakeFd'> = { udpFd: socket.fd }
    const worker = new EpollWorker<RelayCommand, RelayReport>(program ?? ownProgram(), start, {
      onReport: (report) => this.#handleReport(report),
      onError: ({ message }) => log.warn('relay failed', { reason: message }),
      onExit: () => {
        this.#running = null
        for (const [id, answer] of this.#requests)
          answer({ kind: 'pair', id, accepted: false, ip: 0, port: 0 })
        this.#requests.clear()
        close(socket.fd)
      }
    })
    this.#running = { worker, socket }
    this.#post({ kind: 'permission', relays: isPermitted() })
    return this.#running
  }

  #post(command: RelayCommand): void {
    this.#running?.worker.post(command, command.kind === 'received' ? [command.bytes.buffer] : [])
  }

  #handleReport(report: RelayReport): void {
    switch (report.kind) {
      case 'pair':
        this.#requests.get(report.id)?.(report)
        this.#requests.delete(report.id)
        return
      case 'send':
        return this.#send(report.stream, report.bytes)
      case 'socket-closed':
        ;(this.#outlets.get(report.stream) as Outlet).hasLostSocket = true
        return
      case 'invalid':
        this.#inlets.get(report.inlet)?.destroy()
        return
      default:
        unreachable(report)
    }
  }

  /** Sends a chunk of datagrams. Without an open stream the chunk is lost, as packets can be on any network. */
  #send(number: number, bytes: Uint8Array): void {
    const outlet = this.#outlets.get(number) as Outlet
    const written = (): void => this.#post({ kind: 'written', stream: number, bytes: bytes.length })
    if (outlet.stream !== null) return void outlet.stream.write(bytes, written)
    written()
    void this.#open(outlet)
  }

  async #open(outlet: Outlet): Promise<void> {
    const { mesh, log } = this.#options
    const { peer } = outlet
    // A tunnel inside a trunk could carry that very trunk.
    if (outlet.isOpening || this.#isClosed || !mesh.isMember(peer) || mesh.isInTrunk(peer)) return
    outlet.isOpening = true
    try {
      const relay = mesh.relayOf(peer)
      const stream = await mesh.openStream(peer, streamProtocol, answerTimeout(requestTimeoutMs))
      const formerStream = outlet.stream
      Object.assign(outlet, { stream, relay })
      formerStream?.end()
      stream.resume().once('close', () => {
        if (outlet.stream === stream) outlet.stream = null
      })
      void this.#openSocket(outlet)
    } catch (error: unknown) {
      log.debug('no stream for datagrams', { peer, reason: errorData(error).message })
    } finally {
      outlet.isOpening = false
    }
  }

  /**
   * Opens a plain connection to a daemon, because the encryption of a stream costs more than the rest of the transport,
   * and the datagrams are encrypted already. Without it, they stay on the stream.
   */
  async #openSocket(outlet: Outlet): Promise<void> {
    const { mesh, log } = this.#options
    const { peer } = outlet
    outlet.hasLostSocket = false
    if (this.#isClosed || !mesh.isMember(peer)) return
    try {
      const socket = await mesh.openPlainSocket(peer, answerTimeout(requestTimeoutMs))
      if (socket !== null) this.#passSocket(socket, peer)
    } catch (error: unknown) {
      const { code, message } = errorData(error)
      // A host that refuses the request would refuse it again.
      outlet.hasLostSocket = code !== 'refused'
      log.debug('no plain connection for datagrams', { peer, reason: message })
    }
  }

  #passSocket(socket: Socket, peer: HostId): void {
    if (this.#isClosed) return void socket.destroy()
    this.#start()
    this.#post({ kind: 'socket', stream: this.#numberOf(peer), ...takeSocket(socket) })
  }

  #receive(stream: Duplex, from: HostId): void {
    if (this.#isClosed) return void stream.destroy()
    this.#start()
    const number = this.#numberOf(from)
    const inlet = this.#nextId++
    this.#inlets.set(inlet, stream)
    // Collect all chunks of one turn of the event loop into one message, because each message wakes the thread.
    let chunks: Uint8Array[] = []
    const pass = (): void => {
      const bytes = concatBytes(...chunks)
      chunks = []
      this.#post({ kind: 'received', stream: number, inlet, bytes })
    }
    stream.on('data', (bytes: Uint8Array) => {
      if (chunks.push(bytes) === 1) setImmediate(pass)
    })
    stream.once('end', () => stream.end())
    stream.once('close', () => {
      this.#inlets.delete(inlet)
      this.#post({ kind: 'inlet-closed', inlet })
    })
  }

  #numberOf(peer: HostId): number {
    let number = this.#numbers.get(peer)
    if (number === undefined) {
      number = this.#nextId++
      this.#numbers.set(peer, number)
      this.#outlets.set(number, { peer, stream: null, isOpening: false, relay: null, hasLostSocket: false })
    }
    return number
  }

  /**
   * Applies the setting `relay`, replaces streams if the connection to their peer now takes another route, and replaces
   * lost plain connections.
   */
  #check(): void {
    const { mesh, isPermitted } = this.#options
    this.#post({ kind: 'permission', relays: isPermitted() })
    for (const outlet of this.#outlets.values())
      if (outlet.stream !== null && outlet.relay !== mesh.relayOf(outlet.peer)) void this.#open(outlet)
      else if (outlet.hasLostSocket) void this.#openSocket(outlet)
  }
}

/** Opens the first free port in the ranges. Throws SyscallError if there is none. */
function openFirst(ranges: DatagramRelayOptions['ports']): UdpSocket {
  for (const [index, { first, last, ip }] of ranges.entries()) {
    try {
      return openUdp(first, last, ipToBind(ip))
    } catch (error: unknown) {
      const isTaken = error instanceof SyscallError && error.errno === errno.EADDRINUSE
      if (!isTaken || index === ranges.length - 1) throw error
    }
  }
  throw new RangeError('no port')
}

function ownProgram(): URL {
  return new URL(import.meta.url.endsWith('.ts') ? './relay-worker.ts' : './relay-worker.js', import.meta.url)
}
