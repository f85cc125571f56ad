/** Passes queries to the name servers of this host, for clients that have no other. It keeps no cache. */
import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { readFile } from 'node:fs/promises'
import { isIP, Socket } from 'node:net'
import { isIpv6 } from '#core/layout/addresses.ts'
import { openDeviceSocket, openMarkedSocket } from '#syscalls/sockets/socket.ts'
import { type Forward, isResponseTo, isServerFailure, type Transport } from './answers.ts'
import { onMessages, writeMessage } from './stream.ts'

/** Queries that wait for a response at once, of all clients and of one. Further ones fail. */
const maxForwarded = 512
export const maxClientForwarded = 64
/** Time limit for one server. */
const forwardTimeoutMs = 2_000
/** As in the C library (resolv.conf(5)). */
const maxServers = 3
export const dnsPort = 53

export interface Upstream {
  readonly address: string
  readonly port: number
  /** Firewall mark of queries over UDP. */
  readonly mark?: number
  /** The only interface by which queries may leave. */
  readonly device?: string
}

export class Forwarder {
  readonly #upstreams: () => Promise<readonly Upstream[]>
  /** The number of waiting queries of each client that has some. */
  readonly #waiting = new Map<string, number>()
  #allWaiting = 0
  /** Servers that did not respond to their last query are asked last, so that a dead one delays few queries. */
  readonly #silent = new Set<string>()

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

  /** As {@link forClient}, with other name servers. `upstreams` never rejects. */
  toServers(client: string, upstreams: () => Promise<readonly Upstream[]>): Forward {
    return this.forClient(client, (query, transport) => this.#ask(query, transport, upstreams))
  }

  #count(client: string, change: number): void {
    const waiting = (this.#waiting.get(client) ?? 0) + change
    this.#allWaiting += change
    if (waiting === 0) this.#waiting.delete(client)
    else this.#waiting.set(client, waiting)
  }

  async #ask(query: Buffer, transport: Transport, upstreams = this.#upstreams): Promise<Buffer | null> {
    const rank = ({ address }: Upstream): number => Number(this.#silent.has(address))
    // A random id and a new port for each query make a forged response unlikely (RFC 5452).
    const own = Buffer.from(query)
    own.writeUInt16BE(randomInt(0x10000), 0)
    let last: Buffer | null = null
    for (const upstream of (await upstreams()).toSorted((a, b) => rank(a) - rank(b))) {
      const response = await exchange(own, transport, upstream).catch(() => null)
      if (response === null) {
        this.#silent.add(upstream.address)
        continue
      }
      this.#silent.delete(upstream.address)
      last = response
      if (!isServerFailure(response)) break
    }
    last?.writeUInt16BE(query.readUInt16BE(0), 0)
    return last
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

/** Returns the response of one server; null: it is unreachable or too slow. Throws SyscallError for a `mark` or a `device`. */
export async function exchange(
  query: Buffer,
  transport: Transport,
  upstream: Upstream
): Promise<Buffer | null> {
  const { address, port, mark, device } = upstream
  const bound =
    device === undefined ? undefined : { fd: openDeviceSocket(transport, isIpv6(address), device) }
  const { promise, resolve } = Promise.withResolvers<Buffer | null>()
  const fail = (): void => resolve(null)
  const accept = (message: Buffer): void => {
    if (isResponseTo(query, message)) resolve(message)
  }
  using _timer = setTimeout(fail, forwardTimeoutMs)
  if (transport === 'tcp') {
    const socket = new Socket(bound).connect({ host: address, port }).on('error', fail).on('close', fail)
    onMessages(socket, accept)
    writeMessage(socket, query)
    return await promise.finally(() => socket.destroy())
  }
  const socket = createSocket(isIpv6(address) ? 'udp6' : 'udp4')
  socket.on('error', fail).on('message', accept)
  if (bound !== undefined) socket.bind(bound)
  else if (mark !== undefined) socket.bind({ fd: openMarkedSocket('udp', isIpv6(address), mark) })
  socket.once('connect', () => socket.send(query, (error) => error !== null && fail()))
  socket.connect(port, address)
  return await promise.finally(() => socket.close())
}
