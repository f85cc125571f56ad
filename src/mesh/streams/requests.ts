/**
 * Requests: one length-prefixed message in each direction on a stream of its own. An answer begins with 0,
 * followed by the data, or with 1, followed by an error as JSON.
 */
import { decode, encode } from 'it-length-prefixed'
import { pipe } from 'it-pipe'
import { concat } from 'uint8arrays/concat'
import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import { asError, errorData, readError, ViolinError } from '#core/base/errors.ts'
import {
  maxIncomingRequests,
  maxStrangerRequests,
  maxAnswerBytes,
  maxOutgoingRequests,
  maxQueuedRequests,
  strangerRequestBurst,
  strangerRequestsPerSecond,
  readRequestMs
} from '../bounds.ts'
import { pipeableStream } from './pipeable-stream.ts'
import { hostIdOfPeer, nameOfPeer } from '../peer.ts'
import { TokenBucket } from '../limits/token-bucket.ts'
import { ConcurrencyLimit } from '../limits/concurrency-limit.ts'
import type { Connection, Stream } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { HostId } from '#core/base/ids.ts'
import type { Mesh, MeshOptions, ServeOptions } from '../contract.ts'
import type { Membership } from '../membership/membership.ts'

const ANSWERED = 0
const REFUSED = 1
/** Maximum size of an error on the wire. */
const MAX_REFUSAL_BYTES = 4 * 1024

type Answer = Parameters<Mesh['serve']>[2]
type Options = Pick<MeshOptions, 'log' | 'nameOf'>

export class Requests {
  readonly #membership: Membership
  readonly #options: Options
  readonly #closing: AbortSignal
  readonly #outgoing = new ConcurrencyLimit<`${HostId} ${string}`>(maxOutgoingRequests, maxQueuedRequests)
  readonly #incoming = new Map<HostId, number>()
  readonly #strangerRequests = new TokenBucket(strangerRequestBurst, strangerRequestsPerSecond)

  constructor(membership: Membership, options: Options, closing: AbortSignal) {
    this.#membership = membership
    this.#options = options
    this.#closing = closing
  }

