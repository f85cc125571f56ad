/**
 * Opens the connection of a download: directly or through a proxy, and with TLS for `https:`. The libraries are loaded at
 * their first use, because most commands download nothing.
 */
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { connect as connectTls, createSecureContext, getCACertificates, type SecureContext } from 'node:tls'
import { callbackify } from 'node:util'
import type { Client } from 'undici'
import { authorityOf, hostOf, portOf, type Proxy } from './proxy.ts'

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

/** Returns an HTTP client that connects by `openSocket`. It has no time limits; the signal of the socket ends a wait. */
export async function httpClient(origin: string, openSocket: () => Promise<Socket>): Promise<Client> {
  const undici = (await import('undici')).default
  return new undici.Client(origin, {
    headersTimeout: 0,
    bodyTimeout: 0,
    connect: (_, done) =>
      callbackify(openSocket)((error, socket) => (error === null ? done(null, socket) : done(error, null)))
  })
}

/** Returns a connection for requests of a URL, which the signal closes. Throws Error with the reason. */
export async function connect(
  url: URL,
  proxy: Proxy | null,
  tls: ServerTls,
  signal: AbortSignal
): Promise<Socket> {
  const host = hostOf(url)
  const port = portOf(url)
  if (proxy !== null && forwards(proxy, url)) return connectProxy(proxy, signal, open)
  const socket = await (proxy === null ? open(host, port, signal) : connectTunnel(proxy, host, port, signal))
  return url.protocol === 'https:' ? secure(socket, host, tls, signal) : socket
}

/**
 * Returns a connection through a proxy, which the signal closes. `openTcp` connects to the proxy. The caller must read the
 * socket at once, because `socks` lets its data flow. Throws Error with the reason.
 */
export function connectTunnel(
  proxy: Proxy,
  host: string,
  port: number,
  signal: AbortSignal,
  openTcp: typeof open = open
): Promise<Socket> {
  const request = proxy.scheme.startsWith('socks') ? requestSocks : requestConnect
  return request(proxy, host, port, () => connectProxy(proxy, signal, openTcp))
}

async function connectProxy(
  { scheme, host, port }: Proxy,
  signal: AbortSignal,
  openTcp: typeof open
): Promise<Socket> {
  const socket = await openTcp(host, port, signal)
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

async function requestConnect(
  proxy: Proxy,
  host: string,
  port: number,
  openProxy: () => Promise<Socket>
): Promise<Socket> {
  const target = authorityOf({ host, port })
  const client = await httpClient(`http://${authorityOf(proxy)}`, openProxy)
  const headers = { host: target, ...proxyHeaders(proxy) }
  const { statusCode, socket } = await client.connect({ path: target, headers }).catch((error: unknown) => {
    // After a socket error of undici's own, the client of the download would reconnect without a pause or a limit.
    throw new Error((error as Error).message, { cause: error })
  })
  if (statusCode >= 200 && statusCode <= 299) return socket as Socket
  socket.destroy()
  throw new Error(`it answers with status ${statusCode}`)
}

async function requestSocks(
  proxy: Proxy,
  host: string,
  port: number,
  openProxy: () => Promise<Socket>
): Promise<Socket> {
  const { SocksClient } = (await import('socks')).default
  const type = proxy.scheme.startsWith('socks4') ? 4 : 5
  const resolvesHere = proxy.scheme === 'socks4' || proxy.scheme === 'socks5'
  const target = resolvesHere ? (await lookup(host, { family: type === 4 ? 4 : 0 })).address : host
  const { socket } = await SocksClient.createConnection({
    command: 'connect',
    proxy: { type, host: proxy.host, port: proxy.port, userId: proxy.user, password: proxy.password },
    destination: { host: target, port },
    existing_socket: await openProxy()
  }).catch((error: unknown) => {
    // The errors of the library contain its options, and so the password.
    throw new Error((error as Error).message)
  })
  return socket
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
