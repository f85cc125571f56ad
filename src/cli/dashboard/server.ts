/**
 * Serves the dashboard on loopback: its files, a part of the daemon's API for pages with a key, and WebSockets for
 * consoles and captures.
 */
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import {
  createServer,
  type IncomingMessage,
  request as httpRequest,
  type Server,
  type ServerResponse
} from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname } from 'node:path'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { fileURLToPath } from 'node:url'
import { WebSocketServer } from 'ws'
import type { Method } from '#api/methods.ts'
import type { Service } from '#api/contract.ts'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { daemonRemedies } from '../base/systemd.ts'
import { Access, isLocalHost, isOwnOrigin } from './access.ts'
import { serveMembers } from './members.ts'
import type { EditedFile } from './edited-file.ts'
import { maxMessageBytes, serveSocket } from './socket.ts'
import { serveTopology } from './topology.ts'

/** Default port of `violin ui`. */
export const defaultDashboardPort = 4788
/** Longest code in a request, bytes. */
const maxCodeBytes = 256

/**
 * Methods of the daemon that the page may call with any request. None of them admits or revokes hosts, or changes keys or
 * attached hosts. topology.ts serves `plan` and `apply`; members.ts serves `invite` and `revoke`.
 */
const allowed: ReadonlySet<string> = new Set<Method>([
  'about',
  'hosts',
  'invites',
  'networks',
  'network',
  'list',
  'watch',
  'stats',
  'trace',
  'events',
  'link',
  'power',
  'move',
  'migrate'
])

const pagePolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src 'self'",
  "frame-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'"
].join('; ')
/**
 * The terminal creates styles at run time, so its policy must allow inline styles. In return, its page cannot access
 * the network or the dashboard.
 */
const terminalPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'self'",
  'sandbox allow-scripts'
].join('; ')

const files: Readonly<Record<string, { readonly type: string; readonly policy: string }>> = {
  'index.html': { type: 'text/html; charset=utf-8', policy: pagePolicy },
  'app.js': { type: 'text/javascript', policy: pagePolicy },
  'editor.js': { type: 'text/javascript', policy: pagePolicy },
  'app.css': { type: 'text/css', policy: pagePolicy },
  'icon.svg': { type: 'image/svg+xml', policy: pagePolicy },
  'terminal.html': { type: 'text/html; charset=utf-8', policy: terminalPolicy },
  'terminal.js': { type: 'text/javascript', policy: terminalPolicy },
  'terminal.css': { type: 'text/css', policy: terminalPolicy }
}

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
    if (request.method === 'GET') return sendFile(response, path === '/' ? 'index.html' : path.slice(1))
    if (request.method !== 'POST' || !isOwnOrigin(request.headers))
      return refuse(response, 403, 'only the page of the dashboard may send requests')
    if (path === '/key') {
      const key = access.exchange(await readCode(request))
      if (key === null)
        return refuse(response, 401, 'this address was used: take a new one from the terminal')
      response.setHeader('content-type', 'application/json').end(JSON.stringify({ key }))
      return options.opened(addressNow())
    }
    const [, key = ''] = /^Bearer (.+)$/.exec(request.headers.authorization ?? '') ?? []
    if (!access.isKey(key)) return refuse(response, 401, 'open the page with an address from the terminal')
    const [, edit] = /^\/topology\/(start|read|plan|draw|save|apply)$/.exec(path) ?? []
    if (edit !== undefined)
      return serveTopology(options, edit, request, response).catch((error: unknown) => {
        if (response.headersSent) throw error
        const { message, remedy } = errorData(error)
        refuse(response, 409, message, remedy)
      })
    if (path === '/api/invite' || path === '/api/revoke')
      return serveMembers(options.service, path, request, response)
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

function serveSockets(server: Server, access: Access, service: Service): WebSocketServer {
  const sockets = new WebSocketServer({ noServer: true, maxPayload: maxMessageBytes })
  server.on('upgrade', (request, socket, head) => {
    if (!isLocalHost(request.headers) || !isOwnOrigin(request.headers)) {
      socket.end('HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n')
      return
    }
    sockets.handleUpgrade(request, socket, head, (client) => serveSocket(client, access, service))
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

async function sendFile(response: ServerResponse, name: string): Promise<void> {
  const file = Object.hasOwn(files, name) ? files[name] : undefined
  if (file === undefined) return refuse(response, 404, 'no such page')
  response.setHeader('content-type', file.type).setHeader('content-security-policy', file.policy)
  response.setHeader('x-content-type-options', 'nosniff').setHeader('referrer-policy', 'no-referrer')
  // A later release serves other files under the same names.
  response.setHeader('cache-control', 'no-cache')
  response.end(await readFile(fileURLToPath(new URL(name, folder()))))
}

/** Returns the folder of the bundled page. */
function folder(): URL {
  return new URL(
    import.meta.url.endsWith('.ts') ? '../../../dist/dashboard/' : './dashboard/',
    import.meta.url
  )
}

function refuse(response: ServerResponse, status: number, message: string, remedy?: string): void {
  response.writeHead(status, { 'content-type': 'application/json', connection: 'close' })
  response.end(JSON.stringify({ error: { message, remedy } }))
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
