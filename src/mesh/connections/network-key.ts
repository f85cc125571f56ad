/**
 * Protects a closed network with a pre-shared key below all other layers (libp2p's pnet): a host with another key, or
 * none, receives no readable byte. Without further checks, a mismatch would look like silence, or like an incomplete
 * message. So both ends of a closed network first send a confirmation under the key, and hosts of an open network
 * check the first bytes of the peer. Dialling into another network then fails at once with a clear error.
 */
import { preSharedKey } from '@libp2p/pnet'
import { byteStream } from '@libp2p/utils'
import { equals } from 'uint8arrays/equals'
import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import { ViolinError } from '#core/base/errors.ts'
import { maxMismatches } from '../bounds.ts'
import type { PlainSockets } from './plain-sockets.ts'
import type { AbortOptions, ConnectionProtector, MessageStream, MultiaddrConnection } from '@libp2p/interface'
import type { NetworkMismatch } from '../contract.ts'

/** First bytes of every libp2p connection, from both sides: multistream's name with its length. */
const greeting = Uint8Array.of(19, ...fromString('/multistream/1.0.0\n'))
/** pnet begins with a random nonce of this length. */
const nonceBytes = 24
/** First message under the key. */
const confirmation = fromString('violin network 1')

/** Receives the result of the network check, before any other data is read. */
interface HandshakeObserver {
  matched(): void
  mismatched(mismatch: NetworkMismatch): Error
}

type Protect = (
  connection: MessageStream,
  options: AbortOptions,
  observer: HandshakeObserver
) => Promise<MessageStream>

export class PrivateNetwork {
  readonly protector: () => ConnectionProtector
  readonly #onMismatch: (mismatch: NetworkMismatch) => void
  /** Mismatches by dialled address, oldest first. */
  readonly #mismatches = new Map<string, NetworkMismatch>()
  /** Whether any peer was in this network, or `onMismatch` was called. */
  #isSettled = false

  /**
   * Calls `onMismatch` at most once: if a dialled peer is in another network before any peer of this network was
   * reached. Passes on plain connections.
   */
  constructor(
    key: Uint8Array | null,
    plainSockets: PlainSockets,
    onMismatch: (mismatch: NetworkMismatch) => void
  ) {
    this.#onMismatch = onMismatch
    const protect = key === null ? checkOpenNetwork(plainSockets) : protectWithKey(key, plainSockets)
    this.protector = () => ({
      protect: async (connection, options) => protect(connection, options ?? {}, this.#observe(connection))
    })
  }

  /** Returns the mismatch found when an address was last dialled, and forgets it. */
  takeMismatch(address: string): NetworkMismatch | null {
    const mismatch = this.#mismatches.get(hostAndPort(address)) ?? null
    this.#mismatches.delete(hostAndPort(address))
    return mismatch
  }

  #observe(connection: MessageStream): HandshakeObserver {
    return {
      matched: () => (this.#isSettled = true),
      mismatched: (mismatch) => {
        if (connection.direction === 'outbound') {
          this.#recordMismatch(
            hostAndPort((connection as MultiaddrConnection).remoteAddr.toString()),
            mismatch
          )
          if (!this.#isSettled) this.#onMismatch(mismatch)
          this.#isSettled = true
        }
        return new Error(`the peer is in another network: ${mismatch}`)
      }
    }
  }

  #recordMismatch(address: string, mismatch: NetworkMismatch): void {
    this.#mismatches.delete(address)
    if (this.#mismatches.size >= maxMismatches)
      this.#mismatches.delete(this.#mismatches.keys().next().value as string)
    this.#mismatches.set(address, mismatch)
  }
}

function protectWithKey(key: Uint8Array, plainSockets: PlainSockets): Protect {
  const psk = fromString(`/key/swarm/psk/1.0.0/\n/base16/\n${toString(key, 'base16')}`)
  const inner = preSharedKey({ psk })()
  return async (connection, options, observer) => {
    if (connection.direction === 'inbound')
      connection.unshift(await plainSockets.readStart(connection, options))
    let firstBytes = new Uint8Array()
    const record = ({ data }: { data: { subarray(): Uint8Array } }): void => {
      firstBytes = Uint8Array.from([...firstBytes, ...data.subarray().subarray(0, nonceBytes)])
      if (firstBytes.length >= nonceBytes) connection.removeEventListener('message', record)
    }
    // `inner` attaches its reader synchronously; buffered data waits for that.
    connection.addEventListener('message', record)
    try {
      const bytes = byteStream(await inner.protect(connection, options))
      await bytes.write(confirmation, options)
      const reply = await bytes.read({ ...options, bytes: confirmation.length })
      if (!equals(reply.subarray(), confirmation)) throw new Error('the peer sent an unexpected confirmation')
      observer.matched()
      return bytes.unwrap()
    } catch (error: unknown) {
      if (options.signal?.aborted === true) throw error
      if (isGreeting(firstBytes)) throw observer.mismatched('open')
      // A peer with another key also hangs up on data that it cannot read.
      if (firstBytes.length >= nonceBytes) throw observer.mismatched('other-key')
      throw error
    }
  }
}

/** Checks the first bytes of the peer. */
function checkOpenNetwork(plainSockets: PlainSockets): Protect {
  return (connection, options, observer) =>
    connection.direction === 'inbound'
      ? checkInbound(connection, options, observer, plainSockets)
      : Promise.resolve(checkOutbound(connection, observer))
}

async function checkInbound(
  connection: MessageStream,
  options: AbortOptions,
  observer: HandshakeObserver,
  plainSockets: PlainSockets
): Promise<MessageStream> {
  const firstBytes = await plainSockets.readStart(connection, options)
  if (isGreeting(firstBytes)) {
    observer.matched()
    connection.unshift(firstBytes)
    return connection
  }
  // The greeting shows a peer of a closed network that this network is open. Then close the connection: otherwise the
  // peer would wait for the rest of a message.
  connection.send(greeting)
  await connection.close(options)
  throw observer.mismatched('closed')
}

function checkOutbound(connection: MessageStream, observer: HandshakeObserver): MessageStream {
  // In an open network, the dialled side waits for the greeting before it sends. In a closed network, it sends at once.
  connection.addEventListener(
    'message',
    ({ data }) => {
      if (isGreeting(data.subarray())) observer.matched()
      else if (data.byteLength === nonceBytes || data.byteLength === nonceBytes + confirmation.length)
        connection.abort(observer.mismatched('closed'))
    },
    { once: true }
  )
  return connection
}

function isGreeting(bytes: Uint8Array): boolean {
  return equals(bytes.subarray(0, greeting.length), greeting)
}

function hostAndPort(address: string): string {
  return address.replace(/\/p2p\/[^/]+$/, '')
}

/** Returns the error for dialling into another network. */
export function mismatchError(address: string, mismatch: NetworkMismatch): ViolinError {
  const description = {
    open: 'an open mesh, but this host has a network key',
    closed: 'a closed mesh, but this host has no network key',
    'other-key': 'a closed mesh with another key'
  }[mismatch]
  return new ViolinError(
    'refused',
    `${address} is in ${description}`,
    'use the same identity/network.key on both hosts, or on neither'
  )
}
