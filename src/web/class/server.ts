/**
 * Serves a class over HTTPS, inside its jail (jail.ts). It sends the files of the pages itself, and turns their requests,
 * consoles and captures into calls of the broker, which decides on each of them.
 */
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Server } from 'node:https'
import { createConnection, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { type WebSocket, WebSocketServer } from 'ws'
import type { SocketRequest } from '#api/pages/dashboard.ts'
import { ViolinError } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { readSession } from '#core/base/session.ts'
import { isOwnOrigin, keyOf } from '../base/access.ts'
import { refuse, refuseUpgrade, sendFile, sharedFiles } from '../base/answers.ts'
import { denySocket, maxMessageBytes, serveConsole, serveSocket } from '../base/socket.ts'
import {
  type Answer,
  brokerPath,
  type Call,
  encodeLine,
  listenerDescriptor,
  maxCallText,
  maxConnections,
  readLine
} from './calls.ts'
import type { Certificate } from './certificate.ts'

/** Longest body of a request, bytes. */
const maxRequestBytes = 1024
/** Time for a TLS handshake, and for a request to arrive. */
const requestTimeoutMs = 10_000
const idleTimeoutMs = 60_000
/** A whole class can be behind one NAT. */
const maxAddressConnections = 2_048
/** Time after which a console closes if its browser does not answer, as when a laptop sleeps. */
const consoleSilenceMs = 60_000

export const classFiles: readonly string[] = ['class.html', 'class.js', 'class.css', ...sharedFiles]

/** Serves the inherited socket until the process ends. */
export async function serveHttps(certificate: Certificate): Promise<void> {
  const timeouts = {
    handshakeTimeout: requestTimeoutMs,
    requestTimeout: requestTimeoutMs,
    connectionsCheckingInterval: requestTimeoutMs / 5
  }
  const server = createServer({ ...certificate, ...timeouts }, (request, response) => {
    respond(request, response).catch(() => response.destroy())
  })
  // Closes a connection whose browser does not read its answer. `ws` removes this time-out from its sockets.
  server.setTimeout(idleTimeoutMs)
  limitConnections(server)
  // Answers to pings would pile up in memory for a client that does not read.
  const sockets = new WebSocketServer({ noServer: true, maxPayload: maxMessageBytes, autoPong: false })
  server.on('upgrade', (request, socket, head) => {
    if (request.url !== '/' || !isOwnOrigin(request.headers, 'https')) return refuseUpgrade(socket)
    sockets.handleUpgrade(request, socket, head, (client) =>
      serveSocket(client, (opening) => serveSession(client, opening))
    )
  })
  await once(server.listen({ fd: listenerDescriptor }), 'listening')
  // Without a listener, a failed accept, as with too many open files, would end the process.
  server.on('error', () => undefined)
}

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method, url = '/', headers } = request
  if (method === 'GET') return sendPage(response, url)
  if (method !== 'POST' || !isOwnOrigin(headers, 'https'))
    return refuse(response, 403, 'only the page of the class may send requests')
  if (Number(headers['content-length'] ?? Infinity) > maxRequestBytes)
    return refuse(response, 413, `a request needs a length of at most ${maxRequestBytes} bytes`)
  const { student, entity, to, ipv6, number, requestId, use } = Object(
    parseJson(await text(request))
  ) as Record<string, unknown>
  // A restart can take longer than a connection may be idle.
  request.socket.setTimeout(0)
  const { answer, socket } = await callBroker({
    kind: 'route',
    key: asCallText(keyOf(headers)),
    path: asCallText(url),
    student: asCallText(student),
    entity: asCallText(entity),
    to: asCallText(to),
    ipv6: ipv6 === true,
    number: Number.isSafeInteger(number) ? Number(number) : -1,
    requestId: asCallText(requestId),
    use: use === 'best' ? 'best' : 'last'
  })
  socket.destroy()
  request.socket.setTimeout(idleTimeoutMs)
  if ('status' in answer) return refuse(response, answer.status, answer.message, answer.remedy)
  response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(answer))
}

/** Mail programs add queries and punctuation to a link. Its token still works, so every other path gets the page, too. */
function sendPage(response: ServerResponse, url: string): Promise<void> {
  const name = url.replace(/\?.*/, '').slice(1)
  if (classFiles.includes(name)) return sendFile(response, classFiles, name)
  response.statusCode = name === '' ? 200 : 404
  return sendFile(response, classFiles, 'class.html')
}

/** Serves a console or a capture. Throws the refusal of the broker. */
async function serveSession(client: WebSocket, request: SocketRequest): Promise<void> {
  if (request.kind === 'log') return denySocket(client)
  closeWhenSilent(client)
  // The socket is read from now on, because input can arrive while the link is checked.
  if (request.kind === 'console') return serveConsole(client, () => openSession(client, request))
  const stopped = new Promise((resolve) => client.once('message', resolve))
  const session = await openSession(client, request)
  void stopped.then(() => session.write('\n'))
  const status = await readSession(
    session,
    ({ payload }) => new Promise((resolve) => client.send(payload, () => resolve()))
  )
  if (status === null) throw new ViolinError('refused', 'the capture was interrupted', 'start it again')
  client.close(1_000)
}

async function openSession(
  client: WebSocket,
  { violin: student, ...rest }: Exclude<SocketRequest, { kind: 'log' }>
): Promise<Socket> {
  const { answer, socket } = await callBroker({ ...rest, student }).catch(() => {
    throw new ViolinError('refused', 'the server is busy', 'try again')
  })
  if ('status' in answer) {
    socket.destroy()
    throw new ViolinError('refused', answer.message, answer.remedy ?? '')
  }
  // Otherwise input that the machine has not read yet would keep the session open.
  if (client.readyState === client.CLOSED) socket.destroy()
  client.once('close', () => socket.destroy())
  return socket
}

function closeWhenSilent(client: WebSocket): void {
  const silence = setTimeout(() => client.terminate(), consoleSilenceMs)
  const pings = setInterval(() => client.ping(), consoleSilenceMs / 3)
  client.on('pong', () => silence.refresh())
  client.once('close', () => {
    clearTimeout(silence)
    clearInterval(pings)
  })
}

async function callBroker(call: Call): Promise<{ readonly answer: Answer; readonly socket: Socket }> {
  const socket = createConnection(brokerPath).on('error', () => undefined)
  socket.write(encodeLine(call))
  return { answer: (await readLine(socket, Infinity)) as Answer, socket }
}

/** Returns an empty text, which names nothing, for a value that a call cannot carry. */
function asCallText(value: unknown): string {
  return typeof value === 'string' && value.length <= maxCallText ? value : ''
}

/** Closes connections above the limits. */
function limitConnections(server: Server): void {
  const counts = new Map<string, number>()
  server.maxConnections = maxConnections
  server.on('connection', (socket: Socket) => {
    const address = socket.remoteAddress ?? ''
    const count = counts.get(address) ?? 0
    if (count >= maxAddressConnections) return void socket.destroy()
    counts.set(address, count + 1)
    socket.once('close', () => {
      const remaining = (counts.get(address) ?? 1) - 1
      if (remaining === 0) counts.delete(address)
      else counts.set(address, remaining)
    })
  })
}
