/**
 * Serves a class over HTTPS: the files of its pages, the requests of routes.ts, and consoles. It denies everything
 * else, and has no path from a page to the daemon's API.
 */
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Server } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { WebSocketServer } from 'ws'
import type { Service } from '#api/contract.ts'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { parseJson } from '#core/base/json.ts'
import { isOwnOrigin, keyOf } from '../dashboard/access.ts'
import { refuse, refuseUpgrade, sendFile, sharedFiles } from '../dashboard/answers.ts'
import { maxMessageBytes, serveSocket } from '../dashboard/socket.ts'
import { type Address, formatAddress } from './address.ts'
import type { Certificate } from './certificate.ts'
import { CheckRuns, type RunChecks } from './check-runs.ts'
import { Consoles } from './consoles.ts'
import { Copies } from './copies.ts'
import { disclose, Guard, Refusal, studentOf } from './guard.ts'
import { type Route, type RouteParts, routes } from './routes.ts'

/** Longest body of a request, bytes. */
const maxRequestBytes = 1024
/** Time for a TLS handshake, and for a request to arrive. */
const requestTimeoutMs = 10_000
const maxConnections = 8_192
/** A whole class can be behind one NAT. */
export const maxAddressConnections = 2_048
/** Longest time for which a console outlasts its link. */
const linkCheckMs = 1_000

export const classFiles: readonly string[] = ['class.html', 'class.js', 'class.css', ...sharedFiles]

export interface ClassServerOptions {
  /** The host's folder, and the name of a class in it. */
  readonly dir: string
  readonly name: string
  readonly service: Pick<Service, 'list' | 'show' | 'stats' | 'session'>
  readonly check: RunChecks
  /** An IP address. Port 0: any free one. */
  readonly listen: Address
  readonly certificate: Certificate
  readonly now: () => number
}

export interface ClassServer extends AsyncDisposable {
  readonly port: number
}

/** Starts the server. Throws ViolinError `refused` if it cannot listen. */
export async function serveClass(options: ClassServerOptions): Promise<ClassServer> {
  const { dir, name, service, now } = options
  const guard = new Guard(dir, name, now)
  const copies = new Copies(service)
  const consoles = new Consoles({ service, guard, copies })
  const runs = new CheckRuns(
    async (student, signal) => copies.withoutHosts(student, await options.check(student, signal)),
    now
  )
  const timeouts = {
    handshakeTimeout: requestTimeoutMs,
    requestTimeout: requestTimeoutMs,
    connectionsCheckingInterval: requestTimeoutMs / 5
  }
  const server = createServer({ ...options.certificate, ...timeouts }, (request, response) => {
    respond({ name, service, guard, copies, runs, consoles }, request, response).catch(() =>
      response.destroy()
    )
  })
  // Closes a connection whose browser does not read its answer. `ws` removes this time-out from its sockets.
  server.setTimeout(6 * requestTimeoutMs)
  const connections = limitConnections(server)
  // Answers to pings would pile up in memory for a client that does not read.
  const sockets = new WebSocketServer({ noServer: true, maxPayload: maxMessageBytes, autoPong: false })
  server.on('upgrade', (request, socket, head) => {
    if (request.url !== '/' || !isOwnOrigin(request.headers, 'https')) return refuseUpgrade(socket)
    sockets.handleUpgrade(request, socket, head, (client) =>
      serveSocket(client, (opening) => consoles.serve(client, opening))
    )
  })
  await listen(server, options.listen)
  const linkChecks = setInterval(() => void consoles.closeEnded(), linkCheckMs)
  return {
    port: (server.address() as AddressInfo).port,
    async [Symbol.asyncDispose]() {
      clearInterval(linkChecks)
      runs[Symbol.dispose]()
      for (const socket of connections) socket.destroy()
      await new Promise((resolve) => server.close(resolve))
    }
  }
}

async function respond(parts: RouteParts, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method, url = '/', headers } = request
  if (method === 'GET') return sendFile(response, classFiles, url === '/' ? 'class.html' : url.slice(1))
  if (method !== 'POST' || !isOwnOrigin(headers, 'https'))
    return refuse(response, 403, 'only the page of the class may send requests')
  if (Number(headers['content-length'] ?? Infinity) > maxRequestBytes)
    return refuse(response, 413, `a request needs a length of at most ${maxRequestBytes} bytes`)
  const body = parseJson(await text(request))
  const visitor = await parts.guard.admit(keyOf(headers))
  if (visitor === null)
    return refuse(response, 401, 'this link is not valid', 'ask your teacher for a new one')
  const route: Route<unknown> | undefined = Object.entries(routes).find(
    ([name]) => url === `/class/${name}`
  )?.[1]
  if (route === undefined || (route.needs === 'teacher' && !visitor.isTeacher))
    return refuse(response, 404, 'no such request')
  try {
    const ok = await (route.needs === 'copy'
      ? route.answer(parts, visitor, studentOf(visitor, Reflect.get(Object(body) as object, 'student')))
      : route.answer(parts, visitor))
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ ok }))
  } catch (error: unknown) {
    const { message, remedy } = disclose(visitor, error)
    refuse(response, error instanceof Refusal ? 403 : 502, message, remedy)
  }
}

/** Closes connections above the limits, and returns the open ones. */
function limitConnections(server: Server): ReadonlySet<Socket> {
  const open = new Set<Socket>()
  const counts = new Map<string, number>()
  server.maxConnections = maxConnections
  server.on('connection', (socket: Socket) => {
    const address = socket.remoteAddress ?? ''
    const count = counts.get(address) ?? 0
    if (count >= maxAddressConnections) return void socket.destroy()
    counts.set(address, count + 1)
    open.add(socket)
    socket.once('close', () => {
      const remaining = (counts.get(address) ?? 1) - 1
      if (remaining === 0) counts.delete(address)
      else counts.set(address, remaining)
      open.delete(socket)
    })
  })
  return open
}

async function listen(server: Server, address: Address): Promise<void> {
  server.listen(address.port, address.host)
  await once(server, 'listening').catch((error: NodeJS.ErrnoException) => {
    const remedy =
      error.code === 'EADDRNOTAVAIL'
        ? 'behind a NAT, name an address of this host with --listen'
        : 'choose another port with --address HOST:PORT'
    const reason = reasonOf(error).replace(/ \S+:\d+$/, '')
    throw new ViolinError('refused', `cannot listen on ${formatAddress(address)}: ${reason}`, remedy, {
      cause: error
    })
  })
  // Without a listener, a failed accept, as with too many open files, would end the process.
  server.on('error', () => undefined)
}
