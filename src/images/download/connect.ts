/** Opens the connection of a download: directly or through a proxy, and with TLS for `https:`. */
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { connect as connectTls, createSecureContext, getCACertificates, type SecureContext } from 'node:tls'
import { authorityOf, hostOf, portOf, type Proxy } from './proxy.ts'
import { requestSocks } from './socks.ts'

/** TLS settings for one server. */
export interface ServerTls {
  /** CA certificates in addition to those of the system, PEM. */
  readonly ca?: readonly string[]
  /** The certificate and key of this client, PEM. */
  readonly client?: { readonly cert: string; readonly key: string }
  /** The certificate of the server is not checked. */
  readonly isInsecure?: boolean
}

/** Reading the CA certificates of the system takes some 50 ms. */
let systemContext: SecureContext | undefined

/** Returns a connection for requests of a URL, which the signal closes. Throws Error with the reason. */
export async function connect(
  url: URL,
  proxy: Proxy | null,
  tls: ServerTls,
  signal: AbortSignal
): Promise<Socket> {
  const host = hostOf(url)
  const port = portOf(url)
  if (proxy !== null && forwards(proxy, url)) return connectProxy(proxy, signal)
  const socket = await (proxy === null ? open(host, port, signal) : connectTunnel(proxy, host, port, signal))
  return url.protocol === 'https:' ? secure(socket, host, tls, signal) : socket
}

/**
 * Returns a connection through a proxy, which the signal closes. `opened`: the TCP connection to the proxy; default: a new
 * one. Throws Error with the reason.
 */
export async function connectTunnel(
  proxy: Proxy,
  host: string,
  port: number,
  signal: AbortSignal,
  opened?: Promise<Socket>
): Promise<Socket> {
  const socket = await connectProxy(proxy, signal, opened)
  if (proxy.scheme.startsWith('socks')) await requestSocks(socket, proxy, host, port)
  else await requestTunnel(socket, proxy, authorityOf({ host, port }))
  return socket
}

async function connectProxy(
  { scheme, host, port }: Proxy,
  signal: AbortSignal,
  opened = open(host, port, signal)
): Promise<Socket> {
  const socket = await opened
  return scheme === 'https' ? secure(socket, host, {}, signal) : socket
}

async function open(host: string, port: number, signal: AbortSignal): Promise<Socket> {
  const socket = connectTcp({ host, port, signal })
  // The step that uses the socket reports its errors.
  socket.on('error', () => undefined)
  await once(socket, 'connect')
  return socket
}

/** Returns whether a proxy gets the request itself. Proxies such as Squid open tunnels only to port 443. */
export function forwards(proxy: Proxy, url: URL): boolean {
  return url.protocol === 'http:' && proxy.scheme.startsWith('http')
}

/** Returns the header with the login for an HTTP proxy. */
export function proxyHeaders({ user, password }: Proxy): Record<string, string> {
  const login = Buffer.from(`${user}:${password}`).toString('base64')
  return user === '' ? {} : { 'proxy-authorization': `Basic ${login}` }
}

async function requestTunnel(socket: Socket, proxy: Proxy, target: string): Promise<void> {
  const headers = { host: target, connection: 'keep-alive', ...proxyHeaders(proxy) }
  const asking = request({ method: 'CONNECT', path: target, headers, createConnection: () => socket }).end()
  const [{ statusCode = 0 }] = (await once(asking, 'connect')) as [IncomingMessage]
  if (statusCode < 200 || statusCode > 299) throw new Error(`it answers with status ${statusCode}`)
}

async function secure(socket: Socket, host: string, tls: ServerTls, signal: AbortSignal): Promise<Socket> {
  const secured = connectTls({
    socket,
    host,
    ...(isIP(host) === 0 ? { servername: host } : {}),
    secureContext: contextOf(tls),
    rejectUnauthorized: tls.isInsecure !== true
  })
  secured.on('error', () => undefined)
  await once(secured, 'secureConnect', { signal })
  return secured
}

function contextOf({ ca = [], client }: ServerTls): SecureContext {
  const create = (): SecureContext =>
    createSecureContext({
      ca: [...new Set([...getCACertificates('default'), ...getCACertificates('system'), ...ca])],
      ...client
    })
  return ca.length === 0 && client === undefined ? (systemContext ??= create()) : create()
}
