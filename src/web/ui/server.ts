/**
 * Serves the dashboard on loopback: its files, the manual, a part of the daemon's API for pages with a key, and WebSockets for
 * consoles, captures and logs.
 */
import { once } from 'node:events'
import {
  createServer,
  type IncomingMessage,
  request as httpRequest,
  type Server,
  type ServerResponse
} from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname } from 'node:path'
import { Readable } from 'node:stream'
import { json, text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { WebSocketServer } from 'ws'
import type { Method } from '#api/methods.ts'
import type { Service } from '#api/contract.ts'
import { encodeRows } from '#api/rows.ts'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { daemonRemedies } from '#client/base/systemd.ts'
import { Access, isLocalHost, isOwnOrigin, keyOf } from '../base/access.ts'
import { refuse, refuseUpgrade, sendFile, sendManual, sharedFiles } from '../base/answers.ts'
import { fault, move, power } from './machines.ts'
import { invite, revoke } from './members.ts'
import type { EditedFile } from './edited-file.ts'
import { sendCapture } from './capture.ts'
import { sendLog } from './logs.ts'
import { denySocket, maxMessageBytes, serveConsole, serveSocket } from '../base/socket.ts'
import { type Editor, maxRequestBytes, type Route, topologyRoutes } from './topology.ts'

/** Default port of `violin ui`. */
export const defaultDashboardPort = 4788
/** Longest code in a request, bytes. */
const maxCodeBytes = 256

/**
 * Methods of the daemon that the page may call with any request. None of them admits or revokes hosts, or changes keys or
 * attached hosts.
 */
const allowed: ReadonlySet<string> = new Set<Method>([
  'about',
  'hosts',
  'connections',
  'invites',
  'networks',
  'network',
  'list',
  'watch',
  'stats',
  'trace',
  'events',
  'link',
  'heal',
  'migrate'
])

/** Requests that this server answers itself. */
const routes = new Map<string, Route>([
  ['/api/problems', ({ service }) => service.problems({})],
  ['/api/invite', invite],
  ['/api/revoke', revoke],
  ['/api/power', power],
  ['/api/move', move],
  ['/api/fault', fault],
  ...topologyRoutes
])

const files = ['index.html', 'app.js', 'editor.js', 'app.css', ...sharedFiles]

export interface DashboardOptions {
  readonly service: Service
  /** Socket of the daemon. */
  readonly api: string
  /** The topology file that the page edits and saves. */
  readonly file?: EditedFile
  /** 0: any free port. */
  readonly port: number
  /** Called when a window was opened, with the address for another one. */
  readonly opened: (address: string) => void
}

export interface Dashboard extends AsyncDisposable {
  /** Address that opens the next window. Each address works once. */
  readonly address: string
}

/** Starts the server. Throws ViolinError `refused` if the port is in use. */
export async function serveDashboard(options: DashboardOptions): Promise<Dashboard> {
  const access = new Access()
  const server = createServer((request, response) => {
    respond(request, response).catch(() => response.destroy())
  })
  const addressNow = (): string =>
    `http://127.0.0.1:${(server.address() as AddressInfo).port}/#${access.code}`
  const respond = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const path = request.url ?? '/'
    if (!isLocalHost(request.headers)) return refuse(response, 403, 'open the page as localhost or 127.0.0.1')
    if (request.method === 'GET' && path.startsWith('/manual/'))
      return sendManual(response, path.slice('/manual/'.length) || 'index.html')
    if (request.method === 'GET')
      return sendFile(response, files, path === '/' ? 'index.html' : path.slice(1))
    if (request.method !== 'POST' || !isOwnOrigin(request.headers, 'http'))
      return refuse(response, 403, 'only the page of the dashboard may send requests')
    if (path === '/key') {
      const key = access.exchange(await readCode(request))
      if (key === null)
        return refuse(response, 401, 'this address was used: take a new one from the terminal')
      response.setHeader('content-type', 'application/json').end(JSON.stringify({ key }))
      return options.opened(addressNow())
    }
    if (!access.isKey(keyOf(request.headers)))
      return refuse(response, 401, 'open the page with an address from the terminal')
    const route = routes.get(path)
    if (route !== undefined)
      return serveRoute(route, { ...options, dir: dirname(options.api) }, request, response)
    const method = path.slice('/api/'.length)
    if (!path.startsWith('/api/') || !allowed.has(method)) return refuse(response, 404, 'no such method')
    return forward(options.api, method, request, response)
  }
  const sockets = serveSockets(server, access, options.service)
  await listen(server, options.port)
  return {
    get address() {
      return addressNow()
    },
    async [Symbol.asyncDispose]() {
      for (const socket of sockets.clients) socket.terminate()
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
    }
  }
}

async function serveRoute(
  route: Route,
  editor: Editor,
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  const isTooLong = Number(request.headers['content-length'] ?? Infinity) > maxRequestBytes
  try {
    const answer = route(editor, isTooLong ? null : await json(request).catch(() => null))
    if (answer instanceof Promise)
      response.setHeader('content-type', 'application/json').end(JSON.stringify({ ok: await answer }))
    else
      await pipeline(
        Readable.from(encodeRows(answer)),
        response.setHeader('content-type', 'application/x-ndjson')
      )
  } catch (error: unknown) {
    if (response.headersSent) throw error
    response.writeHead(409, { 'content-type': 'application/json', connection: 'close' })
    response.end(JSON.stringify({ error: errorData(error) }))
  }
}

function serveSockets(server: Server, access: Access, service: Service): WebSocketServer {
  const sockets = new WebSocketServer({ noServer: true, maxPayload: maxMessageBytes })
  server.on('upgrade', (request, socket, head) => {
    if (!isLocalHost(request.headers) || !isOwnOrigin(request.headers, 'http')) return refuseUpgrade(socket)
    sockets.handleUpgrade(request, socket, head, (client) =>
      serveSocket(client, async (opening) => {
        if (!access.isKey(opening.key)) return denySocket(client)
        if (opening.kind === 'capture') return sendCapture(client, service, opening)
        if (opening.kind === 'log') return sendLog(service, client, opening)
        const { violin, entity, rows, columns } = opening
        return serveConsole(client, () =>
          service.session({ violin, entity, argv: [], terminal: { rows, columns } })
        )
      })
    )
  })
  return sockets
}

async function listen(server: Server, port: number): Promise<void> {
  server.listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch (error: unknown) {
    throw new ViolinError(
      'refused',
      `port ${port} cannot be used: ${reasonOf(error)}`,
      'choose another port: violin ui --port 0 takes any free one',
      { cause: error }
    )
  }
}

async function readCode(request: IncomingMessage): Promise<string> {
  return Number(request.headers['content-length'] ?? Infinity) > maxCodeBytes ? '' : text(request)
}

/** Passes a request to the daemon, which checks it, and the answer back as it arrives. */
async function forward(
  api: string,
  method: string,
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const daemonRequest = httpRequest({
    agent: false,
    socketPath: api,
    path: `/${method}`,
    method: 'POST',
    headers
  })
  response.once('close', () => daemonRequest.destroy())
  request.pipe(daemonRequest)
  const answer = await once(daemonRequest, 'response').catch(() => null)
  if (answer === null)
    return refuse(response, 502, `the daemon does not run; ${daemonRemedies(dirname(api)).start}`)
  const [stream] = answer as [IncomingMessage]
  response.writeHead(stream.statusCode ?? 502, { 'content-type': stream.headers['content-type'] ?? '' })
  await pipeline(stream, response)
}
