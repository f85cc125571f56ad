/**
 * Server of the local API on `api.sock`: HTTP on a socket that only the daemon's user can open. A response is
 * `{"ok":…}` or `{"error":…}`. A stream has one `{"row":…}` per line and ends with `{"ok":…}` or `{"error":…}`. A
 * session is an upgraded connection with session frames in both directions.
 */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { createConnection } from 'node:net'
import { lstat, rm } from 'node:fs/promises'
import { Readable, type Duplex } from 'node:stream'
import fastify, { type FastifyError, type FastifyInstance, type FastifyReply } from 'fastify'
import { type ErrorData, ViolinError, errorCodes, errorData } from '#core/base/errors.ts'
import { SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import { parseJson } from '#core/base/json.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import type { Service } from './contract.ts'
import { invalidRequest, releaseRemedy } from './invalid-request.ts'
import {
  type Method,
  encodeBody,
  bodyLimitOf,
  maxBodyBytes,
  methods,
  methodPath,
  sessionUpgrade,
  tooLarge
} from './methods.ts'
import { requests, sessionRequest } from './requests.ts'
import { encodeRows } from './rows.ts'
import { splice } from './splice.ts'

/** Time that open streams have to finish when the server closes. */
const closeTimeoutMs = 300
/** Timeout for the first frame of a session. */
const openTimeoutMs = 10_000

export interface ApiServer {
  /** Accepts no more requests, ends pending ones and removes the socket. */
  close(): Promise<void>
}

/**
 * Serves the API of a daemon at a path. Throws ViolinError `already-running` if another daemon uses it, `refused`
 * if the path is not a socket.
 */
export async function serveApi(path: string, service: Service): Promise<ApiServer> {
  await removeStaleSocket(path)
  // zod checks the requests. Without these compilers, fastify would load its own.
  const schemaController = { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } }
  const app = fastify({ bodyLimit: maxBodyBytes, forceCloseConnections: 'idle', schemaController })
  app.setNotFoundHandler((_request, reply) => reply.code(404).send({ error: usage('no such method') }))
  app.setErrorHandler((error, _request, reply) => refuseRequest(error as FastifyError, reply))
  const streams = new Set<Readable>()
  const calls = new Set<AbortController>()
  for (const method of Object.keys(methods) as Method[]) route(app, method, service, { streams, calls })
  const sessions = new Set<Duplex>()
  app.server.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    sessions.add(socket)
    socket.once('close', () => sessions.delete(socket))
    serveSession(request, socket, head, service)
  })
  const previousUmask = process.umask(0o177)
  try {
    await app.listen({ path })
  } finally {
    process.umask(previousUmask)
  }
  return {
    async close() {
      for (const socket of sessions) socket.destroy()
      for (const call of calls)
        call.abort(new ViolinError('not-running', 'the daemon is stopping', 'try again'))
      // Answers that finish in time are still delivered; streams that follow events are cut off.
      const streamTimeout = setTimeout(() => {
        for (const rows of streams) rows.destroy()
        // Idle keep-alive connections must not delay the shutdown.
        app.server.closeIdleConnections()
      }, closeTimeoutMs)
      await app.close()
      clearTimeout(streamTimeout)
    }
  }
}

function noCompiler(): never {
  throw new TypeError('routes have no JSON schemas')
}

/** Removes the socket of a daemon that crashed. */
async function removeStaleSocket(path: string): Promise<void> {
  if (await isServed(path)) {
    throw new ViolinError(
      'already-running',
      `another daemon already serves ${path}`,
      'use that daemon, or another folder (--dir)'
    )
  }
  const existing = await lstat(path).catch(() => null)
  if (existing === null) return
  if (!existing.isSocket()) {
    throw new ViolinError('refused', `${path} is not a socket`, 'move it away, or use another folder (--dir)')
  }
  await rm(path, { force: true })
}

function usage(what: string): ErrorData {
  return { code: 'usage', message: what, remedy: releaseRemedy }
}

