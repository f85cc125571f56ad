/**
 * Opens plain TCP connections between daemons, for data that is encrypted already and that another thread sends. They
 * use the port of the mesh, because firewalls may block all others. The dialling host first requests a ticket over the
 * encrypted connection, and presents it at the start of the plain one. In a closed network the ticket comes first and
 * looks like the random bytes with which all connections begin there.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { byteStream } from '@libp2p/utils'
import { concat } from 'uint8arrays/concat'
import { equals } from 'uint8arrays/equals'
import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { AbortOptions, MessageStream } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { type Dialers, openTcp } from './tcp-dial.ts'

/** First bytes of a plain connection in an open network. They are as long as the first message of libp2p. */
const greeting = fromString('\u0013violin plain tcp 1\n')
const ticketBytes = 32
const ticketLifetimeMs = 10_000
/** Answer to a valid ticket. */
const accepted = 1

interface Ticket {
  readonly code: string
  readonly issuedMs: number
}

export class PlainSockets {
  /** Protocol that issues tickets. Closed networks have one of their own. */
  readonly protocol: 'plain' | 'plain-closed'
  readonly #isClosed: boolean
  readonly #dialers: Dialers
  /** The last ticket of each member. */
  readonly #tickets = new Map<HostId, Ticket>()
  #accept: (socket: Socket, from: HostId) => void = (socket) => socket.destroy()

  constructor(isClosedNetwork: boolean, dialers: Dialers = {}) {
    this.#dialers = dialers
    this.#isClosed = isClosedNetwork
    this.protocol = isClosedNetwork ? 'plain-closed' : 'plain'
  }

  /** Sets the function that takes over the connections of other members. */
  serve(accept: (socket: Socket, from: HostId) => void): void {
    this.#accept = accept
  }

  /** Returns a ticket for one connection of a member. */
  issue(member: HostId): Uint8Array {
    const ticket = randomBytes(ticketBytes)
    this.#tickets.set(member, { code: toString(ticket, 'hex'), issuedMs: performance.now() })
    return ticket
  }

  /** Opens a connection with a ticket. Throws ViolinError `refused` if it would need TLS to a proxy. */
  async open(address: Multiaddr, ticket: Uint8Array, signal: AbortSignal): Promise<Socket> {
    const socket = await openTcp(address, this.#dialers, signal)
    try {
      if ('encrypted' in socket)
        throw new ViolinError(
          'refused',
          'another thread cannot use a connection with TLS',
          'use a proxy without TLS'
        )
      socket.write(this.#isClosed ? ticket : concat([greeting, ticket]))
      await once(socket, 'readable', { signal })
      const answer = socket.read(1) as Buffer | null
      if (answer?.[0] !== accepted) throw new Error('the peer closed the plain connection')
      return socket
    } catch (error: unknown) {
      socket.destroy()
      throw error
    }
  }

  /**
   * Reads the first bytes of an incoming connection: as many as {@link greeting} has. Passes on the connection and
   * throws if it is a plain one. The dialling host sends nothing between its ticket and the answer, so libp2p has read
   * no data that follows.
   */
  async readStart(connection: MessageStream, options: AbortOptions): Promise<Uint8Array> {
    const bytes = byteStream(connection)
    const start = (await bytes.read({ ...options, bytes: greeting.length })).subarray()
    if (!this.#isPlain(start)) {
      bytes.unwrap()
      return start
    }
    const ticketStart = this.#isClosed ? start : new Uint8Array()
    const rest = await bytes.read({ ...options, bytes: ticketBytes - ticketStart.length })
    this.#take(connection, concat([ticketStart, rest.subarray()]))
    throw new Error('the connection is a plain one')
  }

  #isPlain(start: Uint8Array): boolean {
    if (!this.#isClosed) return equals(start, greeting)
    const code = toString(start, 'hex')
    return [...this.#tickets.values()].some((ticket) => ticket.code.startsWith(code))
  }

  #take(connection: MessageStream, presented: Uint8Array): void {
    const code = toString(presented, 'hex')
    const [member, ticket] = [...this.#tickets].find(([, one]) => one.code === code) ?? []
    if (member === undefined || ticket === undefined) throw new Error('unknown ticket')
    this.#tickets.delete(member)
    if (performance.now() - ticket.issuedMs > ticketLifetimeMs) throw new Error('the ticket has expired')
    // libp2p has no function that returns the socket of a connection.
    const { socket } = connection as unknown as { readonly socket: Socket }
    socket.write(Uint8Array.of(accepted))
    this.#accept(socket, member)
  }
}
