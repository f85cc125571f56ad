/** Passes queries to the name servers of this host, for clients that have no other. It keeps no cache. */
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { readFile } from 'node:fs/promises'
import { connect, isIP } from 'node:net'
import { isIpv6 } from '#core/layout/addresses.ts'
import { openMarkedSocket } from '#syscalls/sockets/socket.ts'
import { type Forward, isResponseTo, type Transport } from './answers.ts'
import { onMessages, writeMessage } from './stream.ts'

/** Queries that wait for a response at once, of all clients and of one. Further ones fail. */
const maxForwarded = 512
export const maxClientForwarded = 64
/** Time limit for one server. */
const forwardTimeoutMs = 2_000
/** As in the C library (resolv.conf(5)). */
const maxServers = 3
const dnsPort = 53

export interface Upstream {
  readonly address: string
  readonly port: number
  /** Firewall mark of queries over UDP. */
  readonly mark?: number
}

export class Forwarder {
  readonly #upstreams: () => Promise<readonly Upstream[]>
  /** The number of waiting queries of each client that has some. */
  readonly #waiting = new Map<string, number>()
  #allWaiting = 0
  /** The server that responded last is asked first, so that a dead one delays few queries. */
  #preferred = ''

  /** `upstreams` never rejects. */
  constructor(upstreams: () => Promise<readonly Upstream[]>) {
    this.#upstreams = upstreams
  }

  /** Returns the forwarding function for a client. `via` replaces the name servers of this host. */
  forClient(client: string, via: Forward = (query, transport) => this.#ask(query, transport)): Forward {
    return async (query, transport) => {
      if (this.#allWaiting >= maxForwarded || (this.#waiting.get(client) ?? 0) >= maxClientForwarded)
        return null
      this.#count(client, 1)
      return via(query, transport).finally(() => this.#count(client, -1))
    }
  }

  #count(client: string, change: number): void {
    const waiting = (this.#waiting.get(client) ?? 0) + change
    this.#allWaiting += change
    if (waiting === 0) this.#waiting.delete(client)
    else this.#waiting.set(client, waiting)
  }

  async #ask(query: Buffer, transport: Transport): Promise<Buffer | null> {
    const rank = ({ address }: Upstream): number => Number(address !== this.#preferred)
    // A random id and a new port for each query make a forged response unlikely (RFC 5452).
    const own = Buffer.from(query)
    own.writeUInt16BE(randomInt(0x10000), 0)
    for (const upstream of (await this.#upstreams()).toSorted((a, b) => rank(a) - rank(b))) {
      const response = await exchange(own, transport, upstream)
      if (response === null) continue
      this.#preferred = upstream.address
      response.writeUInt16BE(query.readUInt16BE(0), 0)
      return response
    }
    return null
  }
}

/** Returns the configured name servers, or those of the machine. */
export async function hostUpstreams(configured: readonly string[] | null): Promise<readonly Upstream[]> {
  const addresses = configured ?? nameServersIn(await readFile('/etc/resolv.conf', 'latin1').catch(() => ''))
  return addresses.map((address) => ({ address, port: dnsPort }))
}

/** Returns the servers that the C library takes from a resolv.conf. */
export function nameServersIn(text: string): readonly string[] {
  const listed = [...text.matchAll(/^nameserver[ \t]+([^\s#;]+)/gm)].map(([, address = '']) => address)
  const valid = listed.filter((address) => isIP(address) !== 0)
  return valid.length === 0 ? ['127.0.0.1'] : valid.slice(0, maxServers)
}

/** Returns the response of one server; null: it is unreachable or too slow. */
export async function exchange(
  query: Buffer,
  transport: Transport,
  upstream: Upstream
): Promise<Buffer | null> {
  const { address, port, mark } = upstream
  const { promise, resolve } = Promise.withResolvers<Buffer | null>()
  const fail = (): void => resolve(null)
  const accept = (message: Buffer): void => void (isResponseTo(query, message) && resolve(message))
  using _timer = setTimeout(fail, forwardTimeoutMs)
  if (transport === 'tcp') {
    const socket = connect({ host: address, port }).on('error', fail).on('close', fail)
    onMessages(socket, accept)
    writeMessage(socket, query)
    return await promise.finally(() => socket.destroy())
  }
  const socket = createSocket(isIpv6(address) ? 'udp6' : 'udp4')
  socket.on('error', fail).on('message', accept)
  if (mark !== undefined) socket.bind({ fd: openMarkedSocket('udp', isIpv6(address), mark) })
  socket.once('connect', () => socket.send(query, (error) => error !== null && fail()))
  socket.connect(port, address)
  return await promise.finally(() => socket.close())
}
