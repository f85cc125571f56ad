/** A name server for one zone, on UDP and TCP. It answers only the clients that its caller admits. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { isIpv6 } from '#core/layout/addresses.ts'
import { openSocketIn } from '#syscalls/jails/in-network.ts'
import { type Ip, parseIp } from '#syscalls/sockets/socket-address.ts'
import { bindSocket, openSocket } from '#syscalls/sockets/socket.ts'
import { respond, type Sources, type Transport } from './answers.ts'
import { onMessages, writeMessage } from './stream.ts'

/** TCP connections of a server, and of one client. */
const maxConnections = 256
export const maxClientConnections = 16
/** Time after which a connection without a complete query is closed. */
const idleMs = 10_000
/** Bytes of responses that wait for a client that does not read, or of datagrams that wait for the kernel. */
const maxUnsentBytes = 256 * 1024

export interface DnsServerOptions {
  /** An address of the namespace. It must exist already. */
  readonly address: string
  readonly port: number
  /** Descriptor of a network namespace; absent: this host's. */
  readonly namespace?: number
  /** Interface on which queries must arrive, unless they come from the namespace itself. */
  readonly device?: string
  /** Returns what a client may look up, by its address; null: it gets no response. Runs for every query. */
  readonly sourcesFor: (client: string) => Sources | null
}

export interface DnsServer {
  /** Closes its sockets and connections. */
  close(): void
}

/** Starts a name server. Throws SyscallError: EADDRINUSE if another program has the port. */
export async function startDnsServer(options: DnsServerOptions): Promise<DnsServer> {
  const { address, port, namespace, device } = options
  const open = (transport: Transport): number => {
    const ipv6 = isIpv6(address)
    const socket =
      namespace === undefined ? openSocket(transport, ipv6) : openSocketIn(namespace, transport, ipv6)
    return bindSocket(socket, transport, parseIp(address) as Ip, port, device)
  }
  const udp = serveUdp(open('udp'), options)
  try {
    const tcp = await serveTcp(open('tcp'), options)
    return {
      close() {
        udp.close()
        tcp.close()
      }
    }
  } catch (error: unknown) {
    udp.close()
    throw error
  }
}

function serveUdp(fd: number, { address, sourcesFor }: DnsServerOptions): DnsServer {
  const socket = createSocket(isIpv6(address) ? 'udp6' : 'udp4')
  let isClosed = false
  socket.on('error', () => undefined)
  socket.on('message', (message, client) => {
    const sources = sourcesFor(client.address)
    if (sources === null || client.port === 0) return
    void respond(message, 'udp', sources).then((response) => {
      if (response !== null && !isClosed && socket.getSendQueueSize() < maxUnsentBytes)
        socket.send(response, client.port, client.address, () => undefined)
    })
  })
  socket.bind({ fd })
  return {
    close() {
      if (!isClosed) socket.close()
      isClosed = true
    }
  }
}

async function serveTcp(fd: number, { sourcesFor }: DnsServerOptions): Promise<DnsServer> {
  const clients = new Map<Socket, string>()
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    const client = socket.remoteAddress ?? ''
    socket.on('error', () => undefined)
    const isFull = [...clients.values()].filter((one) => one === client).length >= maxClientConnections
    if (isFull || sourcesFor(client) === null) return void socket.destroy()
    clients.set(socket, client)
    socket.once('close', () => clients.delete(socket))
    serveConnection(socket, () => sourcesFor(client))
  })
  server.maxConnections = maxConnections
  server.listen({ fd })
  await once(server, 'listening')
  // A failed accept(2), such as EMFILE, concerns only one client.
  server.on('error', () => undefined)
  return {
    close() {
      server.close()
      for (const socket of clients.keys()) socket.destroy()
    }
  }
}

function serveConnection(socket: Socket, currentSources: () => Sources | null): void {
  const idle = setTimeout(() => socket.destroy(), idleMs)
  socket.once('close', () => clearTimeout(idle))
  let unanswered = 0
  const endIfDone = (): void => {
    if (socket.readableEnded && unanswered === 0) socket.end()
  }
  socket.once('end', endIfDone)
  onMessages(socket, (message) => {
    const sources = currentSources()
    if (sources === null) return void socket.destroy()
    idle.refresh()
    unanswered++
    void respond(message, 'tcp', sources).then((response) => {
      unanswered--
      if (response === null || socket.writableLength > maxUnsentBytes) return void socket.destroy()
      writeMessage(socket, response)
      endIfDone()
    })
  })
}
