/** Sends requests to a slice over its `control.sock`, and receives its events. */
import { once } from 'node:events'
import type { ZodType } from 'zod'
import { connect, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { asError, type ErrorData, errorFrom, ViolinError } from '#core/base/errors.ts'
import { stallTimer } from '#process/stall.ts'
import type { SliceMethods, SliceReplyLine } from '#slice/contract.ts'
import { type SliceEvent, type SliceStatus, sliceAnswers, sliceEvent } from '#slice/status.ts'
import { decodeLine, encodeLine, LineSplitter } from '#slice/json-lines.ts'

/**
 * Time limit for an answer. Slices answer quickly, except for handoffs; a slice that takes longer than this is stuck.
 */
const answerTimeoutMs = 30_000

/**
 * Events of a slice. The answer to a status request is also an event, to keep it in order with other events: code that
 * waits for the answer continues only after some turns of the event loop, when newer events may have arrived.
 */
export type SliceMessage = SliceEvent | { readonly kind: 'status'; readonly status: SliceStatus }

export interface ConnectionEvents {
  event(event: SliceMessage): void
  /** Called for all data that the slice sends. */
  heard?(): void
  /** Called once when either side closed the connection. */
  closed(): void
}

interface Call {
  readonly method: keyof SliceMethods
  readonly resolve: (result: unknown) => void
  readonly reject: (error: Error) => void
}

export class SliceConnection {
  readonly #socket: Socket
  readonly #events: ConnectionEvents
  readonly #calls = new Map<number, Call>()
  readonly #lines = new LineSplitter()
  /** The first process of the slice; its progress extends the time limit. */
  readonly #pid: number
  #nextId = 1

  private constructor(socket: Socket, pid: number, events: ConnectionEvents) {
    this.#pid = pid
    this.#socket = socket
    this.#events = events
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.once('close', () => this.#closed())
  }

  /** Connects to a control socket. Throws the errors of connect(2). */
  static async open(path: string, pid: number, events: ConnectionEvents): Promise<SliceConnection> {
    return new SliceConnection(await connectSocket(path), pid, events)
  }

  /**
   * Sends a request; a patient one has no time limit. Throws ViolinError: the slice's refusal, `timeout`, or `refused` if
   * the connection ended.
   */
  async call<M extends Exclude<keyof SliceMethods, 'session'>>(
    method: M,
    params: SliceMethods[M][0],
    { isPatient = false }: { readonly isPatient?: boolean } = {}
  ): Promise<SliceMethods[M][1]> {
    const id = this.#nextId++
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const timeOut = (ms: number): void =>
      reject(
        new ViolinError('timeout', `the slice did not answer ${method} in ${ms} ms`, 'check its slice.log')
      )
    using _timer = isPatient ? null : stallTimer(answerTimeoutMs, () => [this.#pid], timeOut)
    this.#calls.set(id, { method, resolve, reject })
    if (this.#socket.destroyed) reject(sliceEnded())
    else this.#socket.write(encodeLine({ id, method, params }))
    try {
      return (await promise) as SliceMethods[M][1]
    } finally {
      this.#calls.delete(id)
    }
  }

  close(): void {
    this.#socket.destroy()
  }

  #receive(chunk: Buffer): void {
    this.#events.heard?.()
    try {
      this.#lines.push(chunk)
      for (let line = this.#lines.next(); line !== null; line = this.#lines.next()) {
        const reply = decodeLine(line) as SliceReplyLine
        if ('event' in reply) this.#dispatch(reply.event)
        else if ('error' in reply) this.#calls.get(reply.id)?.reject(errorFrom(reply.error))
        else this.#resolveCall(reply.id, reply.result)
      }
    } catch {
      // Disconnect a slice that violates the contract. The callback `closed` then reports the end.
      this.#socket.destroy()
    }
  }

  #resolveCall(id: number, result: unknown): void {
    const call = this.#calls.get(id)
    if (call === undefined) return
    const { method } = call
    const checked = (sliceAnswers as Partial<Record<string, ZodType>>)[method]?.safeParse(result)
    if (checked === undefined) return call.resolve(result)
    if (!checked.success)
      return call.reject(
        new ViolinError('internal', `the slice sent an invalid answer to ${method}`, 'check its slice.log')
      )
    if (method === 'hello' || method === 'status') {
      const status = checked.data as SliceStatus
      queueMicrotask(() => this.#events.event({ kind: 'status', status }))
    }
    call.resolve(checked.data)
  }

  /** Passes an event to the listener. Drops unknown events, because a slice may be newer than this daemon. */
  #dispatch(event: unknown): void {
    const checked = sliceEvent.safeParse(event)
    if (!checked.success) return
    // Call the listener outside of the `try` in #receive: its exceptions are defects of the daemon, not of the slice.
    queueMicrotask(() => this.#events.event(checked.data))
  }

  #closed(): void {
    for (const call of this.#calls.values()) call.reject(sliceEnded())
    this.#events.closed()
  }
}

/** Opens a session of the slice at `path`; the stream carries session frames. Throws ViolinError. */
export async function openSession(path: string, request: SliceMethods['session'][0]): Promise<Duplex> {
  const socket = await connectSocket(path).catch((error: unknown) => {
    throw new ViolinError(
      'not-running-here',
      `the slice of ${request.violin} does not answer`,
      'try again in a moment',
      {
        cause: error
      }
    )
  })
  const lines = new LineSplitter()
  const { promise, resolve, reject } = Promise.withResolvers<undefined>()
  const readReply = (chunk: Buffer): void => {
    try {
      lines.push(chunk)
      const line = lines.next()
      if (line === null) return
      const reply = decodeLine(line) as { readonly error?: ErrorData }
      if (reply.error === undefined) resolve(undefined)
      else reject(errorFrom(reply.error))
      // The remaining bytes belong to the session. Keep them until the session is read.
      socket.pause()
      socket.off('data', readReply)
    } catch (error: unknown) {
      reject(asError(error))
    }
  }
  const closed = (): void => reject(sliceEnded())
  socket.on('data', readReply)
  socket.once('close', closed)
  socket.write(encodeLine({ id: 1, method: 'session', params: request }))
  try {
    await promise
  } catch (error: unknown) {
    socket.destroy()
    throw error
  }
  socket.off('close', closed)
  const early = lines.rest()
  if (early.length > 0) socket.unshift(early)
  return socket
}

async function connectSocket(path: string): Promise<Socket> {
  const socket = connect(path)
  // Ignore later errors: each is followed by `close`, which is handled.
  socket.on('error', () => undefined)
  await once(socket, 'connect')
  return socket
}

function sliceEnded(): ViolinError {
  return new ViolinError('refused', 'the slice ended', 'it restarts automatically: try again in a moment')
}
