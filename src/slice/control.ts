/**
 * The server of `control.sock`: answers requests line by line, sends events to daemons that said hello, and turns a
 * connection into a session. The socket's permissions restrict access; a daemon of a lower generation is refused.
 */
import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { asError, errorData, ViolinError } from '#core/base/errors.ts'
import type { Duplex } from 'node:stream'
import { contractVersion, type SliceMethods, type SliceRequestLine } from './contract.ts'
import type { SliceEvent } from './status.ts'
import { decodeLine, encodeLine, LineSplitter } from './json-lines.ts'

/** A daemon with more unread bytes than this is disconnected. It gets the whole status when it connects again. */
const maxUnreadBytes: number = 16 * 1024 * 1024

type Method = keyof SliceMethods
/** Handlers of the methods; `hello` runs after the generation was checked. */
export type Handlers = {
  readonly [M in Exclude<Method, 'session'>]: (
    params: SliceMethods[M][0]
  ) => SliceMethods[M][1] | Promise<SliceMethods[M][1]>
} & {
  /** Returns the function that serves the session's stream after the reply was sent. Throws ViolinError. */
  readonly session: (params: SliceMethods['session'][0]) => (stream: Duplex) => void
}

export interface ControlEvents {
  /** A daemon said hello and got its reply. */
  daemonConnected(): void
  /** The last daemon disconnected. */
  daemonsGone(): void
}

interface Connection {
  readonly socket: Socket
  readonly lines: LineSplitter
  /** The daemon's generation; null before its hello. */
  generation: number | null
}

export class Control {
  readonly #handlers: Handlers
  readonly #events: ControlEvents
  readonly #connections = new Set<Connection>()
  readonly #server: Server
  #generation = 0

  /** Starts listening on `path`, which must not exist. */
  constructor(path: string, handlers: Handlers, events: ControlEvents) {
    this.#handlers = handlers
    this.#events = events
    this.#server = createServer((socket) => this.#accept(socket))
    this.#server.listen(path)
  }

  /** Resolves when daemons can connect. */
  async listening(): Promise<void> {
    if (!this.#server.listening) await once(this.#server, 'listening')
  }

  /** Sends an event to the daemons of the highest generation. */
  emit(event: SliceEvent): void {
    const line = encodeLine({ event })
    for (const { socket, generation } of this.#connections) {
      if (generation !== this.#generation || generation === null) continue
      if (socket.writableLength > maxUnreadBytes) socket.destroy()
      else socket.write(line)
    }
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve))
    for (const { socket } of this.#connections) socket.end()
    const timer = setTimeout(() => this.#destroyAll(), 1_000)
    await closed
    clearTimeout(timer)
  }

  #destroyAll(): void {
    for (const { socket } of this.#connections) socket.destroy()
  }

  #accept(socket: Socket): void {
    const connection: Connection = { socket, lines: new LineSplitter(), generation: null }
    this.#connections.add(connection)
    socket.on('error', () => socket.destroy())
    socket.once('close', () => this.#removeConnection(connection))
    const handleData = (chunk: Buffer): void => {
      try {
        connection.lines.push(chunk)
        for (let line = connection.lines.next(); line !== null; line = connection.lines.next()) {
          const request = parse(line)
          if (request.method === 'session') {
            socket.off('data', handleData)
            return this.#becomeSession(connection, request)
          }
          void this.#answer(connection, request)
        }
      } catch (error: unknown) {
        socket.destroy(asError(error))
      }
    }
    socket.on('data', handleData)
  }

  async #answer(
    connection: Connection,
    request: Exclude<SliceRequestLine, { method: 'session' }>
  ): Promise<void> {
    const { socket } = connection
    try {
      const result = await this.#call(connection, request)
      socket.write(encodeLine({ id: request.id, result }))
      // Notify after the reply, so that the resulting events are sent after it.
      if (request.method === 'hello') this.#events.daemonConnected()
    } catch (error: unknown) {
      socket.write(encodeLine({ id: request.id, error: errorData(error) }))
    }
  }

  #call(connection: Connection, request: Exclude<SliceRequestLine, { method: 'session' }>): unknown {
    if (request.method === 'hello') this.#acceptHello(connection, request.params)
    else if (connection.generation === null)
      throw new ViolinError('refused', 'a request before hello', 'update the daemon')
    else if (connection.generation < this.#generation) throw outdated()
    const handler = this.#handlers[request.method] as (params: unknown) => unknown
    return handler(request.params)
  }

  #acceptHello(connection: Connection, params: SliceMethods['hello'][0]): void {
    const { contract, generation } = params
    if (contract !== contractVersion)
      throw new ViolinError(
        'refused',
        `this slice does not support contract ${contract}`,
        'stop the VIOLIN and start it again'
      )
    if (!Number.isSafeInteger(generation) || generation < this.#generation) throw outdated()
    this.#generation = generation
    connection.generation = generation
    for (const other of this.#connections)
      if (other.generation !== null && other.generation < generation) other.socket.destroy()
  }

  #becomeSession(connection: Connection, request: Extract<SliceRequestLine, { method: 'session' }>): void {
    const { socket } = connection
    try {
      const serve = this.#handlers.session(request.params)
      socket.write(encodeLine({ id: request.id, result: {} }))
      socket.pause()
      const sessionBytes = connection.lines.rest()
      if (sessionBytes.length > 0) socket.unshift(sessionBytes)
      serve(socket.resume())
    } catch (error: unknown) {
      socket.end(encodeLine({ id: request.id, error: errorData(error) }))
    }
  }

  #removeConnection(connection: Connection): void {
    this.#connections.delete(connection)
    if (connection.generation === null) return
    for (const { generation } of this.#connections) if (generation === this.#generation) return
    this.#events.daemonsGone()
  }
}

function outdated(): ViolinError {
  return new ViolinError('refused', 'a newer daemon controls this slice', 'stop this daemon')
}

function parse(line: string): SliceRequestLine {
  const request = decodeLine(line) as SliceRequestLine
  const hasId = typeof request === 'object' && request !== null && Number.isInteger(request.id)
  if (!hasId || typeof request.params !== 'object' || !methods.has(request.method))
    throw new RangeError('invalid request')
  return request
}

const methods: ReadonlySet<string> = new Set<Method>([
  'hello',
  'configure',
  'status',
  'counters',
  'trunkOffer',
  'trunkJoin',
  'trunkRenew',
  'measureRate',
  'thaw',
  'sendDatagram',
  'tryShortcuts',
  'setGroups',
  'ping',
  'handoff',
  'tapReady',
  'tapRefused',
  'hold',
  'awaitRoots',
  'stop',
  'session'
])
