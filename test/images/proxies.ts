/** A proxy on this machine that speaks HTTP and SOCKS 5, and connects every name to this machine. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'

export interface TestProxy extends Disposable {
  /** Such as `127.0.0.1:4711`. */
  readonly host: string
  /** One line for each connection: protocol, target and login. */
  readonly requests: string[]
}

export async function startProxy(): Promise<TestProxy> {
  const requests: string[] = []
  const sockets = new Set<Socket>()
  const track = (socket: Socket): Socket => {
    sockets.add(socket)
    return socket.on('error', () => socket.destroy())
  }
  const server = createServer((client) => {
    void handshake(track(client)).then(({ line, port, first }) => {
      requests.push(line.trim())
      const target = track(connect(port, '127.0.0.1')).on('close', () => client.end())
      target.write(first)
      client.pipe(target).pipe(client)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    host: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    [Symbol.dispose]: () => {
      for (const socket of sockets) socket.destroy()
      server.close()
    }
  }
}

async function handshake(client: Socket): Promise<{ line: string; port: number; first: string }> {
  const next = async (answer: readonly number[] = []): Promise<Buffer> => {
    client.write(Buffer.from(answer))
    return ((await once(client, 'data')) as [Buffer])[0]
  }
  const hello = await next()
  if (hello[0] === 5) {
    const login = hello.includes(2, 2) ? String(await next([5, 2])).match(/[ -~]+/g) : null
    const request = await next(login === null ? [5, 0] : [1, 0])
    client.write(Buffer.from([5, 0, 0, 1, 0, 0, 0, 0, 0, 0]))
    const line = `SOCKS ${String(request.subarray(5, -2))} ${login?.join(':') ?? ''}`
    return { line, port: request.readUInt16BE(request.length - 2), first: '' }
  }
  const text = String(hello)
  const [, method, host, port] = /^(\w+) (?:http:\/\/)?([^:]+):(\d+)/.exec(text) ?? []
  const login = Buffer.from(/^proxy-authorization: Basic (.*)/im.exec(text)?.[1] ?? '', 'base64')
  if (method === 'CONNECT') client.write('HTTP/1.1 200 OK\r\n\r\n')
  const first = method === 'CONNECT' ? '' : text.replace(/http:\/\/[^/]+/, '')
  return { line: `${method} ${host} ${String(login)}`, port: Number(port), first }
}

export interface Certificate {
  readonly cert: string
  readonly key: string
}

/** Writes a self-signed certificate for a name to `NAME.crt` in a folder. */
export function makeCertificate(folder: string, name: string): Certificate {
  const cert = join(folder, `${name}.crt`)
  const key = join(folder, `${name}.key`)
  const request = `req -x509 -newkey ed25519 -nodes -subj /CN=${name} -addext subjectAltName=DNS:${name}`
  execFileSync('openssl', [...request.split(' '), '-out', cert, '-keyout', key], { stdio: 'ignore' })
  return { cert: readFileSync(cert, 'utf8'), key: readFileSync(key, 'utf8') }
}