  /** Sends a request over a connection; `protocol` is the full name. */
  async send(
    connection: Connection,
    protocol: string,
    body: Uint8Array,
    signal: AbortSignal
  ): Promise<Uint8Array> {
    const peer = hostIdOfPeer(connection.remotePeer)
    const both = AbortSignal.any([signal, this.#closing])
    try {
      // Limited by protocol, so that long polls block no other requests.
      const release = await this.#outgoing.acquire(`${peer} ${protocol}`, both)
      try {
        const stream = await connection.newStream(protocol, { signal: both, runOnLimitedConnection: true })
        return readAnswer(await this.#exchange(stream, body, both))
      } finally {
        release()
      }
    } catch (error: unknown) {
      throw requestError(error, nameOfPeer(this.#options, peer), protocol, both)
    }
  }

  /** Handles the streams of a served protocol. */
  async serve(stream: Stream, connection: Connection, options: ServeOptions, answer: Answer): Promise<void> {
    const from = hostIdOfPeer(connection.remotePeer)
    const call = new AbortController()
    // If the stream closes before the answer is sent, cancel the call: nobody waits for its answer.
    stream.addEventListener('close', ({ error }) =>
      call.abort(error ?? new Error('the peer closed the connection'))
    )
    const timer = setTimeout(() => stream.abort(new Error('the request took too long')), readRequestMs)
    const release = this.#admit(from, connection)
    try {
      if (release === null) throw new Error('too many requests at once')
      // Attach before the first `await`: data that arrives earlier would be lost.
      const duplex = pipeableStream(stream, options.maxRequestBytes)
      if (options.allowStrangers !== true && !(await this.#membership.waitForMember(connection))) {
        throw new Error('the peer is not a member')
      }
      const body = await readSingle(decode(duplex.source, { maxDataLength: options.maxRequestBytes }))
      clearTimeout(timer)
      const bytes = await this.#answer(answer, body, from, AbortSignal.any([call.signal, this.#closing]))
      await duplex.sink([encode.single(bytes)])
    } catch (error: unknown) {
      stream.abort(asError(error))
    } finally {
      clearTimeout(timer)
      release?.()
    }
  }

  async #exchange(stream: Stream, body: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const abort = (): void => stream.abort(asError(signal.reason))
    if (signal.aborted) abort()
    signal.addEventListener('abort', abort, { once: true })
    try {
      const duplex = pipeableStream(stream, maxAnswerBytes + 1)
      return await pipe(
        [body],
        (source) => encode(source),
        duplex,
        (source) => decode(source, { maxDataLength: maxAnswerBytes + 1 }),
        readSingle
      )
    } catch (error: unknown) {
      stream.abort(asError(error))
      throw error
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }

  async #answer(answer: Answer, body: Uint8Array, from: HostId, signal: AbortSignal): Promise<Uint8Array> {
    try {
      const bytes = await answer(body, from, signal)
      if (bytes.byteLength > maxAnswerBytes) {
        throw new ViolinError('too-large', `an answer of ${bytes.byteLength} bytes`, 'send a smaller request')
      }
      return concat([Uint8Array.of(ANSWERED), bytes])
    } catch (error: unknown) {
      signal.throwIfAborted()
      if (!(error instanceof ViolinError))
        this.#options.log('request failed', { from, reason: asError(error).message })
      return concat([Uint8Array.of(REFUSED), fromString(JSON.stringify(errorData(error)))])
    }
  }

  /**
   * Admits a request. Returns the function to call when the request ends, or null if the peer has too many requests in
   * progress.
   */
  #admit(from: HostId, connection: Connection): (() => void) | null {
    const stranger = this.#membership.isStranger(connection)
    if (stranger && !this.#strangerRequests.take(performance.now())) return null
    const count = this.#incoming.get(from) ?? 0
    if (count >= (stranger ? maxStrangerRequests : maxIncomingRequests)) return null
    this.#incoming.set(from, count + 1)
    const idle = stranger ? this.#membership.markBusy(connection) : null
    return () => {
      idle?.()
      const remaining = (this.#incoming.get(from) ?? 1) - 1
      if (remaining === 0) this.#incoming.delete(from)
      else this.#incoming.set(from, remaining)
    }
  }
}

/** Returns the only message of a source; throws if there is none or more than one. */
async function readSingle(source: AsyncIterable<Uint8ArrayList>): Promise<Uint8Array> {
  let message: Uint8Array | null = null
  for await (const list of source) {
    if (message !== null) throw new Error('more than one message')
    message = list.subarray()
  }
  if (message === null) throw new Error('no message')
  return message
}

function readAnswer(bytes: Uint8Array): Uint8Array {
  if (bytes[0] === ANSWERED) return bytes.subarray(1)
  if (bytes[0] !== REFUSED || bytes.byteLength > MAX_REFUSAL_BYTES) throw new Error('invalid answer')
  throw readError(toString(bytes.subarray(1))) ?? new Error('invalid error in the answer')
}

/** Converts the error of a failed request. `peer` is a name. The caller's own abort reason is kept, unless it is a time-out. */
export function requestError(error: unknown, peer: string, protocol: string, signal: AbortSignal): unknown {
  if (error instanceof ViolinError) return error
  const name = protocol.split('/').at(-2) ?? protocol
  if (signal.aborted) {
    const reason = asError(signal.reason)
    if (reason.name !== 'TimeoutError') return reason
    return new ViolinError(
      'timeout',
      `${peer} did not answer ${name} in time`,
      'check that it is reachable',
      {
        cause: error
      }
    )
  }
  const { name: kind, message } = asError(error)
  if (/Closed|NotConnected|Muxer/.test(kind)) {
    return new ViolinError('nobody-reachable', `the connection to ${peer} was lost`, 'try again', {
      cause: error
    })
  }
  return new ViolinError('refused', `${peer} aborted ${name}: ${message}`, 'see its log for the reason', {
    cause: error
  })
}
