/** Asks a SOCKS proxy for a connection: versions 4 and 4a, and 5 (RFC 1928) with a password (RFC 1929). */
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { isIP, type Socket } from 'node:net'
import { parseIpv6 } from '#core/ip/ipv6.ts'
import type { Proxy } from './proxy.ts'

const noLogin = 0
const passwordLogin = 2
const ipv4 = 1
const domain = 3
const ipv6 = 4
const connectCommand = 1
const granted4 = 90

/** Resolves when the socket, which is connected to the proxy, leads to the host. Throws Error with the reason. */
export async function requestSocks(socket: Socket, proxy: Proxy, host: string, port: number): Promise<void> {
  const isVersion4 = proxy.scheme.startsWith('socks4')
  const resolvesHere = proxy.scheme === 'socks4' || proxy.scheme === 'socks5'
  const target = resolvesHere ? (await lookup(host, { family: isVersion4 ? 4 : 0 })).address : host
  const portBytes = [port >> 8, port & 255]
  if (isVersion4) {
    const [address, name] = isIP(target) === 4 ? [ipv4Bytes(target), ''] : [[0, 0, 0, 1], `${target}\0`]
    const texts = Buffer.from(`${proxy.user}\0${name}`)
    const [, status] = await exchange(socket, [4, connectCommand, ...portBytes, ...address, ...texts], 8)
    if (status !== granted4) throw new Error(`it refuses the connection with code ${status}`)
    return
  }
  await logIn(socket, proxy)
  const request = [5, connectCommand, 0, ...addressBytes(target), ...portBytes]
  const [, status, , type, length = 0] = await exchange(socket, request, 5)
  if (status !== 0) throw new Error(`it refuses the connection with code ${status}`)
  // Skips the rest of the proxy's own address, and its port.
  await read(socket, (type === ipv4 ? 3 : type === ipv6 ? 15 : length) + 2)
}

async function logIn(socket: Socket, { user, password }: Proxy): Promise<void> {
  const methods = user === '' ? [noLogin] : [noLogin, passwordLogin]
  const [version, method] = await exchange(socket, [5, methods.length, ...methods], 2)
  if (version !== 5) throw new Error('it does not answer as a SOCKS 5 proxy')
  if (method === noLogin) return
  if (method !== passwordLogin) throw new Error('it needs a login')
  const [, status] = await exchange(socket, [1, ...withLength(user), ...withLength(password)], 2)
  if (status !== 0) throw new Error('it rejects the login')
}

function addressBytes(host: string): number[] {
  if (isIP(host) === 4) return [ipv4, ...ipv4Bytes(host)]
  const address = parseIpv6(host)
  if (address === null) return [domain, ...withLength(host)]
  return [ipv6, ...Buffer.from(address.toString(16).padStart(32, '0'), 'hex')]
}

function ipv4Bytes(address: string): number[] {
  return address.split('.').map(Number)
}

function withLength(text: string): number[] {
  return [Buffer.byteLength(text), ...Buffer.from(text)]
}

function exchange(socket: Socket, request: readonly number[], answerBytes: number): Promise<Buffer> {
  socket.write(Buffer.from(request))
  return read(socket, answerBytes)
}

async function read(socket: Socket, length: number): Promise<Buffer> {
  const done = new AbortController()
  try {
    for (;;) {
      const bytes = socket.read(length) as Buffer | null
      if (bytes?.length === length) return bytes
      if (bytes !== null || socket.destroyed) throw socket.errored ?? new Error('it closes the connection')
      await Promise.race(['readable', 'close'].map((name) => once(socket, name, { signal: done.signal })))
    }
  } finally {
    done.abort()
  }
}