/** Answers requests that fastify rejects before a method is called: too large, or invalid JSON. */
function refuseRequest(error: FastifyError, reply: FastifyReply): FastifyReply {
  const status = error.statusCode ?? 500
  if (status === 413) return reply.code(status).send({ error: tooLarge() })
  return reply.code(status).send({ error: status < 500 ? usage(error.message) : errorData(error) })
}

/** Returns whether a daemon listens on a socket. */
async function isServed(path: string): Promise<boolean> {
  const socket = createConnection(path)
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

/** The answers that are not complete yet. */
interface Pending {
  readonly streams: Set<Readable>
  readonly calls: Set<AbortController>
}

function route(app: FastifyInstance, method: Method, service: Service, { streams, calls }: Pending): void {
  const stream = methods[method] === 'stream'
  app.post(methodPath(method), { bodyLimit: bodyLimitOf(method) }, async (request, reply) => {
    const parsed = requests[method].safeParse(request.body)
    if (!parsed.success) return reply.code(400).send({ error: invalidRequest(method, parsed.error) })
    // The table ties each method to its own request type; TypeScript cannot follow that through a loop.
    const call = service[method].bind(service) as (
      request: unknown,
      signal?: AbortSignal
    ) => Promise<unknown> | AsyncIterable<unknown>
    if (stream) {
      const rows = Readable.from(encodeRows(call(parsed.data) as AsyncIterable<unknown>))
      streams.add(rows)
      rows.once('end', () => streams.delete(rows)).once('close', () => streams.delete(rows))
      return reply.type('application/x-ndjson').send(rows)
    }
    const closed = new AbortController()
    calls.add(closed)
    reply.raw.once('close', () => {
      calls.delete(closed)
      closed.abort()
    })
    try {
      const ok = await call(parsed.data, closed.signal)
      return await reply.type('application/json').send(encodeBody({ ok }))
    } catch (error: unknown) {
      const data = errorData(error)
      return reply.code(errorCodes[data.code] === 2 ? 400 : 409).send({ error: data })
    }
  })
}

function serveSession(request: IncomingMessage, socket: Duplex, head: Buffer, service: Service): void {
  socket.on('error', () => socket.destroy())
  if (request.headers.upgrade !== sessionUpgrade) {
    socket.end('HTTP/1.1 400 Bad Request\r\n\r\n')
    return
  }
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${sessionUpgrade}\r\n\r\n`
  )
  if (head.length > 0) socket.unshift(head)
  openSession(socket, service).catch((error: unknown) => failSession(socket, error))
}

async function openSession(socket: Duplex, service: Service): Promise<void> {
  const opening = await firstFrame(socket, AbortSignal.timeout(openTimeoutMs))
  const parsed = sessionRequest.safeParse(parseJson(opening))
  if (!parsed.success) {
    throw new ViolinError('usage', 'the session started without a valid request', releaseRemedy)
  }
  splice(socket, await service.session(parsed.data))
}

/** Reads the `open` frame and returns the bytes after it to the socket. */
async function firstFrame(socket: Duplex, signal: AbortSignal): Promise<string> {
  const decoder = new SessionDecoder()
  let buffered = Buffer.alloc(0)
  for (;;) {
    const chunk = socket.read() as Buffer | null
    if (chunk === null) {
      if (socket.readableEnded || socket.destroyed)
        throw new ViolinError('usage', 'the session closed before it started', 'try again')
      await once(socket, 'readable', { signal })
      continue
    }
    buffered = Buffer.concat([buffered, chunk])
    const frame = decoder.push(chunk)[0]
    if (frame === undefined) continue
    if (frame.type !== sessionFrameType.open)
      throw new ViolinError('usage', 'the session started without a valid request', 'try again')
    const rest = buffered.subarray(4 + frame.payload.length)
    const text = Buffer.from(frame.payload).toString('utf8')
    if (rest.length > 0) socket.unshift(rest)
    return text
  }
}
