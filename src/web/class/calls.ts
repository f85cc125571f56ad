/**
 * The calls from the jailed server of a class to its broker. Each is one connection to a Unix socket, with one line of
 * JSON in each direction. After the answer to `console` or `capture`, the connection carries session frames.
 */
import type { Socket } from 'node:net'
import * as z from 'zod'
import type { ClassRequest } from '#api/pages/class-page.ts'
import { parseJson } from '#core/base/json.ts'

/** Where the jail has the socket of the broker, and the descriptor of the socket on which browsers connect. */
export const brokerPath = '/broker.sock'
export const listenerDescriptor = 3

/** Longest text in a call, characters. No valid token, path or name is as long. */
export const maxCallText = 256
/** Enough for six texts in which every character is escaped. */
export const maxCallBytes = 10_240
export const maxConnections = 8_192

const text = z.string().max(maxCallText)
const size = z.int().min(1).max(1_000)

/** `key` is the token of a link. The server has no rights of its own, and a call can name no VIOLIN. */
export type Call = RouteCall | ConsoleCall | CaptureCall

export interface RouteCall extends ClassRequest {
  readonly kind: 'route'
  readonly key: string
  readonly path: string
  readonly student: string
}

export interface ConsoleCall {
  readonly kind: 'console'
  readonly key: string
  readonly student: string
  readonly entity: string
  readonly rows: number
  readonly columns: number
}

export interface CaptureCall {
  readonly kind: 'capture'
  readonly key: string
  readonly student: string
  /** `MACHINE:NIC`. */
  readonly part: string
}

export const callSchema: z.ZodType<Call> = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('route'),
    key: text,
    path: text,
    student: text,
    entity: text.exactOptional(),
    to: text.exactOptional(),
    ipv6: z.boolean().exactOptional(),
    number: z.int().exactOptional(),
    requestId: text.exactOptional(),
    use: z.enum(['best', 'last']).exactOptional()
  }),
  z.strictObject({ kind: z.literal('capture'), key: text, student: text, part: text }),
  z.strictObject({
    kind: z.literal('console'),
    key: text,
    student: text,
    entity: text,
    rows: size,
    columns: size
  })
])

/** `status` is that of HTTP. */
export type Answer =
  | { readonly ok: unknown }
  | { readonly status: number; readonly message: string; readonly remedy?: string }

export function encodeLine(message: Call | Answer): string {
  return `${JSON.stringify(message)}\n`
}

/** Reads one line of JSON, and leaves the rest in the socket. Rejects if the socket closes first, or the line is too long. */
export function readLine(socket: Socket, maxBytes: number): Promise<unknown> {
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0)
    const onClose = (): void => reject(new Error('the connection closed before a whole line'))
    const onData = (chunk: Buffer): void => {
      received = Buffer.concat([received, chunk])
      const end = received.indexOf('\n')
      if ((end < 0 ? received.length : end) > maxBytes) return void socket.destroy()
      if (end < 0) return
      socket.pause().off('data', onData).off('close', onClose)
      socket.unshift(received.subarray(end + 1))
      resolve(parseJson(received.toString('utf8', 0, end)))
    }
    socket.on('data', onData).once('close', onClose)
  })
}
